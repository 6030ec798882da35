//! `rsc_expression` and `op_expression`: which resources, which operations.

use ha_xml::NodeRef;
use pcmk_types::codes::ReturnCode;
use pcmk_types::interval::interval_ms;

use crate::{Facts, Findings};

/// Whether the resource's agent has each part that the expression names.
pub(crate) fn rsc_expression(
    element: NodeRef<'_>,
    facts: &Facts<'_>,
    findings: &mut Findings,
) -> ReturnCode {
    if element.xml_id().is_none_or(str::is_empty) {
        findings.warn("rsc_expression has no id".to_string());
    }
    let parts = [("class", facts.standard), ("provider", facts.provider), ("type", facts.agent)];
    let fits = |(name, actual): (&str, Option<&str>)| {
        element.attr(name).is_none_or(|wanted| actual == Some(wanted))
    };
    if parts.into_iter().all(fits) { ReturnCode::OK } else { ReturnCode::OP_UNSATISFIED }
}

/// Whether the operation has the name, and the interval where one is given.
pub(crate) fn op_expression(
    element: NodeRef<'_>,
    facts: &Facts<'_>,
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
    let wanted = match element.attr("interval") {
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
    let fits = facts.operation == Some(name)
        && wanted.is_none_or(|interval| interval == facts.interval_ms);
    if fits { ReturnCode::OK } else { ReturnCode::OP_UNSATISFIED }
}
