//! Checks that the nodes have the files to which the CIB refers: secrets and alert agents.

use ha_xml::Document;
use pcmk_types::time::Time;
use rules::{Findings, RuleInput};
use sched_model::RscFlags;
use scheduler::Plan;

use crate::audit::nodes::{group_by, versions};
use crate::audit::primitives::Primitive;
use crate::audit::report::list;
use crate::audit::{Evidence, NodeFacts, Report};

pub(crate) fn check_secrets(
    evidence: &Evidence,
    plan: &Plan,
    primitive: &Primitive<'_>,
    report: &mut Report,
) {
    let (id, top) = (&primitive.def.id, plan.uber_parent(primitive.rsc));
    // Only these classes get parameters. Each instance of a unique clone has its own secrets.
    let has_secrets = matches!(primitive.def.class(), Some("ocf" | "stonith"))
        && !(plan[top].as_clone().is_some() && plan[top].is(RscFlags::UNIQUE));
    for name in primitive.secret_names().filter(|_| has_secrets) {
        let key = format!("{id}/{name}");
        let mut groups = group_by(evidence, |facts| Some(facts.secrets.as_ref()?.get(&key)));
        groups.values_mut().for_each(|nodes| nodes.retain(|node| primitive.may_run_on(node)));
        groups.retain(|_, nodes| !nodes.is_empty());
        if let Some(nodes) = groups.remove(&None) {
            let message =
                format!("The secret {name} of {id} is missing or damaged on {}.", list(&nodes));
            let step = format!(
                "Run `cibsecret sync` on a node that has it, or `cibsecret set {id} {name}`."
            );
            report.error("secret-missing", id, message, &step);
        }
        if let Some(versions) = versions(&groups) {
            let message =
                format!("The secret {name} of {id} differs between the nodes: {versions}.");
            let step = "Run `cibsecret sync` on a node that has the current value.";
            report.warn("secret-differs", id, message, step);
        }
        note_unknown(evidence, "CIB secrets", |facts| facts.secrets.is_none(), report);
    }
}

pub(crate) fn check_alert_agents(evidence: &Evidence, cib: &Document, report: &mut Report) {
    let Some(section) = cib.root().child("configuration").and_then(|it| it.child("alerts")) else {
        return;
    };
    let now = RuleInput::at(Time::from_epoch(evidence.unpack_options.now));
    let mut alerts = agents::alerts::unpack(section, &now, &mut Findings::default());
    // An alert has one entry for each recipient.
    alerts.dedup_by(|a, b| a.id == b.id);
    for agents::alerts::Alert { id, path, .. } in &alerts {
        let lacks_agent = |facts: &NodeFacts| {
            facts.unusable_alert_agents.as_ref().is_some_and(|paths| paths.contains(path))
        };
        let nodes = nodes_with(evidence, lacks_agent);
        if !nodes.is_empty() {
            let message = format!(
                "On {}, hacluster cannot execute {path}, so the alert {id} is not sent from there.",
                list(&nodes)
            );
            report.warn("alert-agent", id, message, "Install it on every node with mode 755.");
        }
        note_unknown(evidence, "alert agents", |it| it.unusable_alert_agents.is_none(), report);
    }
}

fn nodes_with(evidence: &Evidence, applies: impl Fn(&NodeFacts) -> bool) -> Vec<&String> {
    evidence.nodes.iter().filter(|(_, facts)| applies(facts)).map(|(node, _)| node).collect()
}

/// Lists a topic as not checked, unless every node has reported it.
fn note_unknown(
    evidence: &Evidence,
    topic: &str,
    is_unknown: impl Fn(&NodeFacts) -> bool,
    report: &mut Report,
) {
    let nodes = nodes_with(evidence, is_unknown);
    let line = match evidence.is_live {
        true if nodes.is_empty() => return,
        true => format!("{topic} on {}: they were not reported", list(&nodes)),
        false => format!("{topic}: they need a live cluster"),
    };
    if !report.not_checked.contains(&line) {
        report.not_checked.push(line);
    }
}
