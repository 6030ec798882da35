//! Undoing the root causes that an answer cites changes the decision.
//!
//! The decisions are those that an administrator asks about: a resource stays stopped, or is
//! stopped, moved, restarted or demoted. An undo edits only what the causes name.

use std::collections::{BTreeMap, BTreeSet};

use cib_status::{Entry, add, set};
use ha_xml::{Document, NodeId, NodeRef};
use inspect::diagnosis::{Cause, Diagnosis, Source, Subject};
use pcmk_types::Task;
use pcmk_types::key::clone_strip;
use sched_model::{Role, RscFlags, RscIdx};

use super::diagnose;

/// One cause can hide another, as `target-role` hides a ban, so the question is repeated.
const ROUNDS_MAX: usize = 6;
/// Keeps the test short, because each decision needs another run of the scheduler.
const DECISIONS_PER_CASE: usize = 12;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Outcome {
    Changed,
    /// The decision changed after the causes of further answers were undone too.
    ChangedLater,
    /// No cited cause is an edit: a deleted resource, a tie, or a clone with too few nodes.
    NothingToUndo,
    /// The cited causes are gone, and the new answer has only causes that are no edit.
    OtherCauseRemains,
    /// The decision survives the undo.
    Unchanged,
}

#[test]
#[ignore = "long: needs upstream's scheduler cases"]
fn undoing_the_root_causes_changes_the_golden_decisions() {
    let outcomes = outcomes(testkit::scheduler_inputs().into_iter().map(|file| {
        let cib = Document::parse(&std::fs::read(&file).unwrap()).unwrap();
        (file.file_stem().unwrap().display().to_string(), cib)
    }));
    assert_effective(&outcomes, 78);
}

#[test]
fn undoing_the_root_causes_changes_the_generated_decisions() {
    let outcomes = outcomes((0..200).map(|seed| {
        let text = sched_cases::campaign::generate_cib(seed).text();
        (format!("seed-{seed}"), Document::parse(text.as_bytes()).unwrap())
    }));
    assert_effective(&outcomes, 64);
}

/// No decision survives, and the first undo changes at least `percent` of all decisions. The share
/// would fall if answers cited causes that are beside the point.
fn assert_effective(outcomes: &BTreeMap<Outcome, Vec<String>>, percent: usize) {
    assert_eq!(outcomes.get(&Outcome::Unchanged), None);
    let total: usize = outcomes.values().map(Vec::len).sum();
    assert!(outcomes[&Outcome::Changed].len() * 100 >= total * percent);
}

fn outcomes(cases: impl Iterator<Item = (String, Document)>) -> BTreeMap<Outcome, Vec<String>> {
    let mut outcomes: BTreeMap<Outcome, Vec<String>> = BTreeMap::new();
    for (case, cib) in cases {
        let (diagnosis, mut seen) = (diagnose(&cib), BTreeSet::new());
        let adverse = diagnosis.primitives().filter(|rsc| is_adverse(&diagnosis, *rsc));
        let distinct = adverse.filter(|rsc| seen.insert(diagnosis.plan()[*rsc].def.id.clone()));
        for rsc in distinct.take(DECISIONS_PER_CASE) {
            let name = format!("{case}/{}", diagnosis.plan()[rsc].id);
            outcomes.entry(outcome(&cib, &diagnosis, rsc)).or_default().push(name);
        }
    }
    outcomes.iter().for_each(|(outcome, all)| println!("{outcome:?}: {}", all.len()));
    outcomes
}

fn is_adverse(diagnosis: &Diagnosis, rsc: RscIdx) -> bool {
    let (plan, subject) = (diagnosis.plan(), Subject::Resource(rsc));
    let is_promotion = plan[rsc].next_role == Role::Promoted && plan[rsc].role != Role::Promoted;
    plan.final_node(rsc).is_none()
        || (diagnosis.is_changed(subject) && !diagnosis.is_stopped(subject) && !is_promotion)
}

/// What happens to one instance.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Decision {
    id: String,
    /// Its node and role after the transition, and whether it is managed there.
    result: Option<(String, Role, bool)>,
    /// Whether it is active, and is stopped, moved, restarted or demoted.
    is_disturbed: bool,
}

