//! Evaluates rules and their conditions [RULE-1].

use ha_xml::NodeRef;
use pcmk_types::codes::ReturnCode;

use crate::{Findings, RuleInput, agent, attribute, date, reference};

/// Whether a rule passes.
pub fn evaluate(rule: NodeRef<'_>, input: &RuleInput<'_>, findings: &mut Findings) -> bool {
    evaluate_to_code(rule, input, findings) == ReturnCode::OK
}

/// Whether any top-level rule of an element passes. An element without rules always applies
/// [RULE-3]. From schema 4.0 on, only the first rule counts.
pub fn evaluate_all(element: NodeRef<'_>, input: &RuleInput<'_>, findings: &mut Findings) -> bool {
    let mut rules = element.elements().filter(|child| child.is("rule")).peekable();
    if rules.peek().is_none() {
        return true;
    }
    let count = if input.feature_set.has_schema_4_0() { 1 } else { usize::MAX };
    for (index, rule) in rules.take(count).enumerate() {
        if index == 1 {
            findings.warn(
                "Support for multiple top-level rules is deprecated (replace with a single rule \
                 containing the existing rules with boolean-opset to or instead)"
                    .to_string(),
            );
        }
        if evaluate(rule, input, findings) {
            return true;
        }
    }
    false
}

/// Like [`evaluate`], but returns `OK` or the reason why the rule does not pass.
pub fn evaluate_to_code(
    rule: NodeRef<'_>,
    input: &RuleInput<'_>,
    findings: &mut Findings,
) -> ReturnCode {
    Evaluator { input, findings, steps_left: MAX_STEPS }.rule(rule, 0)
}

/// Evaluates one `date_expression`. Returns the code for before, within or after its range, `OK`
/// for a `date_spec` that passes, or `UNDETERMINED` if it is malformed.
pub fn date_expression(
    element: NodeRef<'_>,
    input: &RuleInput<'_>,
    findings: &mut Findings,
) -> ReturnCode {
    date::expression(element, input, findings)
}

/// The limits on the conditions and the nesting of one rule, including the rules that it refers to.
/// They also stop a rule that refers to itself [RULE-2].
const MAX_STEPS: u32 = 100_000;
const MAX_DEPTH: u32 = 200;
/// The end of the error message for a rule that exceeds those limits.
pub const LIMIT_EXCEEDED_REASON: &str = "it has too many conditions or refers to itself (the limits are 100000 conditions and 200 levels)";

struct Evaluator<'f> {
    input: &'f RuleInput<'f>,
    findings: &'f mut Findings,
    steps_left: u32,
}

impl Evaluator<'_> {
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
        let Some(is_or) = self.is_or(rule, id) else { return ReturnCode::UNPACK_ERROR };
        let mut result = if is_or { ReturnCode::OP_UNSATISFIED } else { ReturnCode::OK };
        let mut empty = true;
        for condition in rule.elements() {
            empty = false;
            let passes = self.condition(condition, id, depth) == ReturnCode::OK;
            if passes == is_or {
                result = if is_or { ReturnCode::OK } else { ReturnCode::OP_UNSATISFIED };
                break;
            }
        }
        if empty {
            self.findings.warn(format!("Ignoring rule {id} because it contains no conditions"));
            if self.input.feature_set.ignores_invalid_input() {
                return ReturnCode::OK;
            }
        }
        result
    }

    /// Whether the rule's `boolean-op` is `or`. `None` if it is invalid and that fails the rule.
    fn is_or(&mut self, rule: NodeRef<'_>, id: &str) -> Option<bool> {
        let operator = rule.attr("boolean-op").unwrap_or("and");
        let is_or = operator.eq_ignore_ascii_case("or");
        if is_or || operator.eq_ignore_ascii_case("and") {
            return Some(is_or);
        }
        let defect = format!("'{operator}' is not a valid boolean-op");
        let workaround =
            format!("Rule {id} has invalid boolean-op value '{operator}', using default 'and'");
        (!self.findings.rejects(self.input, rule, &defect, workaround)).then_some(false)
    }

    /// Returns true, and reports an error, if the element has no ID and the feature set requires
    /// one. Older feature sets only warn about a missing ID, when they evaluate the element.
    fn rejects_missing_id(&mut self, element: NodeRef<'_>) -> bool {
        let is_rejected = self.input.feature_set.ignores_invalid_input()
            && element.xml_id().is_none_or(str::is_empty);
        if is_rejected {
            self.findings.error(format!("Treating {} without id as not passing", element.name()));
        }
        is_rejected
    }

    fn condition(&mut self, condition: NodeRef<'_>, rule: &str, depth: u32) -> ReturnCode {
        self.steps_left = self.steps_left.saturating_sub(1);
        if self.steps_left == 0 || depth > MAX_DEPTH {
            self.findings.error(format!(
                "Treating rule {rule} as not passing because {LIMIT_EXCEEDED_REASON}"
            ));
            return ReturnCode::UNPACK_ERROR;
        }
        match condition.name() {
            "rule" => self.rule(condition, depth + 1),
            _ if self.rejects_missing_id(condition) => ReturnCode::UNPACK_ERROR,
            "expression" => attribute::expression(condition, self.input, self.findings),
            "date_expression" => match date::expression(condition, self.input, self.findings) {
                ReturnCode::WITHIN_RANGE => ReturnCode::OK,
                other => other,
            },
            "rsc_expression" => agent::rsc_expression(condition, self.input, self.findings),
            "op_expression" => agent::op_expression(condition, self.input, self.findings),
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
