//! Creates resources and clone instances from their definitions.

use std::sync::Arc;

use ha_xml::NodeRef;
use pcmk_types::FeatureSet;
use pcmk_types::boolean::{is_true, parse_boolean};
use pcmk_types::interval::interval_ms_or_zero;
use pcmk_types::number::{int_at_least, integer};
use pcmk_types::score::{HealthScores, parse_score_with};

use crate::attributes::{Attrs, set_attr};
use crate::cluster::Cluster;
use crate::definition::{self, ResourceDefinition, ResourceKind};
use crate::flags::RscFlags;
use crate::ids::RscIdx;
use crate::reasons::Cause;
use crate::report::WarnOnce;
use crate::resource::{CloneData, GroupData, Resource, VariantData};
use crate::role::{MultiplyActive, NoQuorumPolicy, can_be_unique};
use crate::sort::merge_sort;

const FUNCTION: &str = "unpack_resources";
/// The errors that are reported if fencing is enabled but no fence device is configured.
const NO_FENCE_DEVICE_ERRORS: [&str; 3] = [
    "Resource start-up disabled since no STONITH resources have been defined",
    "Either configure some or disable STONITH with the stonith-enabled option",
    "NOTE: Clusters with shared data need STONITH to ensure data integrity",
];

/// [SCHED-8] The limit of `clone-max`. A mistyped value could otherwise exhaust memory.
const MAX_INSTANCES: i32 = 1000;

/// A resource's configuration is invalid, so the resource is ignored.
pub(crate) struct InvalidResource;

/// The values of the meta-attribute `requires`.
#[derive(Clone, Copy)]
pub(super) enum Requirement {
    Nothing,
    Quorum,
    Fencing,
    Unfencing,
}

impl Requirement {
    fn parse(text: &str) -> Option<Self> {
        [Self::Nothing, Self::Quorum, Self::Fencing, Self::Unfencing]
            .into_iter()
            .find(|requirement| requirement.as_str().eq_ignore_ascii_case(text))
    }

    fn as_str(self) -> &'static str {
        match self {
            Self::Nothing => "nothing",
            Self::Quorum => "quorum",
            Self::Fencing => "fencing",
            Self::Unfencing => "unfencing",
        }
    }
}

impl Cluster {
    pub(super) fn unpack_resources(
        &mut self,
        section: Option<NodeRef<'_>>,
        connections: Vec<Arc<ResourceDefinition>>,
    ) {
        let document = Arc::clone(&self.document);
        let mut definitions = Vec::new();
        for xml in section.into_iter().flat_map(NodeRef::elements) {
            match xml.attr("id") {
                None | Some("") => {
                    let text = format!("Ignoring <{}> resource without ID", xml.name());
                    self.reports.config_error(FUNCTION, text);
                }
                Some(id) if xml.is("template") => {
                    self.templates.entry(id.into()).or_default();
                }
                Some(id) => match definition::read(&document, xml, &self.reports) {
                    Some(definition) => definitions.push(Arc::new(definition)),
                    None => self.ignore_resource(xml.name(), id),
                },
            }
        }
        definitions.extend(connections);
        for definition in definitions {
            match self.unpack_resource(&definition, None, None) {
                Ok(rsc) => self.top_level.push(rsc),
                Err(InvalidResource) => self.ignore_resource(&definition.element, &definition.id),
            }
        }
        self.link_containers();
        for rsc in self.top_level.clone() {
            self.link_remote_node(rsc);
        }
        let by_priority = |a: RscIdx, b: RscIdx| self[b].priority.cmp(&self[a].priority);
        self.top_level = merge_sort(&self.top_level, &mut |a, b| by_priority(a, b));
        if self.options.fencing_enabled && !self.options.has_fence_device {
            for text in NO_FENCE_DEVICE_ERRORS {
                self.reports.config_error(FUNCTION, text);
            }
        }
    }

    fn ignore_resource(&self, element: &str, id: &str) {
        let text = format!("Ignoring <{element}> resource '{id}' because configuration is invalid");
        self.reports.config_error(FUNCTION, text);
    }

