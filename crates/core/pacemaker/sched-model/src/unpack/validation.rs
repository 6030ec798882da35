//! Reports invalid and deprecated settings of resources and operations.

use ha_xml::NodeRef;
use pcmk_types::boolean::parse_boolean;
use pcmk_types::number::integer;
use pcmk_types::score::parse_score_with;

use super::resources::Requirement;
use crate::cluster::Cluster;
use crate::digest::is_parameter_name;
use crate::flags::RscFlags;
use crate::ids::RscIdx;
use crate::report::{WarnOnce, explicit_default_warning};

const FUNCTION: &str = "pe__unpack_resource";

impl Cluster {
    /// Warns about node attribute expressions in `op` and `op_defaults`, which are deprecated.
    pub(super) fn warn_of_operation_rules(&self) {
        let configuration = self.document.root().child("configuration");
        let all = configuration.into_iter().flat_map(NodeRef::descendants);
        let operations = all.filter(|element| element.is("op") || element.is("op_defaults"));
        if operations.flat_map(NodeRef::descendants).any(|element| element.is("expression")) {
            self.reports.warn_once(WarnOnce::OperationRules, "check_for_deprecated_rules", || {
                "Support for rules with node attribute expressions in op or op_defaults is \
                 deprecated and will be dropped in a future release"
                    .into()
            });
        }
    }

    /// Reports a resource's invalid and deprecated meta-attributes.
    pub(super) fn validate_meta(&self, rsc: RscIdx) {
        let resource = &self[rsc];
        let reports = &self.reports;
        let class = resource.def.class();
        if class == Some("upstart") {
            reports.warn_once(WarnOnce::Upstart, FUNCTION, || {
                deprecated_class_warning("Upstart", &resource.id)
            });
        } else if class == Some("nagios") {
            reports.warn_once(WarnOnce::Nagios, FUNCTION, || {
                deprecated_class_warning("Nagios", &resource.id)
            });
        }
        if &*resource.def.element == "master" {
            reports.warn_once(WarnOnce::MasterElement, FUNCTION, || {
                format!(
                    "Support for <master> (such as in {}) is deprecated and will be removed in a \
                     future release. Use <clone> with a promotable meta-attribute instead.",
                    resource.id
                )
            });
        }
        self.report_invalid_values(rsc);
        self.validate_score(rsc, "priority");
        self.warn_if_explicit_default(rsc, "is-managed");
        if resource.meta("restart-type").is_some_and(|value| value.eq_ignore_ascii_case("restart"))
        {
            reports.warn_once(WarnOnce::RestartType, FUNCTION, || {
                "Support for restart-type is deprecated and will be removed in a future release"
                    .into()
            });
        }
        if let Some(value) = resource.meta("multiple-active") {
            let valid = ["stop_only", "block", "stop_unexpected", "stop_start"];
            if !valid.iter().any(|valid| valid.eq_ignore_ascii_case(value)) {
                let text = format!(
                    "{value} is not a valid value for multiple-active, using default of \
                     \"stop_start\""
                );
                reports.config_warning(FUNCTION, text);
            }
        }
        if !self.warn_if_explicit_default(rsc, "resource-stickiness") {
            self.validate_score(rsc, "resource-stickiness");
        }
        if !self.warn_if_explicit_default(rsc, "migration-threshold")
            && let Some(value) = resource.meta("migration-threshold")
            && parse_score_with(value, &self.options.health_scores).is_some_and(|score| score < 0)
        {
            reports.warn_once(WarnOnce::NegativeThreshold, FUNCTION, || {
                let used = if self.feature_set.ignores_invalid_input() { "INFINITY" } else { "1" };
                format!("migration-threshold must be non-negative, using {used} instead")
            });
        }
    }

    /// Reports the invalid values that upstream silently reads as false or as zero, and the
    /// parameters that have an unusable name.
    fn report_invalid_values(&self, rsc: RscIdx) {
        let resource = &self[rsc];
        let id = &resource.def.id;
        // The instances of a clone share one definition.
        if self.first_instances.get(id) != Some(&rsc) {
            return;
        }
        let check = |owner: &str, name: &str, value: &str| {
            if let Some(expected) = self.expected_instead(name, value) {
                let text =
                    format!("Invalid value '{value}' for {name} of {owner}: expected {expected}");
                self.reports.invalid_value(FUNCTION, text);
            }
        };
        for (name, value) in &resource.meta {
            if resource.parent.is_none_or(|parent| self[parent].meta(name) != Some(&**value)) {
                check(id, name, value);
            }
        }
        for op in &resource.def.ops {
            for name in ["interval", "timeout", "start-delay", "enabled"] {
                if let Some(value) = op.attr(name) {
                    check(op.attr("id").unwrap_or(id), name, value);
                }
            }
        }
        let of_operations = resource.def.ops.iter().flat_map(|op| op.params.names());
        let names = resource.def.params.names().chain(of_operations);
        for name in names.filter(|name| !is_parameter_name(name)) {
            let text = format!(
                "Ignoring parameter '{name}' of {id} because its name cannot be passed to an \
                 agent (use letters, digits, '_' and '-')"
            );
            self.reports.invalid_value(FUNCTION, text);
        }
    }

