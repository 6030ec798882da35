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
    for (index, rule) in rules.enumerate() {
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
        let id = match rule.xml_id() {
            Some(id) if !id.is_empty() => id,
            _ => {
                self.findings.warn("rule has no id".to_string());
                "without ID"
            }
        };
        let any = self.is_or(rule, id);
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
        }
        result
    }

    fn is_or(&mut self, rule: NodeRef<'_>, id: &str) -> bool {
        let combine = rule.attr("boolean-op").unwrap_or("and");
        let any = combine.eq_ignore_ascii_case("or");
        if !any && !combine.eq_ignore_ascii_case("and") {
            self.findings.warn(format!(
                "Rule {id} has invalid boolean-op value '{combine}', using default 'and'"
            ));
        }
        any
    }

    fn condition(&mut self, condition: NodeRef<'_>, rule: &str, depth: u32) -> ReturnCode {
        self.steps = self.steps.saturating_sub(1);
        if self.steps == 0 || depth > MAX_DEPTH {
            self.findings.error(format!(
                "Treating rule {rule} as not passing because it has too many conditions or \
                 refers to itself"
            ));
            return ReturnCode::UNPACK_ERROR;
        }
        match condition.name() {
            "rule" => self.rule(condition, depth + 1),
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
