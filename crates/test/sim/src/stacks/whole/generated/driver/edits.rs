//! The administrator's changes of the configuration and of the node list.

use std::rc::Rc;

use cib::Operation;
use ha_xml::Form;
use pcmk_proto::cib::session::Call;
use pcmk_proto::{attrd, fencer};
use pcmk_types::score::INFINITY;
use sansio::observe::Node;

use super::{Driver, Timer};
use crate::stacks::whole::generated::case::{Edit, Which};
use crate::stacks::whole::generated::check::Status;
use crate::stacks::whole::generated::config::{
    Config, Constraint, Fencing, Location, NodeConfig, NodeKind, Options, Primitive, Resource,
    Role, SECOND,
};
use crate::stacks::whole::generated::forecasts::Disturbance;
use crate::stacks::whole::generated::xml;
use crate::stacks::whole::tools::{hello, request};

/// The time that the administrator needs between two commands.
const NEXT_COMMAND_NS: u64 = 2 * SECOND;

fn set(options: &mut Options, name: &'static str, value: Option<&str>) {
    match value {
        Some(value) => options.insert(name, value.to_owned()),
        None => options.remove(name),
    };
}

fn new_node(node: Node, name: String) -> NodeConfig {
    NodeConfig { name, is_new: true, ..NodeConfig::new(node, NodeKind::Cluster) }
}

impl Driver {
    pub(super) fn edit(&mut self, edit: &Edit) -> Option<()> {
        let mut config = self.read_config()?;
        match edit {
            Edit::Property(name, value) => {
                set(&mut config.properties, name, *value);
                self.truth.episode.affects_all = true;
            }
            Edit::Meta(which, name, value) => {
                set(&mut self.edited(&mut config, which)?.meta, name, *value);
            }
            Edit::NodeAttribute(target, name, value) => {
                let node = self.node(target)?;
                set(&mut config.nodes.get_mut(&node)?.attributes, name, *value);
                self.truth.change_node(node);
            }
            Edit::Locate(which, target, role, score) => {
                let node = self.node(target).filter(|node| config.nodes.contains_key(node))?;
                let id = self.primitive(which)?;
                let resource = config.member(&id).map(|it| it.resource);
                let is_promotable = resource.is_some_and(Resource::is_promotable);
                let (role, episode) =
                    (if is_promotable { *role } else { Role::Started }, &mut self.truth.episode);
                match role {
                    Role::Promoted => episode.switched.insert(id),
                    _ => episode.affected.insert(id),
                };
                let resource = resource?;
                let location = Location { role, ..Location::new(&resource.id, node, *score) };
                config.constraints.push(Constraint::Location(location));
            }
            Edit::ClearBans => {
                config
                    .constraints
                    .retain(|it| !matches!(it, Constraint::Location(it) if it.score == -INFINITY));
                self.truth.episode.affects_all = true;
            }
            Edit::Create(resource) => {
                let mut known = self.truth.versions.iter().flat_map(|config| &config.resources);
                let stem = |it: &Resource| it.id.trim_end_matches("-clone").to_owned();
                known.all(|it| stem(it) != stem(resource)).then_some(())?;
                self.truth.episode.affected.extend(resource.members.iter().map(|it| it.id.clone()));
                config.resources.push(resource.clone());
            }
            Edit::Delete(which) => {
                let id = self.edited(&mut config, which)?.id.clone();
                config.remove_resource(&id);
            }
            Edit::ChangeService(which) => self.edited_primitive(&mut config, which)?.service += "+",
            Edit::ChangeReloadable(which) => self.edited_primitive(&mut config, which)?.tuning += 1,
            Edit::ChangeInterval(which) => {
                let ops = &mut self.edited_primitive(&mut config, which)?.ops;
                ops.iter_mut().filter(|op| op.interval_s > 0).for_each(|op| op.interval_s += 3);
            }
        }
        // One resource that requires unfencing changes the default of all the others.
        let unfences = |config: &Config| {
            config.fencing == Fencing::Unfencing
                || config.members().any(|it| it.has_meta("requires", "unfencing"))
        };
        if unfences(&config) && !unfences(self.truth.config()) {
            let changed = config.members().filter(|it| it.meta("requires").is_none());
            self.truth.episode.affected.extend(changed.map(|it| it.id().to_owned()));
        }
        self.write_config(config)
    }

