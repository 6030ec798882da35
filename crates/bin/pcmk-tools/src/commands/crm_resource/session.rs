//! The cluster that a command is about, with the resource and the node that were named.

use ha_xml::{Document, NodeRef};
use pcmk_proto::cib::{Call, CallOptions};
use pcmk_types::codes::{ExitCode, LegacyCode, ReturnCode};
use sched_model::{Cluster, NodeIdx, RscIdx, View};

use super::End;
use super::options::{Asked, Command};
use crate::cib_source::CibSource;
use crate::commands::crm_simulate::usable;
use crate::input;
use crate::resources::{BaseName, find};

const TOOL: &str = "crm_resource";

/// See the module's header.
pub(super) struct Scene {
    pub(super) cib: CibSource,
    pub(super) cluster: Cluster,
    pub(super) rsc: Option<RscIdx>,
    pub(super) node: Option<NodeIdx>,
    /// The CIB as it is stored. The cluster may have been read from a converted copy.
    stored: Document,
}

impl Scene {
    /// The name of the element that defines a resource in the stored CIB, such as `master` for
    /// one that the scheduler reads as `clone`.
    pub(super) fn stored_element(&self, rsc: RscIdx) -> &str {
        let def = &self.cluster[rsc].def;
        self.stored_definition(&def.id).map_or(&def.element, NodeRef::name)
    }

    /// The element with this ID in the stored `resources` section.
    pub(super) fn stored_definition(&self, id: &str) -> Option<NodeRef<'_>> {
        let resources = self.stored.root().child("configuration")?.child("resources")?;
        resources.descendants().find(|one| one.is_element() && one.attr("id") == Some(id))
    }

    /// Reads the cluster, and finds what was named.
    ///
    /// # Errors
    /// There is no cluster, or no such resource or node.
    pub(super) fn open(asked: &Asked, verbosity: usize) -> Result<Self, End> {
        let mut cib = open_cib()?;
        let document = match &asked.xml_file {
            None => query(&mut cib).map_err(|code| End::code(code.exit()))?,
            Some(file) => input::Origin::File(file.clone()).read().map_err(|why| {
                End::failed(ReturnCode::CIB_CORRUPT.exit(), format!("{TOOL}: {why}"))
            })?,
        };
        let stored = document.snapshot();
        let cluster = read(document)?;
        crate::reports::tell(&cluster.reports, verbosity);
        let mut scene = Self { cib, cluster, rsc: None, node: None, stored };
        if let Some(base) = base_name(&asked.command) {
            scene.rsc = scene.named(asked, base)?;
        }
        if let Some(name) = &asked.node {
            let node = scene.cluster.node_named(name);
            let missing = || End::failed(ExitCode::NOSUCH, format!("Node '{name}' not found"));
            scene.node = Some(node.ok_or_else(missing)?);
        }
        Ok(scene)
    }

    /// The resource that was named, if one was.
    fn named(&self, asked: &Asked, base: BaseName) -> Result<Option<RscIdx>, End> {
        let Some(name) = asked.resource.as_deref() else { return Ok(None) };
        let found = find(&self.cluster, name, base);
        let deletes = matches!(asked.command, Command::Cluster { option: "delete", .. });
        if deletes && self.cluster.feature_set.has_tools_of_3_0_0() {
            return Ok(found);
        }
        let rsc = found
            .ok_or_else(|| End::failed(ExitCode::NOSUCH, format!("Resource '{name}' not found")))?;
        let parent = self.cluster[rsc].parent;
        let is_instance = name.contains(':')
            && parent.is_some_and(|parent| self.cluster[parent].kind() == sched_model::Kind::Clone);
        let takes_none = ["ban", "clear", "move", "restart"];
        match asked.command {
            Command::Cluster { option, .. } if is_instance && takes_none.contains(&option) => {
                let why = format!("Cannot operate on clone resource instance '{name}'");
                Err(End::failed(ExitCode::INVALID_PARAM, why))
            }
            _ => Ok(Some(rsc)),
        }
    }

    /// The resource; the command line was refused without one.
    pub(super) fn resource(&self) -> Result<RscIdx, End> {
        self.rsc.ok_or_else(|| End::usage("Must supply a resource id with -r"))
    }

    /// Reads the cluster as it is now.
    pub(super) fn refresh(&mut self) -> Result<(), ReturnCode> {
        let document = query(&mut self.cib)?;
        self.stored = document.snapshot();
        self.cluster = read(document).map_err(|_| ReturnCode::TRANSFORM_FAILED)?;
        Ok(())
    }

    /// Changes something in a section of the configuration.
    pub(super) fn change(
        &mut self,
        operation: &'static str,
        section: &str,
        input: NodeRef<'_>,
    ) -> Result<(), ReturnCode> {
        let call = Call::new(operation);
        let options = CallOptions::SYNC_CALL;
        checked(&self.cib.call(Call { section: Some(section), data: Some(input), options, ..call }))
    }

    /// Deletes what an expression selects; that there is nothing is no failure.
    pub(super) fn delete_selected(&mut self, expression: &str) -> Result<(), ReturnCode> {
        let options = CallOptions::SYNC_CALL.with(CallOptions::XPATH);
        let call = Call { section: Some(expression), options, ..Call::new("cib_delete") };
        forgiving(checked(&self.cib.call(call)))
    }
}

