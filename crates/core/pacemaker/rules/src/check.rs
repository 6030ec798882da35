//! Whether a rule of a constraint is in effect by its date, as `crm_rule`
//! answers it.

use ha_xml::{Document, NodeRef};
use pcmk_types::codes::ReturnCode;

use crate::{Facts, Findings, date_expression};

/// Why a rule cannot be judged by date.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Refused {
    /// The kind of failure.
    pub code: ReturnCode,
    /// In the reference's words.
    pub why: &'static str,
}

/// Judges the only date expression of the rule with this id, wherever it stands
/// in a configuration that has constraints: a code for before, within or after its range, or `OK` for a
/// `date_spec` that holds.
///
/// # Errors
/// No rule or several have the id; it has no date expression or several, or one
/// of a kind that is not judged (a `date_spec` without years or with the moon).
pub fn in_effect(
    cib: &Document,
    id: &str,
    facts: &Facts<'_>,
    findings: &mut Findings,
) -> Result<ReturnCode, Refused> {
    let refuse = |code, why| Err(Refused { code, why });
    let constraints = cib.root().child("configuration").and_then(|all| all.child("constraints"));
    let within = constraints.into_iter().flat_map(|_| cib.root().descendants());
    let rules: Vec<NodeRef<'_>> =
        within.filter(|node| node.is("rule") && node.xml_id() == Some(id)).collect();
    let rule = match rules[..] {
        [] => return refuse(ReturnCode(libc_codes::ENXIO), "Rule not found"),
        [rule] => rule,
        _ => {
            return refuse(ReturnCode::DUPLICATE_ID, "Found more than one rule with matching ID");
        }
    };
    let unsupported = ReturnCode(libc_codes::EOPNOTSUPP);
    let dates: Vec<NodeRef<'_>> =
        rule.descendants().filter(|node| node.is("date_expression")).collect();
    let date = match dates[..] {
        [] => return refuse(unsupported, "Rule does not have a date expression"),
        [date] => date,
        _ => return refuse(unsupported, "Rule has more than one date expression"),
    };
    if !is_judged(date) {
        return refuse(
            unsupported,
            "Rule must either not use date_spec, or use date_spec with years= but not moon=",
        );
    }
    match date_expression(date, facts, findings) {
        ReturnCode::UNDETERMINED => refuse(ReturnCode::UNDETERMINED, "Error parsing rule"),
        code => Ok(code),
    }
}

fn is_judged(date: NodeRef<'_>) -> bool {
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

/// Numbers of the system's errors, which a core has from nowhere else.
mod libc_codes {
    pub(super) const ENXIO: i32 = 6;
    pub(super) const EOPNOTSUPP: i32 = 95;
}
