//! Rules, and the conditions in them.

use ha_xml::NodeRef;
use pcmk_types::codes::ReturnCode;

use crate::{Facts, Findings, agent, attribute, date, reference};

/// Whether a rule holds.
pub fn evaluate(rule: NodeRef<'_>, facts: &Facts<'_>, findings: &mut Findings) -> bool {
    judge(rule, facts, findings) == ReturnCode::OK
}

/// Whether one of the rules that stand directly in an element holds; an element
/// without rules counts always.
pub fn evaluate_all(element: NodeRef<'_>, facts: &Facts<'_>, findings: &mut Findings) -> bool {
    let mut rules = element.elements().filter(|child| child.is("rule")).peekable();
    if rules.peek().is_none() {
        return true;
    }
    let count = if facts.feature_set.has_schema_4_0() { 1 } else { usize::MAX };
    for (index, rule) in rules.take(count).enumerate() {
        if index == 1 {
            findings.warn(
                "Support for multiple top-level rules is deprecated (replace with a single rule \
                 containing the existing rules with boolean-opset to or instead)"
                    .to_string(),
            );
        }
        if evaluate(rule, facts, findings) {
            return true;
        }
    }
    false
}

/// Judges a rule: `OK`, or why it does not hold.
pub fn judge(rule: NodeRef<'_>, facts: &Facts<'_>, findings: &mut Findings) -> ReturnCode {
    Judge { facts, findings, steps: MAX_STEPS }.rule(rule, 0)
}

/// Judges one `date_expression`: a code for before, within or after its range,
/// `OK` for a `date_spec` that holds, `UNDETERMINED` for a malformed one.
pub fn date_expression(
    element: NodeRef<'_>,
    facts: &Facts<'_>,
    findings: &mut Findings,
) -> ReturnCode {
    date::expression(element, facts, findings)
}

/// Conditions that one rule may have with all that it contains or refers to,
/// and how deep; so that rules which refer to themselves come to an end.
const MAX_STEPS: u32 = 100_000;
const MAX_DEPTH: u32 = 200;
/// The end of the complaint about a rule that exceeds them.
pub const OVER_LIMIT: &str = "it has too many conditions or refers to itself (the limits are 100000 conditions and 200 levels)";

struct Judge<'f> {
    facts: &'f Facts<'f>,
    findings: &'f mut Findings,
    steps: u32,
}

impl Judge<'_> {
    fn rule(&mut self, rule: NodeRef<'_>, depth: u32) -> ReturnCode {
        let Some(rule) = reference::resolve(rule, self.findings) else {
            return ReturnCode::UNPACK_ERROR;
        };
        if self.rejects_missing_id(rule) {
            return ReturnCode::UNPACK_ERROR;
        }
        let id = match rule.xml_id() {
            Some(id) if !id.is_empty() => id,
            _ => {
                self.findings.warn("rule has no id".to_string());
                "without ID"
            }
        };
        let Some(any) = self.is_or(rule, id) else { return ReturnCode::UNPACK_ERROR };
        let mut result = if any { ReturnCode::OP_UNSATISFIED } else { ReturnCode::OK };
        let mut empty = true;
        for condition in rule.elements() {
            empty = false;
            let holds = self.condition(condition, id, depth) == ReturnCode::OK;
            if holds == any {
                result = if any { ReturnCode::OK } else { ReturnCode::OP_UNSATISFIED };
                break;
            }
        }
        if empty {
            self.findings.warn(format!("Ignoring rule {id} because it contains no conditions"));
            if self.facts.feature_set.ignores_invalid_input() {
                return ReturnCode::OK;
            }
        }
        result
    }

    /// `None` if the operator makes the rule fail.
    fn is_or(&mut self, rule: NodeRef<'_>, id: &str) -> Option<bool> {
        let combine = rule.attr("boolean-op").unwrap_or("and");
        let any = combine.eq_ignore_ascii_case("or");
        if any || combine.eq_ignore_ascii_case("and") {
            return Some(any);
        }
        let defect = format!("'{combine}' is not a valid boolean-op");
        let workaround =
            format!("Rule {id} has invalid boolean-op value '{combine}', using default 'and'");
        (!self.findings.rejects(self.facts, rule, &defect, workaround)).then_some(false)
    }

    /// Older feature sets only warn about a missing ID, when they evaluate the element.
    fn rejects_missing_id(&mut self, element: NodeRef<'_>) -> bool {
        let is_rejected = self.facts.feature_set.ignores_invalid_input()
            && element.xml_id().is_none_or(str::is_empty);
        if is_rejected {
            self.findings.error(format!("Treating {} without id as not passing", element.name()));
        }
        is_rejected
    }

    fn condition(&mut self, condition: NodeRef<'_>, rule: &str, depth: u32) -> ReturnCode {
        self.steps = self.steps.saturating_sub(1);
        if self.steps == 0 || depth > MAX_DEPTH {
            self.findings
                .error(format!("Treating rule {rule} as not passing because {OVER_LIMIT}"));
            return ReturnCode::UNPACK_ERROR;
        }
        match condition.name() {
            "rule" => self.rule(condition, depth + 1),
            _ if self.rejects_missing_id(condition) => ReturnCode::UNPACK_ERROR,
            "expression" => attribute::expression(condition, self.facts, self.findings),
            "date_expression" => match date::expression(condition, self.facts, self.findings) {
                ReturnCode::WITHIN_RANGE => ReturnCode::OK,
                other => other,
            },
            "rsc_expression" => agent::rsc_expression(condition, self.facts, self.findings),
            "op_expression" => agent::op_expression(condition, self.facts, self.findings),
            other => {
                self.findings.error(format!(
                    "Treating rule condition {} as not passing because {other} is not a valid \
                     condition type",
                    condition.xml_id().unwrap_or("without ID")
                ));
                ReturnCode::UNPACK_ERROR
            }
        }
    }
}

#[cfg(test)]
mod tests;
