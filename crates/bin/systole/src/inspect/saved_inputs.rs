//! Searches this node's saved scheduler inputs for the decisions about a resource or node.
//!
//! The inputs contain passwords, so they stay on the node and only the answers travel.

use std::collections::BTreeSet;
use std::fmt;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use ha_xml::{Document, NodeRef};
use inspect::diagnosis::{Answer, Diagnosis, StartCounter, Subject};
use sched_model::{Cluster, UnpackOptions};
use serde::{Deserialize, Serialize};

use super::{InspectError, cib, times};

const SEARCH_TIME: Duration = Duration::from_secs(8);
/// How much later than its `execution-date` an input's file may have been written.
const WRITE_DELAY_S: i64 = 10;
const ANSWERS_MAX: usize = 100;
const DECISIONS_MAX: usize = 4;
/// How many earlier inputs are read for a changed parameter or for repeated starts, and how long.
const EARLIER_MAX: usize = 30;
const EARLIER_TIME: Duration = Duration::from_millis(500);
/// This many starts within `REPEAT_WINDOW_S` are worth reporting.
const REPEATED_STARTS: usize = 3;
const REPEAT_WINDOW_S: i64 = 3600;

/// What one transition decided about the subject.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Decision {
    pub(super) time: i64,
    /// The node that has the file, and so was the DC. The querying node sets this field.
    pub(super) dc: String,
    pub(super) file: PathBuf,
    /// Whether the transition changes the subject's state.
    pub(super) changes: bool,
    pub(super) warnings: Vec<String>,
    pub(super) answers: Vec<Answer>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Decisions {
    /// The newest transition, if it leaves the subject as it is.
    pub(super) state: Option<Decision>,
    /// The transitions of the last change, oldest first.
    pub(super) change: Vec<Decision>,
    /// What the search had to leave out.
    pub(super) gaps: Vec<String>,
    pub(super) repeated_starts: Option<RepeatedStarts>,
}

/// A resource that was started several times in the hour before `until`.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct RepeatedStarts {
    until: i64,
    /// A lower bound, because not all inputs are read.
    count: usize,
    resource: String,
}

impl fmt::Display for RepeatedStarts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (Self { count, resource, .. }, until) = (self, times::show(self.until));
        write!(
            f,
            "Repeated restarts: {resource} was started at least {count} times in the hour before {until}."
        )
    }
}

/// Finds the last change of the resource or node `name` at or before `at`.
pub(super) fn search(name: &str, at: Option<i64>) -> Result<Decisions, InspectError> {
    let (at, began, mut found) = (at.unwrap_or(i64::MAX), Instant::now(), Decisions::default());
    let (mut is_newest, mut damaged, mut later) = (true, Vec::new(), None);
    for (modified, file) in newest_first(Path::new(schedulerd::INPUT_DIR))?
        .into_iter()
        .filter(|(modified, _)| modified - WRITE_DELAY_S <= at)
    {
        if began.elapsed() > SEARCH_TIME {
            found.gaps.push(format!(
                "the search stopped after {SEARCH_TIME:?}; continue it with --at '{}'",
                times::show(modified)
            ));
            break;
        }
        let Ok(input) = cib::read(&file) else {
            damaged.push(file);
            continue;
        };
        let time = cib::execution_date(&input).unwrap_or(modified);
        if time > at {
            continue;
        }
        let mut diagnosis = Diagnosis::new(&input, cib::unpack_options(Some(time)))?;
        let subjects = diagnosis.subjects(name);
        let changed: Vec<Subject> =
            subjects.iter().copied().filter(|it| diagnosis.is_changed(*it)).collect();
        if later.as_ref().is_some_and(|later| is_undone(&diagnosis, &changed, later)) {
            break;
        }
        if !changed.is_empty() {
            later = Some(Settings::of(diagnosis.plan()));
            diagnosis.find_changed_parameters(before(&file));
            if found.change.is_empty() {
                found.repeated_starts = repeated_starts(&diagnosis, &changed, &file);
            }
        }
        let decision = |subjects: &[Subject]| Decision {
            time,
            dc: String::new(),
            file: file.clone(),
            changes: !changed.is_empty(),
            warnings: diagnosis.warnings(),
            answers: subjects.iter().take(ANSWERS_MAX).map(|it| diagnosis.explain(*it)).collect(),
        };
        if !changed.is_empty() {
            found.change.insert(0, decision(&changed));
            // The start of a stopped resource may be the remainder of an aborted transition, which
            // has the real cause. So may the recovery of a fenced remote node's connection.
            let is_remainder = changed.iter().all(|it| diagnosis.is_stopped(*it))
                || diagnosis.has_fenced_remote(&subjects);
            if !is_remainder || found.change.len() == DECISIONS_MAX {
                break;
            }
        } else if !found.change.is_empty() {
            break;
        } else if is_newest && !subjects.is_empty() {
            found.state = Some(decision(&subjects));
        }
        is_newest = false;
    }
    found.gaps.extend(damaged.first().map(|file| {
        format!("{} of the inputs could not be read, such as {}", damaged.len(), file.display())
    }));
    Ok(found)
}