    fn affect<'a>(&mut self, config: &'a mut Config, which: &Which) -> Option<&'a mut Resource> {
        let id = self.primitive(which)?;
        let found = config.resources.iter_mut().find(|it| it.members.iter().any(|it| it.id == id));
        self.truth.episode.affected.insert(id);
        found
    }

    /// Containers keep their definitions, because the world's guests are fixed.
    fn edited<'a>(&mut self, config: &'a mut Config, which: &Which) -> Option<&'a mut Resource> {
        self.affect(config, which).filter(|it| !it.is_container())
    }

    fn edited_primitive<'a>(
        &mut self,
        config: &'a mut Config,
        which: &Which,
    ) -> Option<&'a mut Primitive> {
        let id = self.primitive(which)?;
        self.edited(config, which)?.members.iter_mut().find(|it| it.id == id)
    }

    fn read_config(&self) -> Option<Config> {
        self.console().map(|_| Config::clone(self.truth.config()))
    }

    fn write_config(&mut self, config: Config) -> Option<()> {
        let console = self.console()?;
        let properties = Status::on(&self.world, console)?.properties();
        let kept = properties.filter(|it| !it.xml_id().is_some_and(|id| id.starts_with("option-")));
        let kept: String = kept.map(|it| it.to_text(Form::UNFORMATTED)).collect();
        let data = xml::configuration(&config, self.truth.versions.len(), &kept);
        self.predict(&Disturbance::Configuration(&data));
        let call = Call {
            section: Some("configuration"),
            data: Some(&data),
            ..Call::new(Operation::Replace)
        };
        self.call_cib(console, "crm_resource", call);
        self.edited_at = self.world.now();
        self.world.counters.count("administrator: edit");
        let config = Rc::new(config);
        self.truth.versions.push(Rc::clone(&config));
        self.truth.episode.configs.push(config);
        Some(())
    }

    pub(super) fn add_node(&mut self, node: Node) -> Option<()> {
        let mut config = self.read_config()?;
        config.nodes.entry(node).or_insert(new_node(node, node.to_string()));
        self.write_config(config)?;
        self.shared.borrow_mut().ring.shape.unlisted.remove(&node);
        self.world.reload_corosync(self.console()?);
        self.world.counters.count("administrator: add a node");
        // A changed device unfences every node again, which restarts the resources.
        self.truth.episode.affects_all |= self.truth.config().fencing == Fencing::Unfencing;
        // `startup-fencing` applies to a node that is listed and has not been seen.
        self.truth.disturb(node);
        self.after(NEXT_COMMAND_NS, Timer::Start(node));
        Some(())
    }

    /// Removes a stopped node from corosync.conf, or gives it a new name there.
    pub(super) fn unlist_node(&mut self, node: Node, new_name: Option<String>) -> Option<()> {
        let console = self.console()?;
        let is_empty = self.truth.instances.keys().all(|id| id.node != node);
        self.truth.nodes.get(&node).filter(|it| it.daemons.is_empty() && is_empty)?;
        match new_name.clone() {
            Some(name) => _ = self.shared.borrow_mut().ring.shape.names.insert(node, name),
            None => _ = self.shared.borrow_mut().ring.shape.unlisted.insert(node),
        }
        self.world.reload_corosync(console);
        self.truth.disturb(node);
        self.after(NEXT_COMMAND_NS, Timer::Purge(node, new_name));
        Some(())
    }

    /// `crm_node --remove`. A renamed node is then configured and started under its new name.
    pub(super) fn purge_node(&mut self, node: Node, new_name: Option<String>) {
        let Some((console, mut config)) = self.console().zip(self.read_config()) else { return };
        let Some(entry) = config.nodes.get_mut(&node) else { return };
        let name = entry.name.clone();
        let purge = request("rm_node_cache", &format!("uname='{name}'"), "");
        self.run_tool(console, controld::SERVICE, &[hello(), purge.clone()]);
        self.call_attrd(console, attrd::Request::RemoveNode { node: &name, is_id: false });
        self.run_tool(console, fencer::SERVICE, &[purge]);
        match new_name {
            Some(name) => {
                self.world.set_alias(node, &name);
                *entry = new_node(node, name);
                self.world.counters.count("administrator: rename a node");
                self.after(NEXT_COMMAND_NS, Timer::Start(node));
            }
            None => config.remove_node(node),
        }
        (self.truth.episode.affects_all, self.truth.episode.has_purged_node) = (true, true);
        let xpath = format!("//node[@uname='{name}']|//node_state[@uname='{name}']");
        self.call_cib(console, "crm_node", Call::delete_all(&xpath));
        self.write_config(config);
    }
}
