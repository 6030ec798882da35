//! The state that the commands share: the CIB, and the resource and node of the command line.

use ha_xml::{Document, NodeRef};
use pcmk_proto::cib::{Call, CallOptions, Reply};
use pcmk_types::codes::{LegacyCode, ReturnCode};
use sched_model::{Cluster, NodeIdx, ResourceKind, RscIdx, UnpackOptions};
use scheduler::{Plan, ScoreLogOptions};

use super::args::Args;
use super::command::{ClusterCommand, Command};
use super::error::{CommandError, ENXIO, UsageError};
use crate::cib_source::{CibLocation, CibSource};
use crate::commands::crm_simulate::{InvalidCib, upgrade_and_validate, upgrade_queried};
use crate::input;
use crate::resources::find;

pub(super) const TOOL: &str = "crm_resource";

/// An open CIB, and the cluster that was last read from it.
pub(super) struct Session {
    pub(super) cib: CibSource,
    pub(super) cluster: Cluster,
    /// The resource of `--resource`, if the command looks it up.
    pub(super) rsc: Option<RscIdx>,
    /// The node of `--node`.
    pub(super) node: Option<NodeIdx>,
    /// The CIB as it is stored. The cluster may have been read from a converted copy.
    stored: Document,
}

impl Session {
    /// Reads the cluster, and looks up the resource and the node. With `--xml-file`, the cluster
    /// is read from that file, but changes still go to the CIB that the environment selects.
    pub(super) fn open(args: &Args) -> Result<Self, CommandError> {
        let mut cib = open_cib()?;
        let document = match &args.xml_file {
            None => query_cib(&mut cib)?,
            Some(file) => {
                input::XmlSource::File(file.clone()).read().map_err(CommandError::ReadXmlFile)?
            }
        };
        let stored = document.snapshot();
        let shows_status = matches!(CibLocation::from_environment(), CibLocation::Live)
            && matches!(
                args.command,
                Command::Cluster(ClusterCommand::List | ClusterCommand::Locate { .. })
            );
        let cluster = match args.xml_file {
            None if shows_status => unpack_upgraded(
                upgrade_queried(TOOL, document)
                    .map(|it| planner::observed(&it, current_unpack_options())),
            )?,
            None => unpack(document)?,
            Some(_) => unpack_upgraded(upgrade_and_validate(TOOL, document, None))?,
        };
        crate::reports::print_reports(&cluster.reports, args.verbosity);
        let rsc = find_resource(&cluster, &args.command)?;
        let node = args.node.as_ref().map(|name| {
            cluster
                .node_named(name)
                .ok_or_else(|| CommandError::NodeNotFound { node: name.clone() })
        });
        let node = node.transpose()?;
        super::conflicts::check_scope(&cluster, rsc, args)?;
        Ok(Self { cib, cluster, rsc, node, stored })
    }

    /// The resource of a command that requires one.
    pub(super) fn resource(&self) -> Result<RscIdx, UsageError> {
        self.rsc.ok_or(UsageError::MissingResource)
    }

    /// The name of the element that defines a resource in the stored CIB, such as `master` for
    /// one that the scheduler reads as `clone`.
    pub(super) fn stored_element(&self, rsc: RscIdx) -> &str {
        let def = &self.cluster[rsc].def;
        self.stored_definition(&def.id).map_or(&def.element, NodeRef::name)
    }

    pub(super) fn stored(&self) -> &Document {
        &self.stored
    }

