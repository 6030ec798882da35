//! Decides from the CIB whether Corosync may use fast failover, which excludes a lost node early.

use ha_xml::NodeRef;
use pcmk_types::boolean::is_true;
use pcmk_types::interval::stonith_watchdog_ms;
use sansio::mutant;

/// [FAST-4] Describes a setting with which a resource could be recovered without confirmed power or
/// storage fencing, if the CIB has one.
///
/// A node that was excluded early may not have noticed it yet, so only confirmed fencing makes
/// recovery safe. Rules and precedence are ignored, because a rule can begin to apply at any time.
pub(crate) fn unfenced_recovery(cib: NodeRef<'_>) -> Option<String> {
    let configuration = cib.child("configuration").filter(|_| !mutant::active("FAST-4/remove"))?;
    configuration.descendants().filter(|node| node.is_element()).find_map(|element| {
        if element.is("nvpair") {
            // Old schemas spell names with underscores. The value of an `id-ref` pair is not looked
            // up, and counts as unknown.
            let name = element.attr("name")?.replace('_', "-");
            let value = element.attr("value").filter(|_| element.attr("id-ref").is_none());
            let value_text = value.unwrap_or("(unknown)");
            return skips_fencing(&name, value).then(|| format!("{name}={value_text}"));
        }
        // Before schema 3.0, `requires` is also an attribute of an operation.
        if let Some(value) = element.attr("requires") {
            return skips_fencing("requires", Some(value)).then(|| format!("requires={value}"));
        }
        let agent = element.attr("class").and(element.attr("type"))?;
        matches!(agent, "fence_sbd" | "external/sbd" | "fence_watchdog")
            .then(|| format!("the agent {agent}"))
    })
}

/// Whether an option, meta-attribute or parameter allows recovery without confirmed fencing.
/// `value` is `None` if it is unknown.
fn skips_fencing(name: &str, value: Option<&str>) -> bool {
    match name {
        "stonith-enabled" | "fencing-enabled" | "startup-fencing" => !is_true(value),
        _ if mutant::active("FAST-4/weaken") => false,
        "have-watchdog" => value.is_none_or(is_true),
        // A negative value follows sbd's timeout, for which any positive number will do here.
        "stonith-watchdog-timeout" | "fencing-watchdog-timeout" => {
            value.is_none_or(|value| stonith_watchdog_ms(value, 1) > 0)
        }
        "requires" => value.is_none_or(|value| {
            ["nothing", "quorum"].iter().any(|weak| value.eq_ignore_ascii_case(weak))
        }),
        "plugin" => value == Some("external/sbd"),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn obstacle(element: &str) -> Option<String> {
        let text = format!("<cib><configuration><set>{element}</set></configuration></cib>");
        unfenced_recovery(ha_xml::Document::parse(text.as_bytes()).unwrap().root())
    }

    #[test]
    fn only_power_and_storage_fencing_permit_fast_failover() {
        for (name, safe, unsafe_value) in [
            ("stonith-enabled", "yes", "false"),
            ("fencing-enabled", "true", "0"),
            ("startup-fencing", "on", "off"),
            ("have-watchdog", "false", "true"),
            ("stonith-watchdog-timeout", "0", "10s"),
            ("fencing-watchdog-timeout", "0s", "-1"),
            ("requires", "unfencing", "Quorum"),
            ("requires", "fencing", "nothing"),
        ] {
            let with = |value| obstacle(&format!("<nvpair name='{name}' value='{value}'/>"));
            assert_eq!(
                (with(safe), with(unsafe_value)),
                (None, Some(format!("{name}={unsafe_value}")))
            );
        }
        assert_eq!(obstacle("<primitive class='stonith' type='fence_scsi'/>"), None);
        for element in [
            "<template class='stonith' type='fence_sbd'/>",
            "<nvpair name='requires' id-ref='elsewhere'/>",
            "<nvpair name='stonith_enabled' value='false'/>",
            "<op name='start' requires='nothing'/>",
        ] {
            assert!(obstacle(element).is_some(), "{element}");
        }
    }

    #[cfg(debug_assertions)]
    #[test]
    fn every_mutant_is_detected() {
        for name in ["FAST-4/remove", "FAST-4/weaken"] {
            mutant::set(Some(name));
            let result =
                std::panic::catch_unwind(only_power_and_storage_fencing_permit_fast_failover);
            mutant::set(None);
            assert!(result.is_err(), "{name} survives");
        }
    }
}