/// What decides where resources may run. Tickets and node attributes do not raise the epoch.
#[derive(Debug, PartialEq, Eq)]
struct Settings {
    epoch: u64,
    active_tickets: Vec<String>,
    /// The ID and value of each transient node attribute that a constraint's rule tests.
    tested_attributes: BTreeSet<(String, String)>,
}

impl Settings {
    fn of(cluster: &Cluster) -> Self {
        let epoch =
            cluster.document.root().attr("epoch").and_then(|it| it.parse().ok()).unwrap_or(0);
        let active = cluster.tickets.iter().filter(|(_, it)| it.granted && !it.standby);
        let mut active_tickets = Vec::from_iter(active.map(|(name, _)| name.to_string()));
        active_tickets.sort();
        Self { epoch, active_tickets, tested_attributes: tested_attributes(&cluster.document) }
    }
}

fn tested_attributes(cib: &Document) -> BTreeSet<(String, String)> {
    let constraints = cib.root().child("configuration").and_then(|it| it.child("constraints"));
    let expressions = constraints.into_iter().flat_map(NodeRef::descendants);
    let names = BTreeSet::from_iter(expressions.filter_map(|it| it.attr("attribute")));
    let states = cib.root().child("status").into_iter().flat_map(NodeRef::elements);
    let sets = states.filter_map(|it| it.child("transient_attributes"));
    let pairs = sets.flat_map(NodeRef::descendants);
    let tested = pairs.filter(|it| it.attr("name").is_some_and(|name| names.contains(name)));
    tested.filter_map(|it| Some((it.xml_id()?.to_owned(), it.attr("value")?.to_owned()))).collect()
}

/// Whether a transition leaves the subjects stopped, and the settings have changed before the one
/// that starts them. That start then has a cause of its own.
fn is_undone(diagnosis: &Diagnosis, subjects: &[Subject], later: &Settings) -> bool {
    let plan = diagnosis.plan();
    let runs =
        |it: &Subject| matches!(it, Subject::Resource(rsc) if plan.final_node(*rsc).is_some());
    Settings::of(plan) != *later && !subjects.iter().any(runs)
}

fn repeated_starts(
    diagnosis: &Diagnosis,
    subjects: &[Subject],
    file: &Path,
) -> Option<RepeatedStarts> {
    let until = diagnosis.plan().now;
    let since = until - REPEAT_WINDOW_S;
    let mut counter = StartCounter::new(diagnosis, subjects, since);
    counter.add(&diagnosis.plan().document);
    before(file)
        .take_while(|(_, options)| options.now >= since)
        .for_each(|(input, _)| counter.add(&input));
    let (resource, count) = counter.highest().filter(|(_, count)| *count >= REPEATED_STARTS)?;
    Some(RepeatedStarts { until, count, resource })
}

/// The last inputs that this node has saved, newest first.
pub(super) fn latest() -> impl Iterator<Item = (Document, UnpackOptions)> {
    read_some(listed(Some(Path::new(schedulerd::INPUT_DIR))))
}