    /// The element with this ID in the stored `resources` section.
    pub(super) fn stored_definition(&self, id: &str) -> Option<NodeRef<'_>> {
        let resources = self.stored.root().child("configuration")?.child("resources")?;
        resources.descendants().find(|one| one.is_element() && one.attr("id") == Some(id))
    }

    /// Reads the cluster again. Indices into the previous one, including `rsc` and `node`, may
    /// become invalid.
    pub(super) fn reload(&mut self) -> Result<(), ReturnCode> {
        let document = query_cib(&mut self.cib)?;
        self.stored = document.snapshot();
        self.cluster = unpack(document).map_err(|_| ReturnCode::TRANSFORM_FAILED)?;
        Ok(())
    }

    /// Replaces a lost connection to the CIB manager, and reads the cluster again.
    pub(super) fn reconnect(&mut self) -> Result<(), ReturnCode> {
        self.cib = CibSource::open(TOOL).map_err(LegacyCode::modern)?.quiet_if_missing();
        self.reload()
    }

    /// Sends a request such as `cib_modify` for a section. `cluster` is not updated.
    pub(super) fn update_cib(
        &mut self,
        operation: &'static str,
        section: &str,
        data: NodeRef<'_>,
    ) -> Result<(), ReturnCode> {
        let options = CallOptions::SYNC_CALL;
        let call =
            Call { section: Some(section), data: Some(data), options, ..Call::new(operation) };
        check_reply(&self.cib.call(call))
    }

    /// Applies several changes in one update. `cluster` is not updated.
    pub(super) fn patch_cib(&mut self, patch: NodeRef<'_>) -> Result<(), ReturnCode> {
        let options = CallOptions::SYNC_CALL;
        let call = Call { data: Some(patch), options, ..Call::new("cib_apply_diff") };
        check_reply(&self.cib.call(call))
    }

    /// Deletes the element that an XPath expression selects, if there is one.
    pub(super) fn delete_by_xpath(&mut self, xpath: &str) -> Result<(), ReturnCode> {
        let options = CallOptions::SYNC_CALL.union(CallOptions::XPATH);
        let call = Call { section: Some(xpath), options, ..Call::new("cib_delete") };
        ignore_missing(check_reply(&self.cib.call(call)))
    }
}

fn find_resource(cluster: &Cluster, command: &Command) -> Result<Option<RscIdx>, CommandError> {
    let Some((name, base)) = command.resource_lookup() else { return Ok(None) };
    let found = find(cluster, name, base);
    // Since Pacemaker 3.0.0, the resource to delete need not exist.
    let is_delete = matches!(command, Command::Cluster(ClusterCommand::Delete { .. }));
    if is_delete && cluster.feature_set.has_tools_of_3_0_0() {
        return Ok(found);
    }
    let rsc = found.ok_or_else(|| CommandError::ResourceNotFound { resource: name.into() })?;
    let is_instance = name.contains(':')
        && cluster[rsc].parent.is_some_and(|parent| cluster[parent].kind() == ResourceKind::Clone);
    if is_instance && command.rejects_clone_instance() {
        return Err(CommandError::CloneInstance { resource: name.into() });
    }
    Ok(Some(rsc))
}

/// Treats the deletion of something that does not exist as a success.
pub(super) fn ignore_missing(result: Result<(), ReturnCode>) -> Result<(), ReturnCode> {
    if result == Err(ENXIO) { Ok(()) } else { result }
}

fn check_reply(reply: &Reply) -> Result<(), ReturnCode> {
    if reply.code.0 < 0 { Err(reply.code.modern()) } else { Ok(()) }
}

/// Opens the CIB that the environment selects.
pub(super) fn open_cib() -> Result<CibSource, CommandError> {
    let opened = CibSource::open(TOOL).map(CibSource::quiet_if_missing);
    opened.map_err(|code| CommandError::ConnectCib(code.modern()))
}

/// Queries the whole CIB.
pub(super) fn query_cib(cib: &mut CibSource) -> Result<Document, ReturnCode> {
    let options = CallOptions::SCOPE_LOCAL.union(CallOptions::SYNC_CALL);
    let reply = cib.call(Call { options, ..Call::new("cib_query") });
    check_reply(&reply)?;
    reply.into_output().ok_or(ReturnCode::NO_INPUT)
}

/// The settings for unpacking a CIB at the current time.
pub(super) fn current_unpack_options() -> UnpackOptions {
    let clock = crate::times::local_now();
    UnpackOptions {
        now: clock.epoch_s,
        utc_offset_s: clock.utc_offset_s,
        ..crate::planning::unpack_options()
    }
}

/// The plan that the DC computes for the cluster.
pub(super) fn next_plan(cluster: &Cluster) -> Plan {
    let input = unpack(planner::predicted(&cluster.document, current_unpack_options()));
    crate::planning::plan(input.unwrap_or_else(|_| cluster.clone()), ScoreLogOptions::default())
}

/// Upgrades and unpacks a CIB that was queried.
pub(super) fn unpack(document: Document) -> Result<Cluster, CommandError> {
    unpack_upgraded(upgrade_queried(TOOL, document))
}

/// The errors of an upgrade or a validation go to stderr in any output format.
fn unpack_upgraded(upgraded: Result<Document, InvalidCib>) -> Result<Cluster, CommandError> {
    let document = upgraded.map_err(|error| {
        crate::print::print_error(&format!("{error}\n"));
        CommandError::Failed(error.exit_code())
    })?;
    Ok(Cluster::unpack_with_options(&document, current_unpack_options())?)
}
