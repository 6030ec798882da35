//! What is said of resources' meta-attributes.

use ha_xml::NodeRef;
use pcmk_types::boolean::parse_boolean;
use pcmk_types::number::integer;
use pcmk_types::score::parse_score_with;

use crate::cluster::Cluster;
use crate::digest::is_parameter_name;
use crate::flags::RscFlags;
use crate::ids::RscIdx;
use crate::report::Once;

const PLACE: &str = "pe__unpack_resource";

impl Cluster {
    /// Operations whose attributes hang on those of nodes.
    pub(super) fn complain_of_operation_rules(&self) {
        let configuration = self.document.root().child("configuration");
        let all = configuration.into_iter().flat_map(NodeRef::descendants);
        let operations = all.filter(|element| element.is("op") || element.is("op_defaults"));
        if operations.flat_map(NodeRef::descendants).any(|element| element.is("expression")) {
            self.reports.once(Once::OperationRules, "check_for_deprecated_rules", || {
                "Support for rules with node attribute expressions in op or op_defaults is \
                 deprecated and will be dropped in a future release"
                    .into()
            });
        }
    }

    /// What a resource's meta-attributes are complained of for.
    pub(super) fn complain_of_meta(&self, rsc: RscIdx) {
        let resource = &self[rsc];
        let reports = &self.reports;
        let class = resource.def.class();
        if class == Some("upstart") {
            reports.once(Once::Upstart, PLACE, || deprecated_class("Upstart", &resource.id));
        } else if class == Some("nagios") {
            reports.once(Once::Nagios, PLACE, || deprecated_class("Nagios", &resource.id));
        }
        if &*resource.def.element == "master" {
            reports.once(Once::MasterElement, PLACE, || {
                format!(
                    "Support for <master> (such as in {}) is deprecated and will be removed in a \
                     future release. Use <clone> with a promotable meta-attribute instead.",
                    resource.id
                )
            });
        }
        self.complain_of_invalid_values(rsc);
        self.complain_of_score(rsc, "priority");
        self.complain_of_default(rsc, "is-managed");
        if resource.meta("restart-type").is_some_and(|word| word.eq_ignore_ascii_case("restart")) {
            reports.once(Once::RestartType, PLACE, || {
                "Support for restart-type is deprecated and will be removed in a future release"
                    .into()
            });
        }
        if let Some(word) = resource.meta("multiple-active") {
            let known = ["stop_only", "block", "stop_unexpected", "stop_start"];
            if !known.iter().any(|known| known.eq_ignore_ascii_case(word)) {
                let text = format!(
                    "{word} is not a valid value for multiple-active, using default of \
                     \"stop_start\""
                );
                reports.config_warning(PLACE, text);
            }
        }
        if !self.complain_of_default(rsc, "resource-stickiness") {
            self.complain_of_score(rsc, "resource-stickiness");
        }
        if !self.complain_of_default(rsc, "migration-threshold")
            && let Some(word) = resource.meta("migration-threshold")
            && parse_score_with(word, &self.options.colours).is_some_and(|score| score < 0)
        {
            reports.once(Once::NegativeThreshold, PLACE, || {
                let used = if self.feature_set.ignores_invalid_input() { "INFINITY" } else { "1" };
                format!("migration-threshold must be non-negative, using {used} instead")
            });
        }
    }

