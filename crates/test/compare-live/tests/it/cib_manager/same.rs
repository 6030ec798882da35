//! Sends the same random requests to both CIB managers. The return code, reply, resulting CIB and
//! notifications, including their patchsets, must match.
//!
//! `CIB_LIVE_SEEDS` sets the number of seeds, and `CIB_LIVE_FROM` the first one.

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
/// An empty CIB, which replaces the previous seed's before the next seed's document is loaded.
const EMPTY: &str = "<cib crm_feature_set=\"3.16.1\" validate-with=\"pacemaker-3.9\" epoch=\"0\" \
    num_updates=\"0\" admin_epoch=\"0\"><configuration><crm_config/><nodes/><resources/>\
    <constraints/></configuration><status/></cib>";
const TIMEOUT: Duration = Duration::from_secs(10);

/// A CIB manager with two clients: one sends requests, and one subscribes to notifications.
struct Session {
    /// Keeps the manager running.
    _sandbox: Sandbox,
    requester: Client,
    subscriber: Client,
}

/// The observable effects of a request.
#[derive(Debug, PartialEq, Eq)]
struct RequestResult {
    code: i32,
    answer: String,
    /// The subscriber's notifications, normalized.
    notifications: Vec<String>,
    /// Whether a notification's patchset fails to produce the resulting CIB.
    has_wrong_patch: bool,
    /// The whole CIB afterwards.
    cib: String,
}

impl Session {
    fn new(side: Side) -> Self {
        let sandbox = Sandbox::live(side, |files| setup(side, Mode::Cluster, files));
        let connect = || Client::connect(Channel::Command, "compare");
        let [requester, mut subscriber] = [0, 1].map(|_| {
            let client = sandbox.based().in_namespaces(connect).expect("its namespaces");
            let mut client = client.expect("it serves");
            client.set_timeout(TIMEOUT);
            client
        });
        for kind in ["cib_diff_notify", "cib_refresh_notify"] {
            subscriber.set_subscription(kind, true).expect("acknowledged");
        }
        Self { _sandbox: sandbox, requester, subscriber }
    }

    /// The whole CIB.
    fn cib(&mut self) -> Document {
        let query = Call { options: CallOptions::SYNC_CALL, ..Call::new("cib_query") };
        let reply = self.requester.call(query).expect("answered");
        Document::from_node(reply.output().expect("a CIB"))
    }

    /// Sends a request, and collects the reply, the notifications and the resulting CIB.
    fn send(&mut self, call: Call<'_>, before: &Document) -> Result<RequestResult, Error> {
        let options = call.options.union(CallOptions::SYNC_CALL);
        let reply = self.requester.call(Call { options, ..call })?;
        let answer = reply.output().map(text).unwrap_or_default();
        // This reply arrives as an event after all earlier notifications, so none is missed.
        let query = Call { options: CallOptions::SCOPE_LOCAL, ..Call::new("cib_query") };
        let cib = self.subscriber.call(query)?;
        let after = cib.output().map(Document::from_node);
        let cib = cib.output().map(text).unwrap_or_default();
        let notices = std::iter::from_fn(|| self.subscriber.next_notification(Duration::ZERO).ok());
        let notices: Vec<Document> = notices.collect();
        let has_wrong_patch =
            after.is_some_and(|after| notices.iter().any(|n| has_wrong_patch(n, before, &after)));
        let notifications = notices.iter().map(|notice| masked(notice, before)).collect();
        let (answer, cib) = (mask_timestamp(&answer), mask_timestamp(&cib));
        Ok(RequestResult { code: reply.code.0, answer, notifications, has_wrong_patch, cib })
    }
}

fn text(node: NodeRef<'_>) -> String {
    node.to_text(Form::FORMATTED.with_text())
}

/// Replaces the value of `cib-last-written` with a constant.
fn mask_timestamp(text: &str) -> String {
    let mut parts = text.split(" cib-last-written=\"");
    let first = parts.next().unwrap_or_default().to_owned();
    let rest = |part: &str| part.split_once('"').map_or(String::new(), |(_, rest)| rest.to_owned());
    parts.fold(first, |text, part| text + " cib-last-written=\"then\"" + &rest(part))
}

/// Whether a notification has a patchset that does not turn `before` into `after`. Upstream sends
/// such patchsets when elements without IDs are ambiguous.
fn has_wrong_patch(notice: &Document, before: &Document, after: &Document) -> bool {
    let patch = notice.root().child("cib_update_result").and_then(|r| r.elements().next());
    let Some(patch) = patch.filter(|_| notice.root().attr("cib_rc") == Some("0")) else {
        return false;
    };
    let mut copy = before.snapshot();
    let outcome = patchset::apply(&mut copy, patch, patchset::ApplyChecks::default());
    let digest = |cib: &Document| digest::v2(cib.root(), Escaping::Current);
    outcome.is_err() || digest(&copy) != digest(after)
}

/// A notification as text, without the requesting client, which is sent only from 2.1.7 on, and
/// without the digest, which is sent only once a minute. See also [`normalize_patch`].
fn masked(notice: &Document, before: &Document) -> String {
    let mut notice = notice.snapshot();
    let root = notice.root().id();
    for name in ["cib_clientid", "cib_clientname", "cib_callid", "src"] {
        notice.remove_attr(root, name);
    }
    normalize_patch(&mut notice, before);
    crate::beside::without_attribute(&mask_timestamp(&text(notice.root())), " digest=\"")
}

