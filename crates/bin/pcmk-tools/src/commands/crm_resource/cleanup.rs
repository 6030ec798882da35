//! What the daemons are to forget of resources: failures, or all that was done.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use pcmk_proto::attrd::Failures;
use pcmk_types::codes::{ExitCode, ReturnCode};
use pcmk_types::key::clone_strip;
use sched_model::{Cluster, Kind, NodeIdx, RscFlags, RscIdx};

use super::End;
use super::options::Asked;
use super::why::check;
use super::session::Scene;
use crate::cib_source::Place;
use crate::controller::{Controller, Wanted};
use crate::daemons::clear_failures;
use crate::output::Output;
use crate::resources::{BaseName, find};
use crate::tables::Table;

const TOOL: &str = "crm_resource";
/// How long the controller may be silent.
const SILENCE: Duration = Duration::from_secs(60);
const ENXIO: ReturnCode = ReturnCode(6);
const ENODEV: ReturnCode = ReturnCode(19);
const EINVAL: ReturnCode = ReturnCode(22);
const EOPNOTSUPP: ReturnCode = ReturnCode(95);
const ENOTCONN: ReturnCode = ReturnCode(107);

/// What is cleaned, and with whom.
struct Cleaner<'a> {
    cluster: &'a Cluster,
    asked: &'a Asked,
    /// Nothing where a file is worked on: then nothing is done.
    controller: Option<Controller>,
    output: &'a mut Output,
}

impl<'a> Cleaner<'a> {
    fn new(scene: &'a Scene, asked: &'a Asked, output: &'a mut Output) -> Result<Self, End> {
        let controller = match Place::without_shadow() {
            Place::File(_) => None,
            Place::Live => Some(Controller::connect(TOOL).map_err(|code| {
                let why = format!("Error connecting to the controller: {}", code.text());
                End::failed(code.exit(), why)
            })?),
        };
        Ok(Self { cluster: &scene.cluster, asked, controller, output })
    }

    /// Waits for all answers of the controller.
    fn wait(&mut self) -> Result<ExitCode, End> {
        let Some(controller) = &mut self.controller else { return Ok(ExitCode::OK) };
        let count = controller.expected;
        if count == 0 {
            return Ok(ExitCode::OK);
        }
        let replies = if count == 1 { "reply" } else { "replies" };
        self.output.info(&format!("Waiting for {count} {replies} from the controller"));
        let end = Instant::now() + SILENCE;
        while controller.expected > 0 {
            match controller.answer(end) {
                Ok(()) if controller.expected == 0 => self.output.info("... got reply (done)"),
                Ok(()) => self.output.info("... got reply"),
                Err(ExitCode::TIMEOUT) => {
                    let seconds = SILENCE.as_secs();
                    let why = format!("Aborting because no messages received in {seconds} seconds");
                    return Err(End::failed(ExitCode::TIMEOUT, why));
                }
                Err(code) => return Err(End::code(code)),
            }
        }
        Ok(ExitCode::OK)
    }

    /// The node that has the connection to a remote one, or the node itself.
    fn router(&self, node: NodeIdx) -> Option<NodeIdx> {
        match self.cluster[node].connection {
            Some(connection) if self.cluster[node].is_remote() => {
                self.cluster.current_node(connection)
            }
            _ => Some(node),
        }
    }

    /// Asks the controller for an operation of a resource on a node.
    fn operate(&mut self, task: &'static str, id: &str, node: NodeIdx) -> Result<(), ReturnCode> {
        let cluster = self.cluster;
        let Some(rsc) = find(cluster, id, BaseName::Nothing) else {
            self.output.error(&format!("Resource {id} not found"));
            return Err(ENXIO);
        };
        let resource = &cluster[rsc];
        if resource.kind() != Kind::Primitive {
            self.output.error(&format!("We can only process primitive resources, not {id}"));
            return Err(EINVAL);
        }
        let Some((class, provider, kind)) = resource.def.agent() else {
            self.output.error(&format!("Resource {id} does not have a class and type"));
            return Err(EINVAL);
        };
        let host = &*cluster[node].name;
        let online = cluster[node].online;
        if !online && task == "lrm_fail" {
            self.output.error(&format!("Node {host} is not online"));
            return Err(ENOTCONN);
        }
        let router = if online { self.router(node) } else { Some(node) };
        let Some(router) = router else {
            let what = "No cluster connection to Pacemaker Remote node";
            self.output.error(&format!("{what} {host} detected"));
            return Err(ENOTCONN);
        };
        let Some(controller) = &mut self.controller else { return Ok(()) };
        let long_id = resource.history_name.as_ref().map(|_| &*resource.id);
        controller.operate(Wanted {
            task,
            node: host,
            router: &cluster[router].name,
            cib_only: !online,
            id: resource.history_name.as_deref().unwrap_or(&resource.id),
            long_id,
            class,
            provider,
            kind,
        })
    }

