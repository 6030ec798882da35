//! Resources as they are configured, and their instances.

use std::sync::Arc;

use ha_xml::NodeRef;
use pcmk_types::FeatureSet;
use pcmk_types::boolean::{is_true, parse_boolean};
use pcmk_types::interval::interval_ms_or_zero;
use pcmk_types::number::{int_at_least, integer};
use pcmk_types::score::{HealthScores, parse_score_with};

use crate::attributes::{Attrs, put};
use crate::cluster::Cluster;
use crate::definition::{self, Definition, Kind};
use crate::flags::RscFlags;
use crate::ids::RscIdx;
use crate::reasons::Cause;
use crate::report::Once;
use crate::resource::{CloneOf, Group, Resource, Variant};
use crate::role::{MultiplyActive, NoQuorum, can_be_unique};
use crate::sort::merge_sort;

const PLACE: &str = "unpack_resources";
/// What is said where nodes are to be fenced and nothing can fence them.
const NO_DEVICES: [&str; 3] = [
    "Resource start-up disabled since no STONITH resources have been defined",
    "Either configure some or disable STONITH with the stonith-enabled option",
    "NOTE: Clusters with shared data need STONITH to ensure data integrity",
];

/// Instances of one clone: more are a mistake that would cost all memory.
const MOST_INSTANCES: i32 = 1000;

/// A resource makes no sense and is left out.
pub(crate) struct Invalid;