/// The decisions about all instances of a resource, because an edit can change their numbers.
fn decision(diagnosis: &Diagnosis, id: &str) -> BTreeSet<Decision> {
    let plan = diagnosis.plan();
    let describe = |rsc: RscIdx| {
        let (resource, subject) = (&plan[rsc], Subject::Resource(rsc));
        let node = plan.final_node(rsc).map(|node| plan[node].name.to_string());
        Decision {
            id: resource.display_id().to_owned(),
            result: node.map(|node| (node, resource.next_role, resource.is(RscFlags::MANAGED))),
            is_disturbed: diagnosis.is_changed(subject)
                && !diagnosis.is_stopped(subject)
                && is_adverse(diagnosis, rsc),
        }
    };
    diagnosis.primitives().filter(|rsc| *plan[*rsc].def.id == *id).map(describe).collect()
}

fn outcome(cib: &Document, original: &Diagnosis, rsc: RscIdx) -> Outcome {
    let (id, mut cib) = (&original.plan()[rsc].def.id, cib.snapshot());
    let (mut latest, mut earlier) = (None, Vec::new());
    for round in 0..ROUNDS_MAX {
        let diagnosis = latest.as_ref().unwrap_or(original);
        let rsc = diagnosis
            .primitives()
            .find(|it| diagnosis.plan()[*it].def.id == *id && is_adverse(diagnosis, *it));
        let Some(rsc) = rsc else { break };
        let causes = diagnosis.explain(Subject::Resource(rsc)).brief.unwrap().root_causes;
        let before = cib.snapshot();
        causes.iter().for_each(|cause| undo(&mut cib, diagnosis, cause));
        if cib.same_as(&before) {
            return match round {
                0 => Outcome::NothingToUndo,
                _ if causes == earlier => Outcome::Unchanged,
                _ => Outcome::OtherCauseRemains,
            };
        }
        earlier = causes;
        if decision(latest.insert(diagnose(&cib)), id) != decision(original, id) {
            return if round == 0 { Outcome::Changed } else { Outcome::ChangedLater };
        }
    }
    Outcome::Unchanged
}

fn undo(cib: &mut Document, diagnosis: &Diagnosis, cause: &Cause) {
    match cause.kind.as_str() {
        "promotion" if cause.text.contains("no promotion score") => {
            return set_promotion_scores(cib, &cause.subject);
        }
        "placement" | "instances" | "removed" | "pending" | "multiple-active" | "settling"
        | "promotion" => return,
        "changed" if cause.text.contains("agent changed") => {
            return accept_agent(cib, diagnosis, &cause.subject);
        }
        "changed" => return accept_parameters(cib, diagnosis, &cause.subject),
        "interleave" => {
            return set_meta(cib, cause.text.split(' ').next().unwrap(), "interleave", "true");
        }
        "node" | "fencing" => bring_online(cib, diagnosis, &cause.subject),
        "failures" => clear_fail_counts(cib, &cause.subject),
        "unmanaged" if cause.text.contains("no fence device") => return disable_fencing(cib),
        _ => {}
    }
    cause.sources.iter().for_each(|source| undo_source(cib, source));
}

fn undo_source(cib: &mut Document, source: &Source) {
    let tag = source.text.strip_prefix('<').and_then(|text| text.split([' ', '/']).next());
    for id in
        select(cib, |it| it.is(tag.unwrap_or("lrm_rsc_op")) && it.xml_id() == source.id.as_deref())
    {
        match tag {
            Some("cib") => set(cib, id, "have-quorum", "1"),
            Some("rule") if cib.node(id).parent().is_some_and(|it| it.is("rsc_location")) => {
                let constraint = cib.node(id).parent().unwrap().id();
                cib.remove(constraint).unwrap();
            }
            Some("nvpair" | "rsc_location" | "rsc_colocation" | "rsc_order" | "rsc_ticket") => {
                cib.remove(id).unwrap();
            }
            // The migration that has lost the resource has never begun.
            None if Entry(cib.node(id)).is_success_of(&Task::MigrateTo) => {
                cib.remove(id).unwrap();
            }
            None => {
                let history = Entry(cib.node(id)).history().unwrap();
                if source.text.contains(&format!(" on {}:", history.node().unwrap().name())) {
                    let (rsc, id) = (history.id().to_owned(), history.0.id());
                    succeed(cib, id);
                    clear_fail_counts(cib, &rsc);
                }
            }
            Some(_) => {}
        }
    }
}

/// Gives the failed operations of a history their expected results.
fn succeed(cib: &mut Document, history: NodeId) {
    let failed = Entry::all_in(cib.node(history)).filter_map(|entry| {
        let expected = entry.expected_rc().unwrap_or(0);
        let is_finding = entry.is_probe() && matches!(entry.rc(), Some(0 | 7 | 8));
        (entry.rc() != Some(expected) && !is_finding && !entry.is_pending())
            .then_some((entry.0.id(), expected))
    });
    for (id, rc) in failed.collect::<Vec<_>>() {
        set(cib, id, "rc-code", &rc.to_string());
        set(cib, id, "op-status", "0");
    }
}