    /// Forgets of a resource, and of all that is in it, what was done or what failed.
    fn clean(&mut self, rsc: RscIdx, node: Option<NodeIdx>, all: bool) -> Result<(), ReturnCode> {
        let cluster = self.cluster;
        if !cluster[rsc].children.is_empty() {
            let children = &cluster[rsc].children;
            return children.iter().try_for_each(|child| self.clean(*child, node, all));
        }
        let Some(node) = node else {
            let nodes = self.known_on(rsc);
            let mut online = nodes.into_iter().filter(|node| cluster[*node].online);
            return online.try_for_each(|node| self.clean(rsc, Some(node), all));
        };
        let (id, host) = (&cluster[rsc].id, &cluster[node].name);
        if !cluster[node].discovery_enabled {
            self.output.error(&format!(
                "Unable to clean up {id} because resource discovery disabled on {host}"
            ));
            return Err(EOPNOTSUPP);
        }
        if self.controller.is_none() {
            let text = format!("Dry run: skipping clean-up of {id} on {host} due to CIB_file");
            self.output.error(&text);
            return Ok(());
        }
        let name = cluster[rsc].history_name.as_deref().unwrap_or(id);
        let is_unique = cluster[rsc].is(RscFlags::UNIQUE);
        let name = if is_unique { name } else { clone_strip(name) };
        self.forget_failures(Some(node), Some(name), !all).inspect_err(|code| {
            let why = code.text();
            self.output.error(&format!("Unable to clean up {id} failures on {host}: {why}"));
        })?;
        let cleaned = match all {
            true => self.operate("lrm_delete", id, node),
            false => self.clean_failed(Some(rsc), node),
        };
        match cleaned {
            Ok(()) => self.output.info(&format!("Cleaned up {id} on {host}")),
            Err(code) => self.output.error(&format!(
                "Cleaned {id} failures on {host}, but unable to clean history: {}",
                code.text()
            )),
        }
        cleaned
    }

    /// Where something may be known of a resource.
    fn known_on(&self, rsc: RscIdx) -> Vec<NodeIdx> {
        let resource = &self.cluster[rsc];
        if !resource.known_on.is_empty() {
            return self.as_kept(resource.known_on.iter());
        }
        if self.asked.force {
            return self.cluster.node_order.clone();
        }
        let only_good = resource.exclusive_discovery;
        let allowed = resource.allowed.iter();
        let allowed = allowed.filter(|(_, entry)| !only_good || entry.score >= 0);
        self.as_kept(allowed.map(|(node, _)| node))
    }

    /// Nodes in the order in which the reference takes them out of its tables.
    fn as_kept(&self, nodes: impl Iterator<Item = NodeIdx>) -> Vec<NodeIdx> {
        let mut kept = Table::default();
        nodes.for_each(|node| kept.insert(&self.cluster[node].id, node));
        let mut nodes: Vec<NodeIdx> = kept.iter().map(|(_, node)| *node).collect();
        nodes.reverse();
        nodes
    }

    fn forget_failures(
        &self,
        node: Option<NodeIdx>,
        rsc: Option<&str>,
        of_operation: bool,
    ) -> Result<(), ReturnCode> {
        let given = |value: &'a Option<String>| value.as_deref().filter(|_| of_operation);
        let failures = Failures {
            node: node.map(|node| &*self.cluster[node].name),
            is_remote: node.is_some_and(|node| self.cluster[node].is_remote()),
            rsc,
            operation: given(&self.asked.operation),
            interval: given(&self.asked.interval),
        };
        clear_failures(TOOL, failures)
    }

    /// Forgets the history of resources that failed on a node, or of one that did.
    fn clean_failed(&mut self, rsc: Option<RscIdx>, node: NodeIdx) -> Result<(), ReturnCode> {
        let cluster = self.cluster;
        let interval_ms = pcmk_types::interval::interval_ms_or_zero(self.asked.interval.as_deref());
        let failed = cluster.failed.iter().filter(|failed| {
            let entry = &failed.entry;
            let is_rsc =
                rsc.is_none_or(|rsc| find(cluster, &failed.rsc, BaseName::Anonymous) == Some(rsc));
            let is_operation = self.asked.operation.as_ref().is_none_or(|operation| {
                entry
                    .task
                    .as_ref()
                    .is_some_and(|task| task.eq_ignore_case(&operation.as_str().into()))
                    && entry.interval_ms == interval_ms
            });
            is_rsc && is_operation && failed.node.eq_ignore_ascii_case(&cluster[node].name)
        });
        let failed: BTreeSet<&str> = failed.map(|failed| &*failed.rsc).collect();
        failed.into_iter().try_for_each(|id| self.operate("lrm_delete", id, node))
    }
}