impl Cluster {
    pub(super) fn unpack_resources(
        &mut self,
        section: Option<NodeRef<'_>>,
        connections: Vec<Arc<Definition>>,
    ) {
        let document = Arc::clone(&self.document);
        let mut definitions = Vec::new();
        for xml in section.into_iter().flat_map(NodeRef::elements) {
            match xml.attr("id") {
                None | Some("") => {
                    let text = format!("Ignoring <{}> resource without ID", xml.name());
                    self.reports.config_error(PLACE, text);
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
                Ok(rsc) => self.top.push(rsc),
                Err(Invalid) => self.ignore_resource(&definition.element, &definition.id),
            }
        }
        for rsc in self.top.clone() {
            self.find_container(rsc);
            self.link_remote_node(rsc);
        }
        let by_priority = |a: RscIdx, b: RscIdx| self[b].priority.cmp(&self[a].priority);
        self.top = merge_sort(&self.top, &mut |a, b| by_priority(a, b));
        if self.options.fencing && !self.options.have_fencing {
            for text in NO_DEVICES {
                self.reports.config_error(PLACE, text);
            }
        }
    }

    fn ignore_resource(&self, element: &str, id: &str) {
        let text = format!("Ignoring <{element}> resource '{id}' because configuration is invalid");
        self.reports.config_error(PLACE, text);
    }

    /// Makes a resource, and all that is in it, of its definition.
    pub(crate) fn unpack_resource(
        &mut self,
        def: &Arc<Definition>,
        instance: Option<&str>,
        parent: Option<RscIdx>,
    ) -> Result<RscIdx, Invalid> {
        let first = self.resources.len();
        let nodes = self.nodes.len();
        let made = self.try_unpack(def, instance, parent);
        if made.is_err() {
            self.resources.truncate(first);
            self.first_made.retain(|_, rsc| rsc.at() < first);
            self.names.truncate(first);
            for node in &mut self.nodes[..nodes] {
                node.connection = node.connection.filter(|rsc| rsc.at() < first);
            }
        }
        made
    }

    fn try_unpack(
        &mut self,
        def: &Arc<Definition>,
        instance: Option<&str>,
        parent: Option<RscIdx>,
    ) -> Result<RscIdx, Invalid> {
        let id = match instance {
            Some(number) => format!("{}:{number}", def.id),
            None => def.id.to_string(),
        };
        let rsc = RscIdx::new(self.resources.len());
        let first = *self.first_made.entry(Arc::clone(&def.id)).or_insert(rsc);
        // Invalid configurations may have an id twice.
        let is_kin = self.resources.get(first.at()).is_some_and(|of| Arc::ptr_eq(&of.def, def));
        let kin = if is_kin { first } else { rsc };
        let mut resource = Resource::new(&id, Arc::clone(def), kin, parent);
        resource.meta = self.resource_meta(def, instance, parent);
        self.names.add(&resource.id, rsc);
        self.resources.push(resource);
        if self.params_vary(rsc) && !self.feature_set.reads_parameters_on_demand() {
            // Read now, so that it is known when a rule's time comes.
            self.params(rsc, None);
        }
        self.read_meta(rsc);
        match def.kind {
            Kind::Primitive => self.unpack_primitive(rsc)?,
            Kind::Group => self.unpack_group(rsc, instance)?,
            Kind::Clone => self.unpack_clone(rsc)?,
            Kind::Bundle => self.unpack_bundle(rsc)?,
        }
        self.because(|_| Cause::new("default", "the default score"));
        if self.options.symmetric {
            self.allow_by_default(rsc);
            self.settle_tree(rsc);
        } else if self[rsc].is_remote_node && self[rsc].meta("container").is_some() {
            self.add_score_everywhere(rsc, 0);
        }
        let mut utilization = crate::attributes::Attrs::new();
        def.utilization.fill(&mut utilization, &self.facts());
        for (name, value) in &utilization {
            if integer(value).is_none() {
                let text = super::nodes::bad_utilization(value);
                self.reports.tolerated_warning("utilization_value", text);
            }
            let amount = integer(value).map_or(0, |_| int_at_least(Some(value), i32::MIN));
            self[rsc].utilization.entry(Arc::clone(name)).or_insert(amount);
        }
        // What a replica's container took over is no longer the primitive's.
        if let Some(template) = &def.template {
            let made_of = self.templates.entry(Arc::clone(template)).or_default();
            if !made_of.contains(&def.id) {
                made_of.push(Arc::clone(&def.id));
            }
        }
        Ok(rsc)
    }

    /// What meta-attributes mean.
    fn read_meta(&mut self, rsc: RscIdx) {
        self.complain_of_meta(rsc);
        let colours = self.options.colours;
        let in_clone = self[self.uber_parent(rsc)].kind() == Kind::Clone;
        let in_maintenance = self.options.maintenance;
        let feature_set = self.feature_set;
        let resource = &mut self[rsc];
        let meta = |name: &str| crate::attributes::value(&resource.meta, name);
        let score =
            |name: &str| meta(name).and_then(|s| parse_score_with(s, &colours)).unwrap_or(0);
        let yes = |name: &str| is_true(meta(name));
        let mut flags = RscFlags::UNASSIGNED;
        let mut choose = |flag: RscFlags, set: bool| {
            if set {
                flags.set(flag);
            } else {
                flags.clear(flag);
            }
        };
        let is_connection = resource.def.is_remote_connection();
        let remote = is_connection && meta("container").is_none();
        choose(RscFlags::CRITICAL, meta("critical").is_none_or(is_true));
        choose(RscFlags::NOTIFY, yes("notify"));
        let migrates = meta("allow-migrate").map_or(remote, is_true);
        choose(RscFlags::MIGRATABLE, migrates);
        let managed = match meta("is-managed") {
            None => true,
            Some(word) if word.eq_ignore_ascii_case("default") => true,
            Some(word) => is_true(word),
        };
        let maintenance = yes("maintenance") || in_maintenance;
        choose(RscFlags::MANAGED, managed && !maintenance);
        choose(RscFlags::MAINTENANCE, maintenance);
        let promotable = in_clone && (yes("promotable") || &*resource.def.element == "master");
        choose(RscFlags::UNIQUE, !in_clone || is_unique(&resource.meta, feature_set));
        choose(RscFlags::PROMOTABLE, promotable);
        let is_device = resource.def.class().is_some_and(|c| c.eq_ignore_ascii_case("stonith"));
        choose(RscFlags::FENCE_DEVICE, is_device);
        let threshold = meta("migration-threshold")
            .and_then(|word| migration_threshold(word, &colours, feature_set));
        let (priority, stickiness) = (score("priority"), score("resource-stickiness"));
        let timeout = interval_ms_or_zero(meta("failure-timeout"));
        let multiply_active = multiply_active(meta("multiple-active"));
        let restarts = meta("restart-type").is_some_and(|w| w.eq_ignore_ascii_case("restart"));
        if promotable && !yes("promotable") {
            put(&mut resource.meta, "promotable", "true");
        }
        resource.flags = flags;
        resource.priority = priority;
        resource.stickiness = stickiness;
        resource.multiply_active = multiply_active;
        resource.restarts_with_optional = restarts && !feature_set.has_schema_4_0();
        resource.is_remote_node = is_connection;
        resource.failure_timeout = match i64::from(timeout) {
            ms @ 1.. if feature_set.rounds_failure_timeout() => ((ms + 500) / 1000).max(1),
            ms => ms / 1000,
        };
        if let Some(threshold) = threshold {
            resource.migration_threshold = threshold;
        }
        self.options.have_fencing |= is_device;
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
        if let Some(interval) = crate::attributes::value(&params, "reconnect_interval") {
            let interval = interval_ms_or_zero(Some(interval));
            self[rsc].remote_reconnect_ms = interval;
            self[rsc].failure_timeout = i64::from(interval / 1000);
        }
    }

    fn read_requires(&mut self, rsc: RscIdx) {
        let resource = &self[rsc];
        let device = resource.is(RscFlags::FENCE_DEVICE);
        let connection = resource.kind() == Kind::Primitive && resource.def.is_remote_connection();
        let Cluster { options, .. } = &*self;
        let word = resource.meta("requires").map(str::to_ascii_lowercase);
        let by_default = || {
            if device || connection {
                "quorum"
            } else if options.unfencing {
                "unfencing"
            } else if options.fencing {
                "fencing"
            } else if options.no_quorum == NoQuorum::Ignore {
                "nothing"
            } else {
                "quorum"
            }
        };
        let word = match word.as_deref() {
            Some(word @ ("nothing" | "quorum" | "fencing" | "unfencing")) => word,
            _ => {
                let default = by_default();
                if let Some(word) = resource.meta("requires") {
                    let text = format!(
                        "Resetting 'requires' for {} to '{default}' because '{word}' is not valid",
                        resource.id
                    );
                    self.reports.config_error("unpack_requires", text);
                }
                default
            }
        };
        self.complain_of_requires(rsc, word);
        let flags = match word {
            "nothing" => RscFlags::NONE,
            "fencing" => RscFlags::NEEDS_FENCING,
            "unfencing" if !device && options.fencing => {
                RscFlags::NEEDS_FENCING | RscFlags::NEEDS_UNFENCING
            }
            _ => RscFlags::NEEDS_QUORUM,
        };
        self[rsc].flags.set(flags);
    }

    fn unpack_primitive(&mut self, rsc: RscIdx) -> Result<(), Invalid> {
        let parent = self.uber_parent(rsc);
        let class = self[rsc].def.class().unwrap_or_default().to_owned();
        if !can_be_unique(&class) && self.is_unique_instance(rsc, parent) {
            let nodes = i32::try_from(self.nodes.len()).unwrap_or(i32::MAX);
            if let Variant::Clone(clone) = &mut self[parent].variant {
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
            return Err(Invalid);
        }
        Ok(())
    }

    fn is_unique_instance(&self, rsc: RscIdx, parent: RscIdx) -> bool {
        self[rsc].is(RscFlags::UNIQUE) && self[parent].kind() == Kind::Clone
    }

    fn make_anonymous(&mut self, rsc: RscIdx) {
        self[rsc].flags.clear(RscFlags::UNIQUE);
        put(&mut self[rsc].meta, "globally-unique", "false");
        for child in self[rsc].children.clone() {
            self.make_anonymous(child);
        }
    }

    fn unpack_group(&mut self, rsc: RscIdx, instance: Option<&str>) -> Result<(), Invalid> {
        for (name, once) in [("ordered", Once::GroupOrder), ("collocated", Once::GroupColocation)] {
            if self[rsc].meta(name).and_then(parse_boolean) == Some(false) {
                self.reports.once(once, "set_group_flag", || {
                    format!(
                        "Support for the '{name}' group meta-attribute is deprecated and will be \
                         removed in a future release (use a resource set instead)"
                    )
                });
            }
        }
        let on = |name: &str| self[rsc].meta(name).and_then(parse_boolean).unwrap_or(true);
        let group = Group { ordered: on("ordered"), colocated: on("collocated") };
        self[rsc].variant = Variant::Group(group);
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
                return Err(Invalid);
            }
        }
        Ok(())
    }