    /// Creates a resource and its descendants. If that fails, the resources that were created so
    /// far are removed again.
    pub(crate) fn unpack_resource(
        &mut self,
        def: &Arc<ResourceDefinition>,
        instance: Option<&str>,
        parent: Option<RscIdx>,
    ) -> Result<RscIdx, InvalidResource> {
        let first = self.resources.len();
        let nodes = self.nodes.len();
        let result = self.try_unpack(def, instance, parent);
        if result.is_err() {
            self.resources.truncate(first);
            self.first_instances.retain(|_, rsc| rsc.index() < first);
            self.names.truncate(first);
            for node in &mut self.nodes[..nodes] {
                node.connection = node.connection.filter(|rsc| rsc.index() < first);
            }
        }
        result
    }

    fn try_unpack(
        &mut self,
        def: &Arc<ResourceDefinition>,
        instance: Option<&str>,
        parent: Option<RscIdx>,
    ) -> Result<RscIdx, InvalidResource> {
        let id = match instance {
            Some(number) => format!("{}:{number}", def.id),
            None => def.id.to_string(),
        };
        let rsc = RscIdx::new(self.resources.len());
        let first = *self.first_instances.entry(Arc::clone(&def.id)).or_insert(rsc);
        // An invalid configuration can use an ID twice.
        let is_same_definition =
            self.resources.get(first.index()).is_some_and(|of| Arc::ptr_eq(&of.def, def));
        let first_instance = if is_same_definition { first } else { rsc };
        let mut resource = Resource::new(&id, Arc::clone(def), first_instance, parent);
        resource.meta = self.resource_meta(def, instance, parent);
        self.names.add(&resource.id, rsc);
        self.resources.push(resource);
        if self.params_vary(rsc) && !self.feature_set.reads_parameters_on_demand() {
            // Evaluate the rules now, so that the time of their next change is recorded.
            self.params(rsc, None);
        }
        self.read_meta(rsc);
        match def.kind {
            ResourceKind::Primitive => self.unpack_primitive(rsc)?,
            ResourceKind::Group => self.unpack_group(rsc, instance)?,
            ResourceKind::Clone => self.unpack_clone(rsc)?,
            ResourceKind::Bundle => self.unpack_bundle(rsc)?,
        }
        self.set_cause(|_| Cause::new("default", "the default score"));
        if self.options.symmetric {
            self.allow_by_default(rsc);
            self.record_score_changes_recursive(rsc);
        } else if self[rsc].is_remote_connection && self[rsc].meta("container").is_some() {
            self.add_score_everywhere(rsc, 0);
        }
        let mut utilization = crate::attributes::Attrs::new();
        def.utilization.fill(&mut utilization, &self.rule_context());
        for (name, value) in &utilization {
            if integer(value).is_none() {
                let text = super::nodes::invalid_utilization_warning(value);
                self.reports.tolerated_warning("utilization_value", text);
            }
            let amount = integer(value).map_or(0, |_| int_at_least(Some(value), i32::MIN));
            self[rsc].utilization.entry(Arc::clone(name)).or_insert(amount);
        }
        if let Some(template) = &def.template {
            let users = self.templates.entry(Arc::clone(template)).or_default();
            if !users.contains(&def.id) {
                users.push(Arc::clone(&def.id));
            }
        }
        Ok(rsc)
    }