/// `--cleanup`: failures are forgotten, with the history of what failed.
pub(super) fn cleanup(scene: &Scene, asked: &Asked, output: &mut Output) -> Result<ExitCode, End> {
    let mut cleaner = Cleaner::new(scene, asked, output)?;
    if let Some(rsc) = scene.rsc {
        return one(&mut cleaner, rsc, scene.node, false);
    }
    let cluster = &scene.cluster;
    let place = scene.node.map_or("all nodes".to_owned(), |node| cluster[node].name.to_string());
    if cleaner.controller.is_none() {
        let text = format!("Dry run: skipping clean-up of {place} due to CIB_file");
        cleaner.output.info(&text);
        return Ok(ExitCode::OK);
    }
    let refused = |code: ReturnCode| End::code(code.exit());
    if let Err(code) = cleaner.forget_failures(scene.node, None, true) {
        let text = format!("Unable to clean up all failures on {place}: {}", code.text());
        cleaner.output.error(&text);
        return Err(refused(code));
    }
    let nodes = scene.node.map_or_else(|| cluster.node_order.clone(), |node| vec![node]);
    if let Err(code) = nodes.into_iter().try_for_each(|node| cleaner.clean_failed(None, node)) {
        let why = code.text();
        let text =
            format!("Cleaned all resource failures on {place}, but unable to clean history: {why}");
        cleaner.output.error(&text);
        return Err(refused(code));
    }
    cleaner.output.info(&format!("Cleaned up all resources on {place}"));
    cleaner.wait()
}

/// Cleans one resource, and what it is in unless `--force` is given.
fn one(
    cleaner: &mut Cleaner<'_>,
    rsc: RscIdx,
    node: Option<NodeIdx>,
    all: bool,
) -> Result<ExitCode, End> {
    let rsc = if cleaner.asked.force { rsc } else { cleaner.cluster.uber_parent(rsc) };
    // The cause has been printed. Pacemaker 2.1.9 exits with 0 here although the failure remains.
    cleaner.clean(rsc, node, all).map_err(|code| End::code(code.exit()))?;
    if !cleaner.asked.quiet {
        let checked = check(cleaner.cluster, rsc, node, cleaner.output);
        cleaner.output.element(checked);
    }
    cleaner.wait()
}

/// `--refresh`: all that was done is forgotten, and resources are looked for anew.
pub(super) fn refresh(scene: &Scene, asked: &Asked, output: &mut Output) -> Result<ExitCode, End> {
    let mut cleaner = Cleaner::new(scene, asked, output)?;
    if let Some(rsc) = scene.rsc {
        return one(&mut cleaner, rsc, scene.node, true);
    }
    let cluster = &scene.cluster;
    let host = scene.node.map(|node| &*cluster[node].name);
    let router = match scene.node {
        None => None,
        Some(node) => Some(cleaner.router(node).ok_or_else(|| {
            let host = &cluster[node].name;
            let why = format!("No cluster connection to Pacemaker Remote node {host} detected");
            End::failed(ENXIO.exit(), why)
        })?),
    };
    if cleaner.controller.is_none() {
        let place = host.unwrap_or("all nodes");
        let text = format!("Dry run: skipping clean-up of {place} due to CIB_file");
        cleaner.output.info(&text);
        return Ok(ExitCode::OK);
    }
    let cleared = cleaner.forget_failures(scene.node, None, false);
    let router = router.map(|router| &*cluster[router].name);
    if let Some(controller) = &mut cleaner.controller {
        controller.reprobe(host, router).map_err(|code| End::code(code.exit()))?;
    }
    cleaner.wait()?;
    cleared.map(|()| ExitCode::OK).map_err(|code| End::code(code.exit()))
}

/// `--fail`
pub(super) fn fail(scene: &Scene, asked: &Asked, output: &mut Output) -> Result<ExitCode, End> {
    let mut cleaner = Cleaner::new(scene, asked, output)?;
    let id = asked.resource.as_deref().unwrap_or_default();
    let node = scene.node.ok_or_else(|| End::code(ENODEV.exit()))?;
    if cleaner.controller.is_none() {
        if !scene.cluster.feature_set.has_tools_of_3_0_1() {
            return Err(End::code(ENOTCONN.exit()));
        }
        let host = &scene.cluster[node].name;
        cleaner.output.error(&format!("Dry run: skipping fail of {id} on {host} due to CIB_file"));
        return Ok(ExitCode::OK);
    }
    cleaner.operate("lrm_fail", id, node).map_err(|code| End::code(code.exit()))?;
    cleaner.wait()
}
