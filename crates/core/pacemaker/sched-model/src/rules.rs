//! Evaluates CIB rules against the cluster model, using the `rules` crate.

use std::cell::Cell;

use ha_xml::NodeRef;
use pcmk_types::FeatureSet;
use pcmk_types::time::{LocalClock, Time};
use rules::{Findings, PatternMatch, ValueLookup};

use crate::attr_map::{Attrs, get_attr};
use crate::report::Reports;

/// The earliest time at which the result of an evaluated rule changes, in seconds since the epoch.
#[derive(Clone, Debug, Default)]
pub struct NextRuleChange {
    of_range: Cell<Option<i64>>,
    of_spec: Cell<Option<i64>>,
}

impl NextRuleChange {
    pub fn get(&self) -> Option<i64> {
        self.of_range.get().into_iter().chain(self.of_spec.get()).min()
    }

    /// The time as Pacemaker calculates it.
    pub fn without_date_specs(&self) -> Option<i64> {
        self.of_range.get()
    }

    fn add(&self, findings: &Findings, now: i64) {
        for (known, found) in
            [(&self.of_range, findings.next_change), (&self.of_spec, findings.next_spec_change)]
        {
            let found = found.map(Time::epoch_s).filter(|time| *time > now);
            known.set(known.get().into_iter().chain(found).min());
        }
    }
}

/// The inputs of a rule's evaluation, and the destinations of its side effects.
#[derive(Debug, Clone, Copy, Default)]
pub struct RuleContext<'a> {
    /// The time of the calculation, in seconds since the epoch.
    pub now: i64,
    /// The offset of local time east of UTC, in seconds.
    pub utc_offset_s: i32,
    /// Receives the problems of invalid rules.
    pub reports: Option<&'a Reports>,
    /// Receives the time at which the result changes next.
    pub next_change: Option<&'a NextRuleChange>,
    /// The node's attributes, if the rule is evaluated for a node.
    pub node: Option<&'a Attrs>,
    /// Parameters of the resource.
    pub params: Option<&'a Attrs>,
    /// Meta-attributes of the resource.
    pub meta: Option<&'a Attrs>,
    /// Class, provider and type of the resource.
    pub agent: Option<(&'a str, Option<&'a str>, &'a str)>,
    /// Name and interval of the operation.
    pub op: Option<(&'a str, u32)>,
    /// The submatches of `rsc-pattern`.
    pub matched: Option<PatternMatch<'a>>,
    /// The feature set whose behaviour applies.
    pub feature_set: FeatureSet,
}

/// Adapts [`Attrs`] to the lookup trait of the `rules` crate.
struct AttrLookup<'a>(&'a Attrs);

impl ValueLookup for AttrLookup<'_> {
    fn value(&self, name: &str) -> Option<&str> {
        get_attr(self.0, name)
    }
}

/// Whether an element has no rules, or any of its rules is satisfied.
pub fn applies(element: NodeRef<'_>, context: &RuleContext<'_>) -> bool {
    evaluate_with(context, |context, findings| rules::evaluate_all(element, context, findings))
}

/// Whether a set's rules are not satisfied now, whatever the node or operation. A rule that tests
/// the agent counts only if `context` has one.
pub fn is_ruled_out(set: NodeRef<'_>, context: &RuleContext<'_>) -> bool {
    let is_undecided = |it: NodeRef<'_>| {
        it.attr("id-ref").is_some()
            || it.is("expression")
            || it.is("op_expression")
            || it.is("rsc_expression") && context.agent.is_none()
    };
    let context = RuleContext { reports: None, next_change: None, ..*context };
    !set.descendants().any(is_undecided) && !applies(set, &context)
}

/// Whether a rule is satisfied.
pub fn is_satisfied(rule: NodeRef<'_>, context: &RuleContext<'_>) -> bool {
    evaluate_with(context, |context, findings| rules::evaluate(rule, context, findings))
}

fn evaluate_with(
    context: &RuleContext<'_>,
    evaluate: impl FnOnce(&rules::RuleInput<'_>, &mut Findings) -> bool,
) -> bool {
    let [node, params, meta] =
        [context.node, context.params, context.meta].map(|a| a.map(AttrLookup));
    fn as_lookup<'k>(attrs: Option<&'k AttrLookup<'k>>) -> Option<&'k dyn ValueLookup> {
        attrs.map(|attrs| attrs as &dyn ValueLookup)
    }
    let input = rules::RuleInput {
        node: as_lookup(node.as_ref()),
        parameters: as_lookup(params.as_ref()),
        meta: as_lookup(meta.as_ref()),
        standard: context.agent.map(|(class, ..)| class),
        provider: context.agent.and_then(|(_, provider, _)| provider),
        agent: context.agent.map(|(.., kind)| kind),
        operation: context.op.map(|(name, _)| name),
        interval_ms: context.op.map_or(0, |(_, interval_ms)| interval_ms),
        matched: context.matched,
        feature_set: context.feature_set,
        ..rules::RuleInput::at(Time::at(LocalClock {
            epoch_s: context.now,
            utc_offset_s: context.utc_offset_s,
        }))
    };
    let mut findings = Findings::default();
    let is_satisfied = evaluate(&input, &mut findings);
    if let Some(reports) = context.reports {
        reports.add_rule_findings(&findings);
    }
    if let Some(next_change) = context.next_change {
        next_change.add(&findings, context.now);
    }
    is_satisfied
}

/// Parses a date and time to seconds since the epoch. Without an offset it is local time.
pub fn parse_epoch_s(text: &str, now: i64, utc_offset_s: i32) -> Option<i64> {
    let clock = LocalClock { epoch_s: now, utc_offset_s };
    Time::parse(text, clock).ok().map(Time::epoch_s)
}
