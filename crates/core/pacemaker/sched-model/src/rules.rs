//! Rules: when a set of attributes or a constraint applies.

use std::cell::Cell;

use ha_xml::NodeRef;
use pcmk_types::FeatureSet;
use pcmk_types::time::{Here, Time};
use rules::{Findings, Match, Values};

use crate::attributes::{Attrs, value};
use crate::report::Reports;

/// When a rule's answer changes next, in seconds since the epoch.
pub type Due = Cell<Option<i64>>;

/// What rules are evaluated against.
#[derive(Debug, Clone, Copy, Default)]
pub struct Facts<'a> {
    /// Seconds since the epoch.
    pub now: i64,
    /// How far local time is east of UTC, in seconds.
    pub utc_offset_s: i32,
    /// Where it is noted what is wrong with rules.
    pub reports: Option<&'a Reports>,
    /// Where it is noted when an answer changes next.
    pub due: Option<&'a Due>,
    /// Attributes of the node, where one is looked at.
    pub node: Option<&'a Attrs>,
    /// Parameters of the resource.
    pub params: Option<&'a Attrs>,
    /// Meta-attributes of the resource.
    pub meta: Option<&'a Attrs>,
    /// Class, provider and type of the resource.
    pub agent: Option<(&'a str, Option<&'a str>, &'a str)>,
    /// Name and interval of the operation.
    pub op: Option<(&'a str, u32)>,
    /// What a pattern of resources matched.
    pub matched: Option<Match<'a>>,
    /// The feature set whose behaviour applies.
    pub feature_set: FeatureSet,
}

/// Attributes as the rules ask for them.
struct Known<'a>(&'a Attrs);

impl Values for Known<'_> {
    fn value(&self, name: &str) -> Option<&str> {
        value(self.0, name)
    }
}

/// Whether the rules in an element hold; one that holds suffices, and none is needed.
pub fn applies(element: NodeRef<'_>, facts: &Facts<'_>) -> bool {
    judged(facts, |facts, findings| rules::evaluate_all(element, facts, findings))
}

/// Whether a rule holds.
pub fn holds(rule: NodeRef<'_>, facts: &Facts<'_>) -> bool {
    judged(facts, |facts, findings| rules::evaluate(rule, facts, findings))
}

fn judged(facts: &Facts<'_>, judge: impl FnOnce(&rules::Facts<'_>, &mut Findings) -> bool) -> bool {
    let [node, params, meta] = [facts.node, facts.params, facts.meta].map(|a| a.map(Known));
    fn known<'k>(attrs: Option<&'k Known<'k>>) -> Option<&'k dyn Values> {
        attrs.map(|attrs| attrs as &dyn Values)
    }
    let all = rules::Facts {
        node: known(node.as_ref()),
        parameters: known(params.as_ref()),
        meta: known(meta.as_ref()),
        standard: facts.agent.map(|(class, ..)| class),
        provider: facts.agent.and_then(|(_, provider, _)| provider),
        agent: facts.agent.map(|(.., kind)| kind),
        operation: facts.op.map(|(name, _)| name),
        interval_ms: facts.op.map_or(0, |(_, interval_ms)| interval_ms),
        matched: facts.matched,
        feature_set: facts.feature_set,
        ..rules::Facts::at(Time::at(Here { epoch_s: facts.now, utc_offset_s: facts.utc_offset_s }))
    };
    let mut findings = Findings::default();
    let holds = judge(&all, &mut findings);
    if let Some(reports) = facts.reports {
        reports.of_rules(&findings);
    }
    if let (Some(due), Some(next)) = (facts.due, findings.next_change) {
        let next = next.epoch_s();
        if next > facts.now && due.get().is_none_or(|known| known > next) {
            due.set(Some(next));
        }
    }
    holds
}

/// Seconds since the epoch of a date and time, local where it does not say.
pub fn moment(text: &str, now: i64, utc_offset_s: i32) -> Option<i64> {
    let here = Here { epoch_s: now, utc_offset_s };
    Time::parse(text, here).ok().map(Time::epoch_s)
}