    /// Sets a resource's flags and policies from its meta-attributes.
    fn read_meta(&mut self, rsc: RscIdx) {
        self.validate_meta(rsc);
        let health_scores = self.options.health_scores;
        let in_clone = self[self.uber_parent(rsc)].kind() == ResourceKind::Clone;
        let in_maintenance = self.options.maintenance;
        let feature_set = self.feature_set;
        let resource = &mut self[rsc];
        let meta = |name: &str| crate::attributes::get_attr(&resource.meta, name);
        let score =
            |name: &str| meta(name).and_then(|s| parse_score_with(s, &health_scores)).unwrap_or(0);
        let is_set = |name: &str| is_true(meta(name));
        let mut flags = RscFlags::UNASSIGNED;
        let mut set_flag = |flag: RscFlags, set: bool| {
            if set {
                flags.insert(flag);
            } else {
                flags.remove(flag);
            }
        };
        let is_connection = resource.def.is_remote_connection();
        let remote = is_connection && meta("container").is_none();
        set_flag(RscFlags::CRITICAL, meta("critical").is_none_or(is_true));
        set_flag(RscFlags::NOTIFY, is_set("notify"));
        let migrates = meta("allow-migrate").map_or(remote, is_true);
        set_flag(RscFlags::MIGRATABLE, migrates);
        let managed = match meta("is-managed") {
            None => true,
            Some(value) if value.eq_ignore_ascii_case("default") => true,
            Some(value) => is_true(value),
        };
        let maintenance = is_set("maintenance") || in_maintenance;
        set_flag(RscFlags::MANAGED, managed && !maintenance);
        set_flag(RscFlags::MAINTENANCE, maintenance);
        let promotable = in_clone && (is_set("promotable") || &*resource.def.element == "master");
        set_flag(RscFlags::UNIQUE, !in_clone || is_unique(&resource.meta, feature_set));
        set_flag(RscFlags::PROMOTABLE, promotable);
        let is_device = resource.def.class().is_some_and(|c| c.eq_ignore_ascii_case("stonith"));
        set_flag(RscFlags::FENCE_DEVICE, is_device);
        let threshold = meta("migration-threshold")
            .and_then(|value| migration_threshold(value, &health_scores, feature_set));
        let (priority, stickiness) = (score("priority"), score("resource-stickiness"));
        let timeout = interval_ms_or_zero(meta("failure-timeout"));
        let multiply_active = multiply_active(meta("multiple-active"));
        let restarts = meta("restart-type").is_some_and(|w| w.eq_ignore_ascii_case("restart"));
        if promotable && !is_set("promotable") {
            set_attr(&mut resource.meta, "promotable", "true");
        }
        resource.flags = flags;
        resource.priority = priority;
        resource.stickiness = stickiness;
        resource.multiply_active = multiply_active;
        resource.restarts_with_optional = restarts && !feature_set.has_schema_4_0();
        resource.is_remote_connection = is_connection;
        resource.failure_timeout = match i64::from(timeout) {
            ms @ 1.. if feature_set.rounds_failure_timeout() => ((ms + 500) / 1000).max(1),
            ms => ms / 1000,
        };
        if let Some(threshold) = threshold {
            resource.migration_threshold = threshold;
        }
        self.options.has_fence_device |= is_device;
        self.read_requires(rsc);
        if remote {
            self.read_reconnect(rsc);
        }
        if let Some(role) = self.target_role(rsc) {
            self[rsc].next_role = role;
        }
    }

    fn read_reconnect(&mut self, rsc: RscIdx) {
        let params = self.params(rsc, None);
        if let Some(interval) = crate::attributes::get_attr(&params, "reconnect_interval") {
            let interval = interval_ms_or_zero(Some(interval));
            self[rsc].remote_reconnect_ms = interval;
            self[rsc].failure_timeout = i64::from(interval / 1000);
        }
    }

    fn read_requires(&mut self, rsc: RscIdx) {
        let resource = &self[rsc];
        let configured = resource.meta("requires");
        let requirement = configured.and_then(Requirement::parse).unwrap_or_else(|| {
            let default = self.default_requirement(resource);
            if let Some(invalid) = configured {
                let text = format!(
                    "Resetting 'requires' for {} to '{}' because '{invalid}' is not valid",
                    resource.id,
                    default.as_str()
                );
                self.reports.config_error("unpack_requires", text);
            }
            default
        });
        self.validate_requires(rsc, requirement);
        let is_device = resource.is(RscFlags::FENCE_DEVICE);
        let flags = match requirement {
            Requirement::Nothing => RscFlags::empty(),
            Requirement::Fencing => RscFlags::NEEDS_FENCING,
            Requirement::Unfencing if !is_device && self.options.fencing_enabled => {
                RscFlags::NEEDS_FENCING | RscFlags::NEEDS_UNFENCING
            }
            Requirement::Quorum | Requirement::Unfencing => RscFlags::NEEDS_QUORUM,
        };
        self[rsc].flags.insert(flags);
    }