    fn unpack_clone(&mut self, rsc: RscIdx) -> Result<(), Invalid> {
        let nodes = i32::try_from(self.nodes.len().max(1)).unwrap_or(i32::MAX);
        let resource = &self[rsc];
        let number = |name: &str, old: &str, default: i32| {
            let word = resource.meta(name).or_else(|| resource.meta(old));
            word.map_or(default, |word| int_at_least(Some(word), 0))
        };
        let promotable = resource.is(RscFlags::PROMOTABLE);
        let unique = resource.is(RscFlags::UNIQUE);
        let mut clone = CloneOf {
            max: number("clone-max", "", nodes),
            node_max: number("clone-node-max", "", 1),
            ordered: is_true(resource.meta("ordered")),
            ..CloneOf::default()
        };
        if promotable {
            clone.promoted_max = number("promoted-max", "master-max", 1);
            clone.promoted_node_max = number("promoted-node-max", "master-node-max", 1);
        }
        if promotable {
            self.complain_of_masters(rsc);
        }
        if clone.max > MOST_INSTANCES {
            let text = format!(
                "Limiting clone-max of {} from {} to the maximum of {MOST_INSTANCES}",
                resource.id, clone.max
            );
            self.reports.tolerated_error("clone_unpack", text);
            clone.max = MOST_INSTANCES;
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
            return Err(Invalid);
        }
        let resource = &mut self[rsc];
        resource.variant = Variant::Clone(clone);
        if resource.meta("resource-stickiness").is_none() {
            put(&mut resource.meta, "resource-stickiness", "1");
        }
        put(&mut resource.meta, "globally-unique", if unique { "true" } else { "false" });
        let mut made = 0;
        // Instances may lower the limit while they are made.
        while made == 0 || self[rsc].as_clone().is_some_and(|clone| made < clone.max) {
            self.add_instance(rsc)?;
            made += 1;
        }
        Ok(())
    }

