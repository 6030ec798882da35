//! The same requests to both managers, from seeds: the same code, answer, document,
//! and the same notification to who listens, patch and all.
//!
//! `CIB_LIVE_SEEDS` makes it longer, `CIB_LIVE_FROM` starts elsewhere.

use std::time::Duration;

use compare::based::Mode;
use ha_xml::{Document, Escaping, Form, NodeRef, digest, patchset};
use pcmk_client::cib::{Channel, Client, Error};
use pcmk_proto::cib::{Call, CallOptions};
use sansio::Rng;

use super::pairs::setup;
use crate::beside::{Sandbox, Side};
use crate::documents::{documents, with_scheduler_cases};
use crate::requests::{Request, request};

const STEPS: usize = 8;
/// Debian 12 knows no newer schema.
const NEWEST: schema::Version = schema::Version::new(3, 9);
/// In which nothing is what a seed begins with.
const EMPTY: &str = "<cib crm_feature_set=\"3.16.1\" validate-with=\"pacemaker-3.9\" epoch=\"0\" \
    num_updates=\"0\" admin_epoch=\"0\"><configuration><crm_config/><nodes/><resources/>\
    <constraints/></configuration><status/></cib>";
const TIMEOUT: Duration = Duration::from_secs(10);

/// A manager, a client that changes and one that listens.
struct Talk {
    /// It runs as long as this is there.
    _place: Sandbox,
    changes: Client,
    listens: Client,
}

/// What came of a request.
#[derive(Debug, PartialEq, Eq)]
struct Came {
    code: i32,
    answer: String,
    /// What a listener got.
    told: Vec<String>,
    /// A patch in it does not lead to the CIB that is there now.
    misleads: bool,
    /// The whole CIB afterwards.
    cib: String,
}

impl Talk {
    fn new(side: Side) -> Self {
        let place = Sandbox::live(side, |files| setup(side, Mode::Cluster, files));
        let connect = || Client::connect(Channel::Command, "compare");
        let [changes, mut listens] = [0, 1].map(|_| {
            let client = place.based().within(connect).expect("its namespaces");
            let mut client = client.expect("it serves");
            client.set_timeout(TIMEOUT);
            client
        });
        for kind in ["cib_diff_notify", "cib_refresh_notify"] {
            listens.set_subscription(kind, true).expect("acknowledged");
        }
        Self { _place: place, changes, listens }
    }

    /// The whole CIB.
    fn cib(&mut self) -> Document {
        let query = Call { options: CallOptions::SYNC_CALL, ..Call::new("cib_query") };
        let reply = self.changes.call(query).expect("answered");
        Document::from_node(reply.output().expect("a CIB"))
    }

    /// Asks, and looks at what is told and what is there.
    fn ask(&mut self, call: Call<'_>, before: &Document) -> Result<Came, Error> {
        let options = call.options.union(CallOptions::SYNC_CALL);
        let reply = self.changes.call(Call { options, ..call })?;
        let answer = reply.output().map(text).unwrap_or_default();
        // The answer to this is an event behind all that was told before.
        let query = Call { options: CallOptions::SCOPE_LOCAL, ..Call::new("cib_query") };
        let cib = self.listens.call(query)?;
        let after = cib.output().map(Document::from_node);
        let cib = cib.output().map(text).unwrap_or_default();
        let notices = std::iter::from_fn(|| self.listens.next_notification(Duration::ZERO).ok());
        let notices: Vec<Document> = notices.collect();
        let misleads =
            after.is_some_and(|after| notices.iter().any(|n| misleads(n, before, &after)));
        let told = notices.iter().map(|notice| masked(notice, before)).collect();
        let (answer, cib) = (stamped(&answer), stamped(&cib));
        Ok(Came { code: reply.code.0, answer, told, misleads, cib })
    }
}

fn text(node: NodeRef<'_>) -> String {
    node.to_text(Form::FORMATTED.with_text())
}

/// Whenever it was written.
fn stamped(text: &str) -> String {
    let mut parts = text.split(" cib-last-written=\"");
    let first = parts.next().unwrap_or_default().to_owned();
    let rest = |part: &str| part.split_once('"').map_or(String::new(), |(_, rest)| rest.to_owned());
    parts.fold(first, |text, part| text + " cib-last-written=\"then\"" + &rest(part))
}

/// Whether the patch of a change, where there is one, leads elsewhere: the
/// reference's do where only an id that is missing tells elements apart.
fn misleads(notice: &Document, before: &Document, after: &Document) -> bool {
    let patch = notice.root().child("cib_update_result").and_then(|r| r.elements().next());
    let Some(patch) = patch.filter(|_| notice.root().attr("cib_rc") == Some("0")) else {
        return false;
    };
    let mut copy = before.snapshot();
    let outcome = patchset::apply(&mut copy, patch, patchset::ApplyChecks::default());
    let digest = |cib: &Document| digest::v2(cib.root(), Escaping::Current);
    outcome.is_err() || digest(&copy) != digest(after)
}

