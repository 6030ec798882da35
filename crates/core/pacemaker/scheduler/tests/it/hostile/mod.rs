//! Nonsensical configurations: whatever value an attribute has, a plan is computed in bounded time.
//!
//! `SCHEDULER_HOSTILE=N` tries N mutations instead of a few, and also mutates the cases in
//! `SYSTOLE_SCHEDULER_CASES`.

#![allow(clippy::disallowed_methods, reason = "a test reads its cases")]
#![allow(clippy::disallowed_types, reason = "a test takes the time")]

mod corpus;

use std::fmt::Write as _;
use std::time::{Duration, Instant};

use ha_xml::{Document, NodeId};
use sansio::Rng;
use sched_model::Cluster;
use sched_model::report::ReportKind;
use scheduler::{Plan, ScoreLogOptions};

const RICH: &str = include_str!("rich.xml");
const NOW: i64 = 1_700_000_000;
/// A plan over a few resources takes milliseconds; with the most instances seconds.
const TIMEOUT: Duration = Duration::from_secs(300);
const CHANGES: u64 = 30;

fn plan(document: &Document) -> Option<Plan> {
    let cluster = Cluster::unpack_with_options(document, crate::cluster::view(NOW, false)).ok()?;
    let plan = Plan::make(cluster, ScoreLogOptions { scores: true, utilization: true });
    plan.graph().to_document().expect("a graph is XML");
    plan.to_dot(true, true);
    Some(plan)
}

/// Computes a plan, and names the mutation if that fails or takes too long.
fn assert_plans_in_time(document: &Document, what: &str) {
    let since = Instant::now();
    let done = std::panic::catch_unwind(|| plan(document).is_some());
    assert!(done.is_ok(), "it fails: {what}");
    assert!(since.elapsed() < TIMEOUT, "{:?}: {what}", since.elapsed());
}

/// Every attribute of the document, as its element and its name.
fn all_attributes(document: &Document) -> Vec<(NodeId, String)> {
    let elements = document.root().descendants().filter(|node| node.is_element());
    elements
        .flat_map(|node| node.attrs().map(move |attr| (node.id(), attr.name.to_owned())))
        .collect()
}

fn mutate(
    document: &Document,
    attributes: &[(NodeId, String)],
    rng: &mut Rng,
) -> (Document, String) {
    let mut copy = document.snapshot();
    let count = u64::try_from(attributes.len()).expect("few");
    let at = usize::try_from(rng.next_u64() % count).expect("few");
    let (node, name) = &attributes[at];
    let path = document.node(*node).path();
    let other = usize::try_from(rng.next_u64() % count).expect("few");
    let (other, other_name) = &attributes[other];
    let other = document.node(*other).attr(other_name).unwrap_or_default().to_owned();
    let value = match rng.next_u64() % 14 {
        0 => None,
        1 => Some(String::new()),
        2 => Some("x".repeat(200_000)),
        3 => Some("-1".into()),
        4 => Some("99999999999999999999999".into()),
        5 => Some("2147483647".into()),
        6 => Some("INFINITY".into()),
        7 => Some("-INFINITY".into()),
        8 => Some("a:b:c%1;&<\u{e9}\u{10ffff}".into()),
        9 => Some("true".into()),
        10 => Some("0".into()),
        11 => Some("1e9".into()),
        12 => Some(document.node(*node).attr("id").unwrap_or("x").to_owned()),
        _ => Some(other),
    };
    match &value {
        None => drop(copy.remove_attr(*node, name)),
        Some(value) => drop(copy.set_attr(*node, name, value).expect("a value")),
    }
    let shown: String = value.as_deref().unwrap_or("(none)").chars().take(40).collect();
    (copy, format!("{path} {name}={shown}"))
}

#[test]
fn any_attribute_value_is_planned_in_bounded_time() {
    let wanted = std::env::var("SCHEDULER_HOSTILE").ok().and_then(|text| text.parse().ok());
    let mut documents = vec![Document::parse(RICH.as_bytes()).expect("XML")];
    if wanted.is_some() {
        let files = testkit::scheduler_inputs();
        let texts = files.iter().map(|file| std::fs::read(file).expect("readable"));
        documents.extend(texts.map(|text| Document::parse(&text).expect("XML")));
    }
    let all: Vec<_> = documents.iter().map(all_attributes).collect();
    let mut rng = Rng::new(7);
    for change in 0..wanted.unwrap_or(CHANGES) {
        let at = usize::try_from(change).expect("few") % documents.len();
        let (document, what) = mutate(&documents[at], &all[at], &mut rng);
        assert_plans_in_time(&document, &format!("document {at}, change {change}: {what}"));
    }
}

#[test]
fn the_unmutated_cib_is_planned() {
    let document = Document::parse(RICH.as_bytes()).expect("XML");
    let plan = plan(&document).expect("a plan");
    assert!(plan.graph().synapses.len() > 20);
    let reports = plan.cluster().reports.list();
    assert!(reports.iter().any(|report| report.kind == ReportKind::Warning), "{reports:?}");
}

fn cluster_with(resources: &str, constraints: &str) -> Document {
    let text = format!(
        "<cib crm_feature_set='3.19.6' validate-with='pacemaker-3.9' epoch='1' num_updates='0' \
         admin_epoch='0' have-quorum='1'><configuration><crm_config><cluster_property_set id='o'>\
         <nvpair id='o1' name='stonith-enabled' value='false'/></cluster_property_set></crm_config>\
         <nodes><node id='1' uname='n1'/><node id='2' uname='n2'/></nodes><resources>{resources}\
         </resources><constraints>{constraints}</constraints></configuration><status>\
         <node_state id='1' uname='n1' in_ccm='true' crmd='online' join='member' expected='member'/>\
         <node_state id='2' uname='n2' in_ccm='true' crmd='online' join='member' expected='member'/>\
         </status></cib>"
    );
    Document::parse(text.as_bytes()).expect("XML")
}

fn primitives(count: usize) -> String {
    (0..count).fold(String::new(), |mut text, at| {
        let _ = write!(text, "<primitive id='r{at}' class='ocf' provider='p' type='t'/>");
        text
    })
}

/// Chains, rings and stars of constraints, on a stack as large as jobs have.
#[test]
fn many_and_cyclic_constraints_are_planned() {
    let test = || {
        let count = 150;
        for (what, next) in [("a chain", 1), ("a star", 0), ("jumps", 7)] {
            let mut constraints = String::new();
            for at in 0..count {
                // The last one closes a ring.
                let other = if next == 0 { 0 } else { (at + next) % count };
                let _ = write!(
                    constraints,
                    "<rsc_order id='o{at}' first='r{at}' then='r{other}'/>\
                     <rsc_colocation id='c{at}' rsc='r{at}' with-rsc='r{other}' score='10'/>"
                );
            }
            assert_plans_in_time(&cluster_with(&primitives(count), &constraints), what);
        }
        let mut constraints = String::new();
        for at in 0..5000 {
            let (one, two) = (at % 30, (at * 7 + 1) % 30);
            let _ = write!(
                constraints,
                "<rsc_location id='l{at}' rsc='r{one}' node='n1' score='{at}'/>\
                 <rsc_order id='o{at}' first='r{one}' then='r{two}' kind='Optional'/>"
            );
        }
        assert_plans_in_time(&cluster_with(&primitives(30), &constraints), "ten thousand");
    };
    let thread =
        std::thread::Builder::new().stack_size(sansio::STACK_BYTES).spawn(test).expect("a thread");
    thread.join().expect("it ends well");
}