    fn default_requirement(&self, resource: &Resource) -> Requirement {
        let is_connection =
            resource.kind() == ResourceKind::Primitive && resource.def.is_remote_connection();
        if resource.is(RscFlags::FENCE_DEVICE) || is_connection {
            Requirement::Quorum
        } else if self.options.unfencing_enabled {
            Requirement::Unfencing
        } else if self.options.fencing_enabled {
            Requirement::Fencing
        } else if self.options.no_quorum == NoQuorumPolicy::Ignore {
            Requirement::Nothing
        } else {
            Requirement::Quorum
        }
    }

    fn unpack_primitive(&mut self, rsc: RscIdx) -> Result<(), InvalidResource> {
        let parent = self.uber_parent(rsc);
        let class = self[rsc].def.class().unwrap_or_default().to_owned();
        if !can_be_unique(&class) && self.is_unique_instance(rsc, parent) {
            let nodes = i32::try_from(self.nodes.len()).unwrap_or(i32::MAX);
            if let VariantData::Clone(clone) = &mut self[parent].variant {
                clone.node_max = 1;
                clone.max = clone.max.min(nodes);
            }
            let text = format!(
                "Ignoring globally-unique for {} because {class} resources such as {} can be used \
                 only as anonymous clones",
                self[parent].id, self[rsc].id
            );
            self.reports.config_warning("pe__force_anon", text);
            self.make_anonymous(parent);
            self.make_anonymous(rsc);
        }
        let can_be_promoted = class.eq_ignore_ascii_case("ocf");
        if !can_be_promoted && self[parent].is(RscFlags::PROMOTABLE) {
            let text = format!(
                "Resource {} is of type {class} and therefore cannot be used as a promotable clone \
                 resource",
                self[rsc].id
            );
            self.reports.config_error("native_unpack", text);
            return Err(InvalidResource);
        }
        Ok(())
    }

    fn is_unique_instance(&self, rsc: RscIdx, parent: RscIdx) -> bool {
        self[rsc].is(RscFlags::UNIQUE) && self[parent].kind() == ResourceKind::Clone
    }

    fn make_anonymous(&mut self, rsc: RscIdx) {
        self[rsc].flags.remove(RscFlags::UNIQUE);
        set_attr(&mut self[rsc].meta, "globally-unique", "false");
        for child in self[rsc].children.clone() {
            self.make_anonymous(child);
        }
    }

    fn unpack_group(&mut self, rsc: RscIdx, instance: Option<&str>) -> Result<(), InvalidResource> {
        for (name, once) in
            [("ordered", WarnOnce::GroupOrder), ("collocated", WarnOnce::GroupColocation)]
        {
            if self[rsc].meta(name).and_then(parse_boolean) == Some(false) {
                self.reports.warn_once(once, "set_group_flag", || {
                    format!(
                        "Support for the '{name}' group meta-attribute is deprecated and will be \
                         removed in a future release (use a resource set instead)"
                    )
                });
            }
        }
        let on = |name: &str| self[rsc].meta(name).and_then(parse_boolean).unwrap_or(true);
        let group = GroupData { ordered: on("ordered"), colocated: on("collocated") };
        self[rsc].variant = VariantData::Group(group);
        let def = Arc::clone(&self[rsc].def);
        for member in &def.children {
            if let Ok(member) = self.unpack_resource(member, instance, Some(rsc)) {
                self[rsc].children.push(member);
            }
        }
        if self[rsc].children.is_empty() {
            let text = format!(
                "Group {} will be ignored because it does not have any members",
                self[rsc].id
            );
            self.reports.config_warning("group_unpack", text);
            if self.feature_set.ignores_invalid_input() {
                return Err(InvalidResource);
            }
        }
        Ok(())
    }