    /// Names the invalid values that upstream silently reads as false or as zero, and the
    /// parameters that have an unusable name.
    fn complain_of_invalid_values(&self, rsc: RscIdx) {
        let resource = &self[rsc];
        let id = &resource.def.id;
        // The instances of a clone share one definition.
        if self.first_made.get(id) != Some(&rsc) {
            return;
        }
        let check = |owner: &str, name: &str, word: &str| {
            if let Some(expected) = self.expected_instead(name, word) {
                let text =
                    format!("Invalid value '{word}' for {name} of {owner}: expected {expected}");
                self.reports.invalid_value(PLACE, text);
            }
        };
        for (name, word) in &resource.meta {
            if resource.parent.is_none_or(|parent| self[parent].meta(name) != Some(&**word)) {
                check(id, name, word);
            }
        }
        for op in &resource.def.ops {
            for name in ["interval", "timeout", "start-delay", "enabled"] {
                if let Some(word) = op.attr(name) {
                    check(op.attr("id").unwrap_or(id), name, word);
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
            self.reports.invalid_value(PLACE, text);
        }
    }

    /// What a meta-attribute's value should be, if it is invalid.
    fn expected_instead(&self, name: &str, word: &str) -> Option<&'static str> {
        let (is_valid, expected) = match name {
            // This value has its own deprecation warning.
            "is-managed" | "migration-threshold" if word.eq_ignore_ascii_case("default") => {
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
            | "enabled" => (parse_boolean(word).is_some(), "true or false"),
            "clone-max" | "clone-node-max" | "clone-min" | "promoted-max" | "promoted-node-max"
            | "master-max" | "master-node-max" | "remote-port" => {
                (integer(word).is_some(), "an integer")
            }
            "migration-threshold" => {
                (parse_score_with(word, &self.options.colours).is_some(), "an integer or INFINITY")
            }
            "failure-timeout"
            | "remote-connect-timeout"
            | "interval"
            | "timeout"
            | "start-delay" => (pcmk_types::interval::interval_ms(word).is_some(), "a duration"),
            _ => return None,
        };
        (!is_valid).then_some(expected)
    }

    fn complain_of_score(&self, rsc: RscIdx, name: &str) {
        let resource = &self[rsc];
        let Some(word) = resource.meta(name) else { return };
        if parse_score_with(word, &self.options.colours).is_none() {
            let text = format!(
                "Using default (0) for resource {} {name} because '{word}' is not a valid value: \
                 Invalid argument",
                resource.id
            );
            self.reports.tolerated_warning(PLACE, text);
        }
    }

    /// Whether a meta-attribute is set to `default`, which is told.
    fn complain_of_default(&self, rsc: RscIdx, name: &str) -> bool {
        let is_default =
            self[rsc].meta(name).is_some_and(|word| word.eq_ignore_ascii_case("default"));
        if is_default {
            self.reports.tolerated_warning(PLACE, deprecated_default(name));
        }
        is_default
    }

    /// What follows from what a resource requires.
    pub(super) fn complain_of_requires(&self, rsc: RscIdx, word: &str) {
        let resource = &self[rsc];
        let id = &resource.id;
        let device = resource.is(RscFlags::FENCE_DEVICE);
        let text = match word {
            "fencing" if !self.options.fencing => {
                format!("{id} requires fencing but fencing is disabled")
            }
            "unfencing" if device => format!(
                "Resetting \"requires\" for {id} to \"quorum\" because fencing devices cannot \
                 require unfencing"
            ),
            "unfencing" if !self.options.fencing => {
                format!("Resetting \"requires\" for {id} to \"quorum\" because fencing is disabled")
            }
            _ => return,
        };
        self.reports.config_warning("unpack_requires", text);
    }

    /// Old names of a promotable clone's limits.
    pub(super) fn complain_of_masters(&self, rsc: RscIdx) {
        let resource = &self[rsc];
        let names = [
            ("promoted-max", "master-max", Once::MasterMax),
            ("promoted-node-max", "master-node-max", Once::MasterNodeMax),
        ];
        for (now, former, once) in names {
            if resource.meta(now).is_none() && resource.meta(former).is_some() {
                self.reports.once(once, "unpack_meta_int", || {
                    format!(
                        "Support for the {former} meta-attribute (such as in {}) is deprecated and \
                         will be removed in a future release. Use the {now} meta-attribute \
                         instead.",
                        resource.id
                    )
                });
            }
        }
    }
}

/// What is said of a value that means that there is none.
pub(crate) fn deprecated_default(name: &str) -> String {
    format!(
        "Support for setting {name} to the explicit value 'default' is deprecated and will be \
         removed in a future release (just leave it unset)"
    )
}

fn deprecated_class(class: &str, id: &str) -> String {
    format!(
        "Support for {class} resources (such as {id}) is deprecated and will be removed in a \
         future release"
    )
}