/// The inputs in the directory of `file` that precede it, newest first. There are none unless the
/// file is a saved input itself.
pub(super) fn before(file: &Path) -> impl Iterator<Item = (Document, UnpackOptions)> {
    let all = listed(file.parent());
    read_some(all.skip_while(|other| other.file_name() != file.file_name()).skip(1))
}

/// Lists a directory only when the first of its inputs is needed.
fn listed(directory: Option<&Path>) -> impl Iterator<Item = PathBuf> {
    let files = directory
        .into_iter()
        .flat_map(|it| newest_first(&Path::new(".").join(it)).unwrap_or_default());
    files.map(|(_, file)| file)
}

fn read_some(
    files: impl Iterator<Item = PathBuf>,
) -> impl Iterator<Item = (Document, UnpackOptions)> {
    let began = Instant::now();
    files.take(EARLIER_MAX).take_while(move |_| began.elapsed() < EARLIER_TIME).filter_map(|file| {
        let input = cib::read(&file).ok()?;
        let options = cib::unpack_options(cib::execution_date(&input));
        Some((input, options))
    })
}

/// The saved inputs with their modification times, newest first. The numbers in their names cannot
/// give the order, because they wrap around and run in three series.
pub(super) fn newest_first(directory: &Path) -> Result<Vec<(i64, PathBuf)>, InspectError> {
    let entries = directory.read_dir().map_err(|error| InspectError::file(directory, error))?;
    let files = entries.flatten().filter_map(|entry| {
        let number: u32 =
            entry.file_name().to_str()?.strip_suffix(".bz2")?.rsplit('-').next()?.parse().ok()?;
        let metadata = entry.metadata().ok().filter(std::fs::Metadata::is_file)?;
        Some((metadata.mtime(), metadata.mtime_nsec(), number, entry.path()))
    });
    let mut files: Vec<_> = files.collect();
    files.sort();
    Ok(files.into_iter().rev().map(|(modified, _, _, path)| (modified, path)).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stop_does_not_explain_a_start_after_a_change_of_the_configuration() {
        for (role, epoch, ticket, expected) in [
            ("Stopped", 8, None, true),
            ("Stopped", 7, None, false),
            ("Stopped", 7, Some("site"), true),
            ("Started", 8, None, false),
        ] {
            let active_tickets = Vec::from_iter(ticket.map(str::to_owned));
            let later = Settings { epoch, active_tickets, tested_attributes: BTreeSet::new() };
            let cib = format!(
                "<cib epoch='7' have-quorum='1'><configuration><crm_config><cluster_property_set id='o'>\
                 <nvpair id='f' name='stonith-enabled' value='false'/></cluster_property_set></crm_config>\
                 <nodes><node id='1' uname='n1'/></nodes><resources><primitive id='a' class='lsb' type='a'>\
                 <meta_attributes id='m'><nvpair id='r' name='target-role' value='{role}'/></meta_attributes>\
                 </primitive></resources></configuration><status><node_state id='1' uname='n1' in_ccm='5' \
                 crmd='5' join='member' expected='member'/></status></cib>"
            );
            let cib = Document::parse(cib.as_bytes()).unwrap();
            let diagnosis = Diagnosis::new(&cib, UnpackOptions::default()).unwrap();
            assert_eq!(is_undone(&diagnosis, &diagnosis.subjects("a"), &later), expected, "{role}");
        }
    }

    #[test]
    fn only_the_node_attributes_that_rules_test_are_settings() {
        let cib = "<cib><configuration><constraints><rsc_location><rule><expression \
            attribute='pingd'/></rule></rsc_location></constraints></configuration><status>\
            <node_state><transient_attributes><instance_attributes><nvpair id='p' name='pingd' \
            value='0'/><nvpair id='o' name='other' value='1'/></instance_attributes>\
            </transient_attributes></node_state></status></cib>";
        let found = tested_attributes(&Document::parse(cib.as_bytes()).unwrap());
        assert_eq!(found, [("p".into(), "0".into())].into());
    }
}
