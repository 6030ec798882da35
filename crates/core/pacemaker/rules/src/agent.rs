//! `rsc_expression` and `op_expression`, which match a resource's agent and an operation [RULE-10].

use ha_xml::NodeRef;
use pcmk_types::codes::ReturnCode;
use pcmk_types::interval::interval_ms;

use crate::{Findings, RuleInput};

/// Passes if the resource's agent matches every field that the expression specifies.
pub(crate) fn rsc_expression(
    element: NodeRef<'_>,
    input: &RuleInput<'_>,
    findings: &mut Findings,
) -> ReturnCode {
    if element.xml_id().is_none_or(str::is_empty) {
        findings.warn("rsc_expression has no id".to_string());
    }
    let fields = [("class", input.standard), ("provider", input.provider), ("type", input.agent)];
    let matches = |(name, actual): (&str, Option<&str>)| {
        element.attr(name).is_none_or(|expected| actual == Some(expected))
    };
    if fields.into_iter().all(matches) { ReturnCode::OK } else { ReturnCode::OP_UNSATISFIED }
}

/// Passes if the operation has the expression's name and, if one is specified, its interval.
pub(crate) fn op_expression(
    element: NodeRef<'_>,
    input: &RuleInput<'_>,
    findings: &mut Findings,
) -> ReturnCode {
    let id = match element.xml_id() {
        Some(id) if !id.is_empty() => id,
        _ => {
            findings.warn("op_expression element has no id".to_string());
            "without ID"
        }
    };
    let Some(name) = element.attr("name") else {
        findings.warn(format!("Treating op_expression {id} as not passing because it has no name"));
        return ReturnCode::UNPACK_ERROR;
    };
    let expected = match element.attr("interval") {
        None => None,
        Some(text) => match interval_ms(text) {
            Some(interval) => Some(interval),
            None => {
                findings.warn(format!(
                    "Treating op_expression {id} as not passing because '{text}' is not a valid \
                     interval"
                ));
                return ReturnCode::UNPACK_ERROR;
            }
        },
    };
    let matches = input.operation == Some(name)
        && expected.is_none_or(|interval| interval == input.interval_ms);
    if matches { ReturnCode::OK } else { ReturnCode::OP_UNSATISFIED }
}