/// Removes from a notification's patchset:
/// - all changes and versions, if the request was refused;
/// - moves, if the manager computed the patchset by comparing documents;
/// - changes of `cib-last-written`, and attributes that are set to their current value. Upstream
///   sends those when it takes reordered attributes for a change, and for the previous change's
///   stamps.
fn normalize_patch(notice: &mut Document, before: &Document) {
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
    let mut both = [Side::Ours, Side::Reference].map(Session::new);
    let (mut changed, mut crashes, mut different) = (0, 0, Vec::new());
    for seed in from..from + seeds {
        match run(seed, &documents, &mut both) {
            Ok(more) => changed += more,
            Err(SeedFailure::Differs(what)) => {
                different.push(what);
                both = [Side::Ours, Side::Reference].map(Session::new);
            }
            Err(SeedFailure::UpstreamCrashed(what)) => {
                eprintln!("Debian's manager ends: {what}");
                crashes += 1;
                both = [Side::Ours, Side::Reference].map(Session::new);
            }
        }
    }
    assert!(different.is_empty(), "{} differ:\n{}", different.len(), different.join("\n"));
    assert!(changed * 2 > seeds, "of {seeds} seeds only {changed} requests changed something");
    assert!(crashes * 10 <= seeds, "Debian's ended {crashes} times");
}

/// Why a seed was abandoned.
enum SeedFailure {
    Differs(String),
    /// Upstream's manager crashed on a request that Systole's handled.
    UpstreamCrashed(String),
}

fn run(seed: u64, documents: &[Document], both: &mut [Session; 2]) -> Result<u64, SeedFailure> {
    let mut rng = Rng::new(seed);
    let mut document = rng.pick(documents).expect("there are some").snapshot();
    let mut empty = Document::parse(EMPTY.as_bytes()).expect("it is XML");
    let mut before = both[0].cib();
    for (version, document) in [(100 * seed + 1, &mut empty), (100 * seed + 50, &mut document)] {
        // The version must not be older than the CIB that the previous seed left.
        let root = document.root().id();
        document.set_attr(root, "admin_epoch", &version.to_string()).expect("short");
        document.set_attr(root, "crm_feature_set", "3.16.1").expect("short");
        let begin = Call { data: Some(document.root()), ..Call::new("cib_replace") };
        before = compare(both, begin, &before, || format!("seed {seed} begins"))?;
    }
    let mut changed = 0;
    for step in 0..STEPS {
        // A nested `cib` element hides all sections from upstream, but not from Systole.
        let hides = before.root().descendants().any(|node| node.is("cib"));
        if hides || uses_v1_patches(&before) {
            return Ok(changed);
        }
        let request = request(&before, &mut rng);
        let what = || format!("seed {seed}, step {step}: {request}");
        if request.is_about_the_document() {
            return Ok(changed);
        }
        // Upstream has a use after free here, which corrupts its CIB.
        let erases_in_place = request.operation == cib::Operation::Erase
            && request.section.as_ref().is_some_and(|name| name.eq_ignore_ascii_case("status"));
        if erases_in_place {
            continue;
        }
        // An upgrade is acknowledged before it is executed.
        let is_upgrade = request.operation == cib::Operation::Upgrade;
        // If the input is a whole CIB, upstream's notification has only the named section.
        let is_part =
            request.section.is_some() && request.input.as_ref().is_some_and(|i| i.root().is("cib"));
        if is_upgrade || is_part {
            continue;
        }
        let after = compare(both, call(&request), &before, what)?;
        changed += u64::from(!after.same_as(&before));
        before = after;
        // Upstream keeps the change flags of such a request, and they leak into the next patchset.
        if matches!(request.operation, cib::Operation::ApplyPatch | cib::Operation::Replace) {
            return Ok(changed);
        }
    }
    Ok(changed)
}

/// Whether upstream creates patchsets in format 1 for this CIB.
fn uses_v1_patches(document: &Document) -> bool {
    document.root().attr("crm_feature_set").is_none_or(|set| set < "3.1")
}

/// Sends a request to both managers, compares the effects, and returns the resulting CIB.
fn compare(
    both: &mut [Session; 2],
    call: Call<'_>,
    before: &Document,
    what: impl Fn() -> String,
) -> Result<Document, SeedFailure> {
    let [ours, theirs] = both;
    let our = ours.send(call, before);
    let mut our =
        our.map_err(|error| SeedFailure::Differs(format!("{}\nours: {error}", what())))?;
    let their = theirs.send(call, before);
    let mut their =
        their.map_err(|error| SeedFailure::UpstreamCrashed(format!("{}: {error}", what())))?;
    if uses_v1_patches(before) || their.has_wrong_patch {
        our.notifications.clear();
        their.notifications.clear();
    }
    (our.has_wrong_patch, their.has_wrong_patch) = (false, false);
    if our == their {
        return Ok(Document::parse(our.cib.as_bytes()).expect("it was XML"));
    }
    Err(SeedFailure::Differs(format!("{}\n{}", what(), difference(&our, &their))))
}

/// Describes the lines that only one of the results has.
fn difference(ours: &RequestResult, theirs: &RequestResult) -> String {
    let mut report = String::new();
    if ours.code != theirs.code {
        report += &format!("code: ours {}, theirs {}\n", ours.code, theirs.code);
    }
    let (our, their) = (ours.notifications.join(""), theirs.notifications.join(""));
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
        report += &format!("{part}:\n{our}{their}");
        // With few seeds, a developer is probably debugging one, so print both texts in full.
        if our.is_empty() && their.is_empty() || number("CIB_LIVE_SEEDS", 40) < 5 {
            let all = |lines: &[&str]| lines.join("\n  ");
            report += &format!("  ours\n  {}\n  theirs\n  {}\n", all(&ours), all(&theirs));
        }
    }
    report
}