/// That something to be deleted was not there is no failure.
pub(super) fn forgiving(result: Result<(), ReturnCode>) -> Result<(), ReturnCode> {
    const ENXIO: ReturnCode = ReturnCode(6);
    if result == Err(ENXIO) { Ok(()) } else { result }
}

fn checked(reply: &pcmk_proto::cib::Reply) -> Result<(), ReturnCode> {
    if reply.code.0 < 0 { Err(reply.code.modern()) } else { Ok(()) }
}

/// For which instances a name without their number stands; nothing where the command
/// looks for no resource itself.
fn base_name(command: &Command) -> Option<BaseName> {
    let Command::Cluster { option, .. } = command else { return Some(BaseName::Anonymous) };
    match *option {
        "ban" | "cleanup" | "clear" | "constraints" | "stack" | "digests" | "locate" | "move"
        | "refresh" | "restart" | "why" => Some(BaseName::Anonymous),
        "delete" | "delete-parameter" | "get-parameter" | "get-property" | "query-xml"
        | "query-xml-raw" | "set-parameter" | "set-property" => Some(BaseName::Every),
        _ => None,
    }
}

/// Opens the CIB.
///
/// # Errors
/// It cannot be reached.
pub(super) fn open_cib() -> Result<CibSource, End> {
    let opened = CibSource::open(TOOL).map(CibSource::looking);
    opened.map_err(|code: LegacyCode| {
        let code = code.modern();
        End::failed(code.exit(), format!("Could not connect to the CIB: {}", code.text()))
    })
}

/// The whole CIB.
///
/// # Errors
/// What it says.
pub(super) fn query(cib: &mut CibSource) -> Result<Document, ReturnCode> {
    let options = CallOptions::SCOPE_LOCAL.with(CallOptions::SYNC_CALL);
    let reply = cib.call(Call { options, ..Call::new("cib_query") });
    let code = reply.code;
    match reply.into_output() {
        Some(document) if code.0 >= 0 => Ok(document),
        _ if code.0 < 0 => Err(code.modern()),
        _ => Err(ReturnCode::NO_INPUT),
    }
}

/// How a CIB is looked at: now.
pub(super) fn view() -> View {
    let here = crate::times::here();
    View { now: here.epoch_s, utc_offset_s: here.utc_offset_s, ..crate::sched_view::base() }
}

/// Reads a CIB as it is now.
///
/// # Errors
/// It is too old, or too new.
pub(super) fn read(document: Document) -> Result<Cluster, End> {
    let document = usable(TOOL, document, None).map_err(|(code, why)| {
        crate::print::print_error(&format!("{why}\n"));
        End::code(code)
    })?;
    Cluster::unpack_at(&document, view())
        .map_err(|why| End::failed(ExitCode::CONFIG, why.to_string()))
}
