//! The check of `crm_rule`: whether a rule is in effect according to its date expression.

use ha_xml::{Document, NodeRef};
use pcmk_types::codes::ReturnCode;

use crate::{Findings, RuleInput, date_expression};

/// Why a rule cannot be checked by date. The messages are Pacemaker's.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DateCheckError {
    #[error("Rule not found")]
    NotFound,
    #[error("Found more than one rule with matching ID")]
    DuplicateId,
    #[error("Rule does not have a date expression")]
    NoDateExpression,
    #[error("Rule has more than one date expression")]
    SeveralDateExpressions,
    #[error("Rule must either not use date_spec, or use date_spec with years= but not moon=")]
    UnsupportedDateSpec,
    #[error("Error parsing rule")]
    Malformed,
}

impl DateCheckError {
    /// The return code that Pacemaker gives for this error.
    pub fn code(self) -> ReturnCode {
        match self {
            Self::NotFound => ReturnCode(errno::ENXIO),
            Self::DuplicateId => ReturnCode::DUPLICATE_ID,
            Self::NoDateExpression | Self::SeveralDateExpressions | Self::UnsupportedDateSpec => {
                ReturnCode(errno::EOPNOTSUPP)
            }
            Self::Malformed => ReturnCode::UNDETERMINED,
        }
    }
}

/// Evaluates the only date expression of the rule with this ID. The result is the code for before,
/// within or after its range, or `OK` for a `date_spec` that passes.
///
/// The rule may be anywhere in the CIB, but it is found only if the CIB has a `constraints`
/// section.
///
/// # Errors
/// If the rule is not unique, or does not have exactly one date expression of a supported kind.
pub fn check_date_rule(
    cib: &Document,
    id: &str,
    input: &RuleInput<'_>,
    findings: &mut Findings,
) -> Result<ReturnCode, DateCheckError> {
    let constraints = cib.root().child("configuration").and_then(|all| all.child("constraints"));
    let candidates = constraints.into_iter().flat_map(|_| cib.root().descendants());
    let rules: Vec<NodeRef<'_>> =
        candidates.filter(|node| node.is("rule") && node.xml_id() == Some(id)).collect();
    let rule = match rules[..] {
        [] => return Err(DateCheckError::NotFound),
        [rule] => rule,
        _ => return Err(DateCheckError::DuplicateId),
    };
    let dates: Vec<NodeRef<'_>> =
        rule.descendants().filter(|node| node.is("date_expression")).collect();
    let date = match dates[..] {
        [] => return Err(DateCheckError::NoDateExpression),
        [date] => date,
        _ => return Err(DateCheckError::SeveralDateExpressions),
    };
    if !is_supported(date) {
        return Err(DateCheckError::UnsupportedDateSpec);
    }
    match date_expression(date, input, findings) {
        ReturnCode::UNDETERMINED => Err(DateCheckError::Malformed),
        code => Ok(code),
    }
}

/// `crm_rule` supports a `date_spec` only if it has `years` and no `moon`.
fn is_supported(date: NodeRef<'_>) -> bool {
    let specs = || date.elements().filter(|child| child.is("date_spec"));
    match date.attr("operation") {
        Some("date_spec") => {
            specs().any(|spec| spec.attr("years").is_some())
                && specs().all(|spec| spec.attr("moon").is_none())
        }
        Some(_) => true,
        None => false,
    }
}

/// Linux errno values. A core crate cannot depend on libc.
mod errno {
    pub(super) const ENXIO: i32 = 6;
    pub(super) const EOPNOTSUPP: i32 = 95;
}