/// Without who asked for it, which is told from 2.1.7 on, and without what patches
/// have by chance (see [`plain`]).
fn masked(notice: &Document, before: &Document) -> String {
    let mut notice = notice.snapshot();
    let root = notice.root().id();
    for name in ["cib_clientid", "cib_clientname", "cib_callid", "src"] {
        notice.remove_attr(root, name);
    }
    plain(&mut notice, before);
    crate::beside::without_attribute(&stamped(&text(notice.root())), " digest=\"")
}

/// Takes out of a patch: the digest, which it has once a minute; of a refused
/// change all but its versions, as it leads nowhere; values that are set to what
/// they are already, as the reference does where it takes another order of
/// attributes for a change, and for stamps of the change before.
fn plain(notice: &mut Document, before: &Document) {
    let is_refused = notice.root().attr("cib_rc").is_some_and(|code| code != "0");
    let op = notice.root().attr("cib_op").unwrap_or_default().to_owned();
    let compares = ["cib_apply_diff", "cib_replace", "cib_erase", "cib_upgrade"];
    let compares = compares.contains(&op.as_str());
    let Some(patch) = notice.root().child("cib_update_result") else { return };
    let Some(patch) = patch.elements().next() else { return };
    let is_set_already = |change: NodeRef<'_>, set: NodeRef<'_>| {
        let path = change.attr("path").unwrap_or_default();
        let old = patchset::find(before, path, None);
        let old = old.and_then(|old| old.attr(set.attr("name").unwrap_or_default()));
        let is_stamp = set.attr("name") == Some("cib-last-written");
        is_stamp || set.attr("operation") == Some("set") && old == set.attr("value")
    };
    let mut gone = Vec::new();
    for change in patch.elements().filter(|change| change.is("change")) {
        let sets: Vec<_> =
            change.child("change-list").into_iter().flat_map(NodeRef::elements).collect();
        let redundant: Vec<_> = sets.iter().filter(|set| is_set_already(change, **set)).collect();
        let is_move = compares && change.attr("operation") == Some("move");
        if is_refused || is_move || !sets.is_empty() && redundant.len() == sets.len() {
            gone.push(change.id());
        } else {
            gone.extend(redundant.into_iter().map(|set| set.id()));
        }
    }
    if is_refused {
        gone.extend(patch.child("version").map(NodeRef::id));
    }
    gone.into_iter().for_each(|node| notice.remove(node).expect("it is there"));
}

fn call(request: &Request) -> Call<'_> {
    Call {
        section: request.section.as_deref(),
        options: request.options,
        data: request.input.as_ref().map(Document::root),
        ..Call::new(request.operation.name())
    }
}

fn number(name: &str, default: u64) -> u64 {
    std::env::var(name).ok().and_then(|text| text.parse().ok()).unwrap_or(default)
}

#[test]
fn requests_from_seeds() {
    compare_seeds(&documents());
}

#[test]
#[ignore = "needs upstream's scheduler cases"]
fn requests_from_seeds_on_scheduler_cases() {
    compare_seeds(&with_scheduler_cases());
}

fn compare_seeds(texts: &[String]) {
    let (from, seeds) = (number("CIB_LIVE_FROM", 0), number("CIB_LIVE_SEEDS", 40));
    let documents: Vec<Document> = texts
        .iter()
        .filter_map(|text| Document::parse(text.as_bytes()).ok())
        .filter(|document| cib::Cib::new(document.snapshot()).validate(NEWEST).is_ok())
        .collect();
    let mut both = [Side::Ours, Side::Reference].map(Talk::new);
    let (mut changed, mut ended, mut different) = (0, 0, Vec::new());
    for seed in from..from + seeds {
        match run(seed, &documents, &mut both) {
            Ok(more) => changed += more,
            Err(Why::Differs(what)) => {
                different.push(what);
                both = [Side::Ours, Side::Reference].map(Talk::new);
            }
            Err(Why::TheirEnd(what)) => {
                eprintln!("Debian's manager ends: {what}");
                ended += 1;
                both = [Side::Ours, Side::Reference].map(Talk::new);
            }
        }
    }
    assert!(different.is_empty(), "{} differ:\n{}", different.len(), different.join("\n"));
    assert!(changed * 2 > seeds, "of {seeds} seeds only {changed} requests changed something");
    assert!(ended * 10 <= seeds, "Debian's ended {ended} times");
}

/// Why a seed does not go on.
enum Why {
    Differs(String),
    /// The reference does not live through this one; ours does.
    TheirEnd(String),
}

