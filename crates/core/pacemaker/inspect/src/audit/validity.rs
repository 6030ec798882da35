//! Reports what `crm_verify` would: schema violations, and the scheduler's errors and warnings.

use std::collections::BTreeSet;

use ha_xml::{Document, NodeRef};
use sched_model::report::ReportKind;
use scheduler::Plan;

use crate::audit::{Report, section};

const STEP: &str = "Correct the CIB; `crm_verify -V` shows the details.";
/// Parts of the warnings that are left out. pcs and crmsh still write deprecated syntax, and
/// unclean nodes have a finding of their own.
const IGNORED: [&str; 3] = ["deprecated", "is unclean", "data integrity cannot be guaranteed"];

pub(crate) fn check_schema(cib: &Document, report: &mut Report) {
    let version = cib.root().attr("validate-with").and_then(schema::Version::from_name);
    let version = version.filter(|it| schema::VERSIONS.contains(it));
    if version.is_some_and(|version| schema::Validator::new(version).validate(cib).is_err()) {
        // A violation can quote a value, so the details are left to crm_verify.
        let message = "The CIB does not conform to its schema.".into();
        report.error("invalid-configuration", "cib", message, STEP);
    }
}

pub(crate) fn check(cib: &Document, plan: &Plan, report: &mut Report) {
    check_schema(cib, report);
    let elements = cib.root().child("configuration").into_iter().flat_map(NodeRef::descendants);
    let ids =
        elements.filter(|it| !it.is("nvpair")).filter_map(|it| it.attr("uname").or(it.xml_id()));
    let properties = section(cib, "crm_config").flat_map(NodeRef::elements);
    let names: BTreeSet<&str> = ids.chain(properties.filter_map(|it| it.attr("name"))).collect();
    // The lack of a fence device has a finding of its own.
    let lacks_device = plan.options.fencing_enabled && !plan.options.has_fence_device;
    for it in plan.reports.list() {
        let (subject, message) = (subject(&it.text, &names), format!("{}.", it.text));
        if it.kind == ReportKind::ConfigError && !it.tolerated {
            if !lacks_device || it.function != "unpack_resources" {
                report.error("invalid-configuration", subject, message, STEP);
            }
        } else if (it.tolerated || it.kind == ReportKind::ConfigWarning)
            && !IGNORED.iter().any(|part| it.text.contains(part))
        {
            report.warn("configuration-warning", subject, message, STEP);
        }
    }
}

/// The first configured name in a message of the scheduler. A quoted name takes precedence.
fn subject<'a>(text: &'a str, names: &BTreeSet<&str>) -> &'a str {
    let quoted = text.split('\'').skip(1).step_by(2);
    let mut words = quoted.chain(text.split([' ', ':', ',', '(', ')']));
    words.find(|word| names.contains(word)).unwrap_or("cib")
}