    fn unpack_clone(&mut self, rsc: RscIdx) -> Result<(), InvalidResource> {
        let nodes = i32::try_from(self.nodes.len().max(1)).unwrap_or(i32::MAX);
        let resource = &self[rsc];
        let number = |name: &str, old: &str, default: i32| {
            let value = resource.meta(name).or_else(|| resource.meta(old));
            value.map_or(default, |value| int_at_least(Some(value), 0))
        };
        let promotable = resource.is(RscFlags::PROMOTABLE);
        let unique = resource.is(RscFlags::UNIQUE);
        let mut clone = CloneData {
            max: number("clone-max", "", nodes),
            node_max: number("clone-node-max", "", 1),
            ordered: is_true(resource.meta("ordered")),
            ..CloneData::default()
        };
        if promotable {
            clone.promoted_max = number("promoted-max", "master-max", 1);
            clone.promoted_node_max = number("promoted-node-max", "master-node-max", 1);
        }
        if promotable {
            self.warn_of_legacy_limits(rsc);
        }
        if clone.max > MAX_INSTANCES {
            let text = format!(
                "Limiting clone-max of {} from {} to the maximum of {MAX_INSTANCES}",
                resource.id, clone.max
            );
            self.reports.tolerated_error("clone_unpack", text);
            clone.max = MAX_INSTANCES;
        }
        if !unique && clone.node_max > 1 {
            let text = format!(
                "Ignoring clone-node-max of {} for {} because anonymous clones support only one \
                 instance per node",
                clone.node_max, resource.id
            );
            self.reports.config_error("clone_unpack", text);
            clone.node_max = 1;
        }
        if resource.def.children.is_empty() {
            let text = format!("{} has nothing to clone", resource.id);
            self.reports.config_error("clone_unpack", text);
            return Err(InvalidResource);
        }
        let resource = &mut self[rsc];
        resource.variant = VariantData::Clone(clone);
        if resource.meta("resource-stickiness").is_none() {
            set_attr(&mut resource.meta, "resource-stickiness", "1");
        }
        set_attr(&mut resource.meta, "globally-unique", if unique { "true" } else { "false" });
        let mut count = 0;
        // Unpacking an instance can lower `clone-max`, if its class cannot be unique.
        while count == 0 || self[rsc].as_clone().is_some_and(|clone| count < clone.max) {
            self.add_instance(rsc)?;
            count += 1;
        }
        Ok(())
    }

    /// Adds an instance to a clone. An instance beyond `clone-max` is an orphan.
    pub(super) fn add_instance(&mut self, clone: RscIdx) -> Result<RscIdx, InvalidResource> {
        let Some(data) = self[clone].as_clone().copied() else { return Err(InvalidResource) };
        let def = self[clone].def.children.first().map(Arc::clone).ok_or(InvalidResource)?;
        let instance = self.unpack_resource(&def, Some(&data.total.to_string()), Some(clone))?;
        if let VariantData::Clone(data) = &mut self[clone].variant {
            data.total += 1;
        }
        self[clone].children.push(instance);
        if data.total >= data.max {
            self.set_all(instance, RscFlags::REMOVED);
        }
        set_attr(&mut self[instance].meta, "clone-max", &data.max.to_string());
        Ok(instance)
    }

    /// Links a remote connection to its node.
    pub(super) fn link_remote_node(&mut self, rsc: RscIdx) {
        if !self[rsc].is_remote_connection {
            return;
        }
        let Some(node) = self.node_named(&self[rsc].id) else { return };
        self[node].connection = Some(rsc);
        if self[rsc].container.is_none() {
            self.mark_unseen(node);
        } else {
            set_attr(&mut self[node].attrs, "#kind", "container");
        }
    }
}

fn is_unique(meta: &Attrs, feature_set: FeatureSet) -> bool {
    let meta = |name| crate::attributes::get_attr(meta, name);
    match meta("globally-unique") {
        Some(value) => is_true(value),
        None if !feature_set.has_pacemaker_3_defaults() => false,
        None => meta("clone-node-max").and_then(integer).is_some_and(|max| max > 1),
    }
}

/// Parses `migration-threshold`. `None` means that the default applies.
fn migration_threshold(
    value: &str,
    health_scores: &HealthScores,
    feature_set: FeatureSet,
) -> Option<i32> {
    match parse_score_with(value, health_scores) {
        _ if value.eq_ignore_ascii_case("default") => None,
        Some(threshold @ 0..) => Some(threshold),
        _ if feature_set.ignores_invalid_input() => None,
        Some(_) => Some(1),
        None => Some(0),
    }
}

fn multiply_active(value: Option<&str>) -> MultiplyActive {
    match value.map(str::to_ascii_lowercase).as_deref() {
        Some("stop_only") => MultiplyActive::Stop,
        Some("block") => MultiplyActive::Block,
        Some("stop_unexpected") => MultiplyActive::Unexpected,
        _ => MultiplyActive::Restart,
    }
}
