//! Compares the transition that the installed Pacemaker plans for an input with Systole's.

use std::collections::{BTreeMap, BTreeSet};

use ha_xml::Document;
use pcmk_types::Task;
use pcmk_types::key::clone_strip;
use sched_model::{Cluster, FeatureSetTooNew, UnpackOptions};
use scheduler::{Plan, ScoreLogOptions};
use transition::{Action, ActionKind, Graph};

use crate::audit::Report;
use crate::audit::report::list;

/// Why an input could not be compared.
#[derive(Debug, thiserror::Error)]
pub enum ReplayError {
    #[error("the graph of the installed crm_simulate is invalid: {0}")]
    Graph(#[from] transition::ReadError),
    #[error(transparent)]
    TooNew(#[from] FeatureSetTooNew),
}

/// The results for the inputs so far.
#[derive(Debug, Default)]
pub struct Replay {
    pub(super) compared: usize,
    pub(super) differing: usize,
    /// The inputs that show each difference, in the order in which they were added.
    differences: BTreeMap<Difference, Vec<String>>,
}

/// The actions for one resource or node.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Difference {
    subject: String,
    installed: Vec<String>,
    systole: Vec<String>,
}

impl Replay {
    /// `graph` is what the installed scheduler has made of `input`, which is in the file `name`.
    ///
    /// # Errors
    /// The graph is invalid, or the input's feature set is not supported.
    pub fn add(
        &mut self,
        name: &str,
        input: &Document,
        options: UnpackOptions,
        graph: &Document,
    ) -> Result<(), ReplayError> {
        let installed = decisions(&Graph::read(graph.root())?);
        // crm_simulate assumes that the private parameters in a file have been masked.
        let options = UnpackOptions { sanitized: true, ..options };
        // The planner would take a dated input for one that it has already corrected.
        let mut cib = input.snapshot();
        cib.remove_attr(input.root().id(), "execution-date");
        let cluster = Cluster::unpack_with_options(&planner::predicted(&cib, options), options)?;
        let systole = decisions(Plan::make(cluster, ScoreLogOptions::default()).graph());
        self.compared += 1;
        self.differing += usize::from(installed != systole);
        for subject in BTreeSet::from_iter(installed.keys().chain(systole.keys())) {
            let [installed, systole] = [&installed, &systole]
                .map(|all| Vec::from_iter(all.get(subject).into_iter().flatten().cloned()));
            if installed != systole {
                let difference = Difference { subject: subject.clone(), installed, systole };
                self.differences.entry(difference).or_default().push(name.to_owned());
            }
        }
        Ok(())
    }

    pub(super) fn report(&self, report: &mut Report) {
        let plans = |actions: &[String]| match actions {
            [] => "nothing".to_owned(),
            actions => list(actions),
        };
        for (Difference { subject, installed, systole }, inputs) in &self.differences {
            let (first, more) = (&inputs[0], inputs.len() - 1);
            let more = if more > 0 { format!(" and {more} more") } else { String::new() };
            let message = format!(
                "For {subject} in {first}{more}, the installed Pacemaker plans {}. Systole plans {}.",
                plans(installed),
                plans(systole)
            );
            let step = format!("For Systole's reasons, run `systole why {subject} -x {first}`.");
            report.warn("decision-differs", subject, message, &step);
        }
    }
}

/// The actions that change a resource or node, by its name. The releases number the instances of a
/// clone differently, so the numbers are left out.
fn decisions(graph: &Graph) -> BTreeMap<String, BTreeSet<String>> {
    let mut all: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    let actions = graph.synapses.iter().flat_map(|synapse| &synapse.actions);
    for (subject, text) in actions.filter_map(describe) {
        all.entry(subject.to_owned()).or_default().insert(text);
    }
    for id in planner::simulation::deadlocked_resources(graph).unwrap_or_default() {
        if let Some(actions) = all.get_mut(clone_strip(&id)) {
            actions.insert("an ordering loop that blocks its actions".to_owned());
        }
    }
    all
}

fn describe(action: &Action) -> Option<(&str, String)> {
    let (header, node) = (&action.header, &*action.header.node.as_ref()?.name);
    let verb = match &header.operation {
        _ if header.kind == ActionKind::Pseudo => return None,
        Task::Stonith if action.meta("stonith_action") == Some("on") => {
            return Some((node, "unfencing".to_owned()));
        }
        Task::Stonith => return Some((node, "fencing".to_owned())),
        task @ (Task::Start | Task::Stop | Task::Promote | Task::Demote) => task.as_str(),
        task if task.is_migration() => task.as_str(),
        task if task.is_reload() => "reload",
        _ => return None,
    };
    Some((clone_strip(&action.resource.as_ref()?.id), format!("{verb} on {node}")))
}