    /// Describes the values that a meta-attribute accepts, or returns `None` if this one is valid.
    fn expected_instead(&self, name: &str, value: &str) -> Option<&'static str> {
        let (is_valid, expected) = match name {
            // This value has its own deprecation warning.
            "is-managed" | "migration-threshold" if value.eq_ignore_ascii_case("default") => {
                return None;
            }
            "is-managed"
            | "maintenance"
            | "critical"
            | "allow-migrate"
            | "notify"
            | "globally-unique"
            | "promotable"
            | "interleave"
            | "ordered"
            | "allow-unhealthy-nodes"
            | "enabled" => (parse_boolean(value).is_some(), "true or false"),
            "clone-max" | "clone-node-max" | "clone-min" | "promoted-max" | "promoted-node-max"
            | "master-max" | "master-node-max" | "remote-port" => {
                (integer(value).is_some(), "an integer")
            }
            "migration-threshold" => (
                parse_score_with(value, &self.options.health_scores).is_some(),
                "an integer or INFINITY",
            ),
            "failure-timeout"
            | "remote-connect-timeout"
            | "interval"
            | "timeout"
            | "start-delay" => (pcmk_types::interval::interval_ms(value).is_some(), "a duration"),
            _ => return None,
        };
        (!is_valid).then_some(expected)
    }

    fn validate_score(&self, rsc: RscIdx, name: &str) {
        let resource = &self[rsc];
        let Some(value) = resource.meta(name) else { return };
        if parse_score_with(value, &self.options.health_scores).is_none() {
            let text = format!(
                "Using default (0) for resource {} {name} because '{value}' is not a valid value: \
                 Invalid argument",
                resource.id
            );
            self.reports.tolerated_warning(FUNCTION, text);
        }
    }

    /// Warns if a meta-attribute has the deprecated value `default`, and returns whether it has.
    fn warn_if_explicit_default(&self, rsc: RscIdx, name: &str) -> bool {
        let is_default =
            self[rsc].meta(name).is_some_and(|value| value.eq_ignore_ascii_case("default"));
        if is_default {
            self.reports.tolerated_warning(FUNCTION, explicit_default_warning(name));
        }
        is_default
    }

    /// Warns if `requires` conflicts with the fencing configuration.
    pub(super) fn validate_requires(&self, rsc: RscIdx, requirement: Requirement) {
        let resource = &self[rsc];
        let id = &resource.id;
        let device = resource.is(RscFlags::FENCE_DEVICE);
        let text = match requirement {
            Requirement::Fencing if !self.options.fencing_enabled => {
                format!("{id} requires fencing but fencing is disabled")
            }
            Requirement::Unfencing if device => format!(
                "Resetting \"requires\" for {id} to \"quorum\" because fencing devices cannot \
                 require unfencing"
            ),
            Requirement::Unfencing if !self.options.fencing_enabled => {
                format!("Resetting \"requires\" for {id} to \"quorum\" because fencing is disabled")
            }
            _ => return,
        };
        self.reports.config_warning("unpack_requires", text);
    }

    /// Warns about the legacy names `master-max` and `master-node-max`.
    pub(super) fn warn_of_legacy_limits(&self, rsc: RscIdx) {
        let resource = &self[rsc];
        let names = [
            ("promoted-max", "master-max", WarnOnce::MasterMax),
            ("promoted-node-max", "master-node-max", WarnOnce::MasterNodeMax),
        ];
        for (current, legacy, once) in names {
            if resource.meta(current).is_none() && resource.meta(legacy).is_some() {
                self.reports.warn_once(once, "unpack_meta_int", || {
                    format!(
                        "Support for the {legacy} meta-attribute (such as in {}) is deprecated and \
                         will be removed in a future release. Use the {current} meta-attribute \
                         instead.",
                        resource.id
                    )
                });
            }
        }
    }
}

fn deprecated_class_warning(class: &str, id: &str) -> String {
    format!(
        "Support for {class} resources (such as {id}) is deprecated and will be removed in a \
         future release"
    )
}