    /// Makes one more instance of a clone.
    pub(super) fn add_instance(&mut self, clone: RscIdx) -> Result<RscIdx, Invalid> {
        let Some(data) = self[clone].as_clone().copied() else { return Err(Invalid) };
        let def = self[clone].def.children.first().map(Arc::clone).ok_or(Invalid)?;
        let instance = self.unpack_resource(&def, Some(&data.total.to_string()), Some(clone))?;
        if let Variant::Clone(data) = &mut self[clone].variant {
            data.total += 1;
        }
        self[clone].children.push(instance);
        if data.total >= data.max {
            self.set_all(instance, RscFlags::REMOVED);
        }
        put(&mut self[instance].meta, "clone-max", &data.max.to_string());
        Ok(instance)
    }

    /// Finds the container that a resource says it is in.
    fn find_container(&mut self, rsc: RscIdx) {
        if !self[rsc].children.is_empty() {
            for child in self[rsc].children.clone() {
                self.find_container(child);
            }
            return;
        }
        let Some(container) = self[rsc].meta("container") else { return };
        if container.eq_ignore_ascii_case(&self[rsc].id) {
            return;
        }
        let found = self.find(container);
        if found.is_none() {
            let text =
                format!("Resource {}: Unknown resource container ({container})", self[rsc].id);
            self.reports.config_error("setup_container", text);
        }
        if let Some(container) = found {
            self[rsc].container = Some(container);
            self[container].flags.set(RscFlags::HAS_FILLER);
            self[container].fillers.push(rsc);
        }
    }

    /// Brings a connection and its node together.
    pub(super) fn link_remote_node(&mut self, rsc: RscIdx) {
        if !self[rsc].is_remote_node {
            return;
        }
        let Some(node) = self.node_named(&self[rsc].id) else { return };
        self[node].connection = Some(rsc);
        if self[rsc].container.is_none() {
            self.expect_unseen(node);
        } else {
            put(&mut self[node].attrs, "#kind", "container");
        }
    }
}

fn is_unique(meta: &Attrs, feature_set: FeatureSet) -> bool {
    let meta = |name| crate::attributes::value(meta, name);
    match meta("globally-unique") {
        Some(word) => is_true(word),
        None if !feature_set.has_pacemaker_3_defaults() => false,
        None => meta("clone-node-max").and_then(integer).is_some_and(|max| max > 1),
    }
}

/// `None` means the default.
fn migration_threshold(word: &str, colours: &HealthScores, feature_set: FeatureSet) -> Option<i32> {
    match parse_score_with(word, colours) {
        _ if word.eq_ignore_ascii_case("default") => None,
        Some(threshold @ 0..) => Some(threshold),
        _ if feature_set.ignores_invalid_input() => None,
        Some(_) => Some(1),
        None => Some(0),
    }
}

fn multiply_active(word: Option<&str>) -> MultiplyActive {
    match word.map(str::to_ascii_lowercase).as_deref() {
        Some("stop_only") => MultiplyActive::Stop,
        Some("block") => MultiplyActive::Block,
        Some("stop_unexpected") => MultiplyActive::Unexpected,
        _ => MultiplyActive::Restart,
    }
}