fn run(seed: u64, documents: &[Document], both: &mut [Talk; 2]) -> Result<u64, Why> {
    let mut rng = Rng::new(seed);
    let mut document = rng.pick(documents).expect("there are some").snapshot();
    let mut empty = Document::parse(EMPTY.as_bytes()).expect("it is XML");
    let mut before = both[0].cib();
    for (version, document) in [(100 * seed + 1, &mut empty), (100 * seed + 50, &mut document)] {
        // It must not be older than what the seed before left, which may have raised it.
        let root = document.root().id();
        document.set_attr(root, "admin_epoch", &version.to_string()).expect("short");
        document.set_attr(root, "crm_feature_set", "3.16.1").expect("short");
        let begin = Call { data: Some(document.root()), ..Call::new("cib_replace") };
        before = compare(both, begin, &before, || format!("seed {seed} begins"))?;
    }
    let mut changed = 0;
    for step in 0..STEPS {
        // That hides all sections from the reference, and none from us.
        let hides = before.root().descendants().any(|node| node.is("cib"));
        if hides || is_old(&before) {
            return Ok(changed);
        }
        let request = request(&before, &mut rng);
        let what = || format!("seed {seed}, step {step}: {request}");
        if request.is_about_the_document() {
            return Ok(changed);
        }
        // The reference reads what it has freed, and is left with a CIB of that.
        let erases_in_place = request.operation == cib::Operation::Erase
            && request.section.as_ref().is_some_and(|name| name.eq_ignore_ascii_case("status"));
        if erases_in_place {
            continue;
        }
        // It is answered before it is carried out.
        let is_upgrade = request.operation == cib::Operation::Upgrade;
        // Listeners of the reference are told of the section in it alone.
        let is_part =
            request.section.is_some() && request.input.as_ref().is_some_and(|i| i.root().is("cib"));
        if is_upgrade || is_part {
            continue;
        }
        let after = compare(both, call(&request), &before, what)?;
        changed += u64::from(!after.same_as(&before));
        before = after;
        // The reference keeps marks of such a change, which the next one has then.
        if matches!(request.operation, cib::Operation::ApplyPatch | cib::Operation::Replace) {
            return Ok(changed);
        }
    }
    Ok(changed)
}

/// Of such a one the reference makes patches of format 1.
fn is_old(document: &Document) -> bool {
    document.root().attr("crm_feature_set").is_none_or(|set| set < "3.1")
}

/// Asks both; the CIB afterwards.
fn compare(
    both: &mut [Talk; 2],
    call: Call<'_>,
    before: &Document,
    what: impl Fn() -> String,
) -> Result<Document, Why> {
    let [ours, theirs] = both;
    let our = ours.ask(call, before);
    let mut our = our.map_err(|why| Why::Differs(format!("{}\nours: {why}", what())))?;
    let their = theirs.ask(call, before);
    let mut their = their.map_err(|why| Why::TheirEnd(format!("{}: {why}", what())))?;
    if is_old(before) || their.misleads {
        our.told.clear();
        their.told.clear();
    }
    (our.misleads, their.misleads) = (false, false);
    if our == their {
        return Ok(Document::parse(our.cib.as_bytes()).expect("it was XML"));
    }
    Err(Why::Differs(format!("{}\n{}", what(), difference(&our, &their))))
}

/// What one of both has.
fn difference(ours: &Came, theirs: &Came) -> String {
    let mut told = String::new();
    if ours.code != theirs.code {
        told += &format!("code: ours {}, theirs {}\n", ours.code, theirs.code);
    }
    let (our, their) = (ours.told.join(""), theirs.told.join(""));
    for (part, ours, theirs) in [
        ("answer", &ours.answer, &theirs.answer),
        ("told", &our, &their),
        ("cib", &ours.cib, &theirs.cib),
    ] {
        if ours == theirs {
            continue;
        }
        let (ours, theirs): (Vec<_>, Vec<_>) = (ours.lines().collect(), theirs.lines().collect());
        let only = |some: &[&str], others: &[&str], mark: char| -> String {
            let only = some.iter().filter(|line| !others.contains(line));
            only.map(|line| format!("  {mark} {line}\n")).collect()
        };
        let (our, their) = (only(&ours, &theirs, '+'), only(&theirs, &ours, '-'));
        told += &format!("{part}:\n{our}{their}");
        // Few seeds: somebody looks at one of them.
        if our.is_empty() && their.is_empty() || number("CIB_LIVE_SEEDS", 40) < 5 {
            let all = |lines: &[&str]| lines.join("\n  ");
            told += &format!("  ours\n  {}\n  theirs\n  {}\n", all(&ours), all(&theirs));
        }
    }
    told
}