fn clear_fail_counts(cib: &mut Document, rsc: &str) {
    let counted = |name: &str| {
        Some(clone_strip(name.strip_prefix("fail-count-")?.split('#').next()?) == clone_strip(rsc))
    };
    for id in select(cib, |it| it.attr("name").and_then(counted) == Some(true)) {
        cib.remove(id).unwrap();
    }
}

fn bring_online(cib: &mut Document, diagnosis: &Diagnosis, name: &str) {
    let plan = diagnosis.plan();
    let Some(node) = plan.node_named(name).map(|it| &plan[it]).filter(|it| !it.is_remote()) else {
        return;
    };
    let status = cib.root().child("status").map(NodeRef::id);
    let status = status.unwrap_or_else(|| add(cib, cib.root().id(), "status", &[]));
    let state = cib.node(status).child_with_id("node_state", &node.id).map(NodeRef::id);
    let state = state
        .unwrap_or_else(|| add(cib, status, "node_state", &[("id", &node.id), ("uname", name)]));
    for (name, value) in
        [("in_ccm", "true"), ("crmd", "online"), ("join", "member"), ("expected", "member")]
    {
        set(cib, state, name, value);
    }
}

/// The old parameters are unknown, so the history is made to match the new ones.
fn accept_parameters(cib: &mut Document, diagnosis: &Diagnosis, rsc: &str) {
    let plan = diagnosis.plan();
    let digests = plan.nodes.iter().flat_map(|node| &node.digests);
    for (_, digest) in
        digests.filter(|((of, _, interval), _)| *plan[*of].id == *rsc && *interval == 0)
    {
        let is_own = |entry: Entry<'_>| {
            !entry.is_recurring()
                && entry.history().is_some_and(|it| clone_strip(it.id()) == clone_strip(rsc))
        };
        for id in select(cib, |it| Entry::of(it).is_some_and(is_own)) {
            set(cib, id, "op-digest", &digest.all);
            cib.remove_attr(id, "op-restart-digest");
        }
    }
}

fn accept_agent(cib: &mut Document, diagnosis: &Diagnosis, rsc: &str) {
    let definition = &diagnosis.plan()[diagnosis.plan().find(rsc).unwrap()].def;
    for id in select(cib, |it| {
        it.is("lrm_resource") && it.xml_id().map(clone_strip) == Some(&definition.id)
    }) {
        for name in ["class", "provider", "type"] {
            cib.remove_attr(id, name);
            definition.attr(name).into_iter().for_each(|value| set(cib, id, name, value));
        }
    }
}

fn set_promotion_scores(cib: &mut Document, rsc: &str) {
    for id in select(cib, |it| it.is("node_state")) {
        let transient = cib.node(id).child("transient_attributes").map(NodeRef::id);
        let transient = transient.unwrap_or_else(|| add(cib, id, "transient_attributes", &[]));
        let attributes = add(cib, transient, "instance_attributes", &[("id", "undo")]);
        for name in [rsc, clone_strip(rsc)].map(|id| format!("master-{id}")) {
            add(cib, attributes, "nvpair", &[("id", &name), ("name", &name), ("value", "10")]);
        }
    }
}

fn set_meta(cib: &mut Document, rsc: &str, name: &str, value: &str) {
    for id in select(cib, |it| it.xml_id() == Some(rsc) && !it.is("resource_ref")) {
        let meta = add(cib, id, "meta_attributes", &[("id", "undo"), ("score", "INFINITY")]);
        add(cib, meta, "nvpair", &[("id", "undo-value"), ("name", name), ("value", value)]);
    }
}

fn disable_fencing(cib: &mut Document) {
    for id in select(cib, |it| it.attr("name") == Some("stonith-enabled")) {
        cib.remove(id).unwrap();
    }
    for id in select(cib, |it| it.is("crm_config")) {
        let options = add(cib, id, "cluster_property_set", &[("id", "undo")]);
        add(
            cib,
            options,
            "nvpair",
            &[("id", "undo-value"), ("name", "stonith-enabled"), ("value", "false")],
        );
    }
}

fn select(cib: &Document, matches: impl Fn(NodeRef<'_>) -> bool) -> BTreeSet<NodeId> {
    let all = [cib.root()].into_iter().chain(cib.root().descendants());
    all.filter(|it| it.is_element() && matches(*it)).map(NodeRef::id).collect()
}
