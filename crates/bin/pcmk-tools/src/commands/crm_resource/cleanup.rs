//! `--cleanup`, `--refresh` and `--fail`, which send requests to the controller and the attribute
//! manager.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use pcmk_proto::attrd::FailureFilter;
use pcmk_types::Task;
use pcmk_types::codes::{ExitCode, ReturnCode};
use pcmk_types::key::clone_strip;
use sched_model::history::HistoryEntry;
use sched_model::{Cluster, NodeIdx, ResourceKind, RscFlags, RscIdx};

use super::args::Args;
use super::error::{CommandError, EINVAL, ENODEV, ENOTCONN, ENXIO, EOPNOTSUPP};
use super::session::{Session, TOOL};
use super::why::print_checks;
use crate::cib_source::CibLocation;
use crate::daemons::attrd::clear_failures;
use crate::daemons::controller::{Controller, ResourceOperation};
use crate::output::Output;
use crate::resources::{BaseNameMatch, find};
use status::tables::GlibHashTable;

/// How long to wait for all replies of the controller.
const REPLY_TIMEOUT: Duration = Duration::from_secs(60);

/// What is cleared together with the fail counts.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Scope {
    /// The history of the resources that have failed.
    Failures,
    /// The history of all selected resources.
    AllHistory,
}

/// A request to the controller about one resource on one node.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Request {
    DeleteHistory,
    Fail,
}

impl Request {
    /// The request's name in the controller's protocol.
    fn task(self) -> &'static str {
        match self {
            Self::DeleteHistory => "lrm_delete",
            Self::Fail => "lrm_fail",
        }
    }
}

struct Cleaner<'a> {
    cluster: &'a Cluster,
    args: &'a Args,
    /// `None` if `CIB_file` is set. The command is then a dry run.
    controller: Option<Controller>,
    /// [CLAIM-18] The deleted resources that still have a history, with spaces between them.
    removed: String,
    output: &'a mut Output,
}

impl<'a> Cleaner<'a> {
    fn new(
        session: &'a Session,
        args: &'a Args,
        output: &'a mut Output,
    ) -> Result<Self, CommandError> {
        let controller = match CibLocation::without_shadow() {
            CibLocation::File(_) => None,
            CibLocation::Live => {
                crate::cib_source::warn_if_shadow_is_ignored(TOOL);
                Some(Controller::connect(TOOL).map_err(CommandError::ConnectController)?)
            }
        };
        let cluster = &session.cluster;
        let top_level = cluster.top_level.iter().map(|rsc| &cluster[*rsc]);
        let removed: Vec<&str> =
            top_level.filter(|rsc| rsc.is(RscFlags::REMOVED)).map(|rsc| &*rsc.id).collect();
        Ok(Self { cluster, args, controller, removed: removed.join(" "), output })
    }

    /// Waits until the controller has replied to all requests.
    fn wait_for_replies(&mut self) -> Result<(), CommandError> {
        let Some(controller) = &mut self.controller else { return Ok(()) };
        let count = controller.pending_replies;
        if count == 0 {
            return Ok(());
        }
        let replies = if count == 1 { "reply" } else { "replies" };
        self.output.info(&format!("Waiting for {count} {replies} from the controller"));
        let deadline = Instant::now() + REPLY_TIMEOUT;
        while controller.pending_replies > 0 {
            match controller.wait_for_reply(deadline) {
                Ok(()) if controller.pending_replies == 0 => {
                    self.output.info("... got reply (done)");
                }
                Ok(()) => self.output.info("... got reply"),
                Err(ExitCode::TIMEOUT) => {
                    return Err(CommandError::ControllerTimeout {
                        seconds: REPLY_TIMEOUT.as_secs(),
                    });
                }
                Err(code) => return Err(CommandError::Failed(code)),
            }
        }
        if controller.was_denied {
            return Err(CommandError::Failed(ExitCode::INSUFFICIENT_PRIV));
        }
        Ok(())
    }

    /// The cluster node whose controller handles requests for `node`. For a remote node that is its
    /// connection host, and `None` if the connection is not active.
    fn router(&self, node: NodeIdx) -> Option<NodeIdx> {
        match self.cluster[node].connection {
            Some(connection) if self.cluster[node].is_remote() => {
                self.cluster.current_node(connection)
            }
            _ => Some(node),
        }
    }

    /// Sends a request about a primitive on a node to the controller. If the node is offline, the
    /// history is deleted only from the CIB.
    fn send(&mut self, request: Request, id: &str, node: NodeIdx) -> Result<(), ReturnCode> {
        let cluster = self.cluster;
        let Some(rsc) = find(cluster, id, BaseNameMatch::Never) else {
            self.output.error(&format!("Resource {id} not found"));
            return Err(ENXIO);
        };
        let resource = &cluster[rsc];
        if resource.kind() != ResourceKind::Primitive {
            self.output.error(&format!("We can only process primitive resources, not {id}"));
            return Err(EINVAL);
        }
        let Some((class, provider, kind)) = resource.def.agent() else {
            self.output.error(&format!("Resource {id} does not have a class and type"));
            return Err(EINVAL);
        };
        let host = &*cluster[node].name;
        // A node that holds a shutdown lock has no controller, even if its Corosync still runs.
        let has_shut_down = cluster[node].pending && resource.lock_node == Some(node);
        let online = cluster[node].online && !has_shut_down;
        if !online && request == Request::Fail {
            self.output.error(&format!("Node {host} is not online"));
            return Err(ENOTCONN);
        }
        let router = if online { self.router(node) } else { Some(node) };
        let Some(router) = router else {
            let error = CommandError::NoRemoteConnection { node: host.into() };
            self.output.error(&error.to_string());
            return Err(ENOTCONN);
        };
        let Some(controller) = &mut self.controller else { return Ok(()) };
        let long_id = resource.history_name.as_ref().map(|_| &*resource.id);
        controller.request_operation(ResourceOperation {
            task: request.task(),
            node: host,
            router: &cluster[router].name,
            cib_only: !online,
            id: resource.history_name.as_deref().unwrap_or(&resource.id),
            long_id,
            class,
            provider,
            kind,
            removed: &self.removed,
        })
    }

    /// Clears the fail counts and the history of a resource, or of each primitive in it. Without
    /// `node`, this is done on each online node that may have a history of it.
    fn clean(
        &mut self,
        rsc: RscIdx,
        node: Option<NodeIdx>,
        scope: Scope,
    ) -> Result<(), ReturnCode> {
        let cluster = self.cluster;
        if !cluster[rsc].children.is_empty() {
            let children = &cluster[rsc].children;
            return children.iter().try_for_each(|child| self.clean(*child, node, scope));
        }
        let Some(node) = node else {
            let nodes = self.candidate_nodes(rsc);
            let mut online = nodes.into_iter().filter(|node| cluster[*node].online);
            return online.try_for_each(|node| self.clean(rsc, Some(node), scope));
        };
        let (id, host) = (&cluster[rsc].id, &cluster[node].name);
        if !cluster[node].discovery_enabled {
            self.output.error(&format!(
                "Unable to clean up {id} because resource discovery disabled on {host}"
            ));
            return Err(EOPNOTSUPP);
        }
        if !self.args.force && is_left_on(cluster, rsc, node) {
            let id = &cluster[rsc].def.id;
            self.output.error(&format!(
                "Unable to clean up {id} because it may be running on {host}, which cannot be \
                 probed. Start Pacemaker there, or use --force if {id} has stopped."
            ));
            return Err(ENOTCONN);
        }
        if self.controller.is_none() {
            let text = format!("Dry run: skipping clean-up of {id} on {host} due to CIB_file");
            self.output.error(&text);
            return Ok(());
        }
        let name = cluster[rsc].history_name.as_deref().unwrap_or(id);
        let is_unique = cluster[rsc].is(RscFlags::UNIQUE);
        let name = if is_unique { name } else { clone_strip(name) };
        self.clear_fail_counts(Some(node), Some(name), scope).inspect_err(|code| {
            let reason = code.text();
            self.output.error(&format!("Unable to clean up {id} failures on {host}: {reason}"));
        })?;
        let cleaned = match scope {
            Scope::AllHistory => self.send(Request::DeleteHistory, id, node),
            Scope::Failures => self.delete_failed_history(Some(rsc), node),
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

    /// The nodes that have a history of a resource. If there are none, it is all nodes with
    /// `--force`, and otherwise those on which the resource may have been probed.
    fn candidate_nodes(&self, rsc: RscIdx) -> Vec<NodeIdx> {
        let resource = &self.cluster[rsc];
        if !resource.known_on.is_empty() {
            return self.in_upstream_order(resource.known_on.iter());
        }
        if self.args.force {
            return self.cluster.node_order.clone();
        }
        let skips_banned = resource.exclusive_discovery;
        let allowed = resource.allowed.iter();
        let allowed = allowed.filter(|(_, entry)| !skips_banned || entry.score >= 0);
        self.in_upstream_order(allowed.map(|(node, _)| node))
    }

    /// Sorts nodes as upstream lists them from its hash table, which decides the order of the
    /// output.
    fn in_upstream_order(&self, nodes: impl Iterator<Item = NodeIdx>) -> Vec<NodeIdx> {
        let mut table = GlibHashTable::default();
        nodes.for_each(|node| table.insert(&self.cluster[node].id, node));
        let mut nodes: Vec<NodeIdx> = table.iter().map(|(_, node)| *node).collect();
        nodes.reverse();
        nodes
    }

    /// Has the attribute manager clear fail counts. `None` selects all nodes or all resources.
    /// `--operation` and `--interval` apply only to [`Scope::Failures`].
    fn clear_fail_counts(
        &self,
        node: Option<NodeIdx>,
        rsc: Option<&str>,
        scope: Scope,
    ) -> Result<(), ReturnCode> {
        let given =
            |value: &'a Option<String>| value.as_deref().filter(|_| scope == Scope::Failures);
        let failures = FailureFilter {
            node: node.map(|node| &*self.cluster[node].name),
            is_remote: node.is_some_and(|node| self.cluster[node].is_remote()),
            rsc,
            operation: given(&self.args.operation),
            interval: given(&self.args.interval),
        };
        clear_failures(TOOL, failures)
    }

    /// Deletes the history of the resources that have failed on a node, or only of `rsc`.
    /// `--operation` and `--interval` limit the failures that count.
    fn delete_failed_history(
        &mut self,
        rsc: Option<RscIdx>,
        node: NodeIdx,
    ) -> Result<(), ReturnCode> {
        let cluster = self.cluster;
        let failed = cluster.failed_ops.iter().filter(|failed| {
            let is_rsc = rsc.is_none_or(|rsc| {
                find(cluster, &failed.rsc, BaseNameMatch::Anonymous) == Some(rsc)
            });
            is_rsc && failed.node.eq_ignore_ascii_case(&cluster[node].name)
        });
        let (matching, others): (Vec<_>, Vec<_>) =
            failed.partition(|failed| is_selected_operation(self.args, &failed.entry));
        let failed: BTreeSet<&str> = matching.iter().map(|failed| &*failed.rsc).collect();
        for other in others.iter().filter(|it| !failed.contains(&*it.rsc)) {
            let (task, interval_ms) = (other.entry.task.as_ref(), other.entry.interval_ms);
            self.output.error(&format!(
                "warning: A failure of {} on {} remains. To clear it, use --operation={} \
                 --interval={interval_ms}ms.",
                other.rsc,
                other.node,
                task.map_or("", Task::as_str)
            ));
        }
        failed.into_iter().try_for_each(|id| self.send(Request::DeleteHistory, id, node))
    }
}

/// Whether a resource, or another of its instances, is recorded as active on an offline node. No
/// probe would follow the deletion of that record, so the resource would start elsewhere.
fn is_left_on(cluster: &Cluster, rsc: RscIdx, node: NodeIdx) -> bool {
    let mut states = cib_status::nodes(cluster.document.root());
    let state = states.find(|it| *it.id() == *cluster[node].id).filter(|_| !cluster[node].online);
    // Without fencing, the history of a lost node is ignored anyway.
    let state = state.filter(|it| cluster.options.fencing_enabled || !planner::is_lost(*it));
    let mut histories = state.into_iter().flat_map(cib_status::NodeState::histories);
    histories.any(|it| clone_strip(it.id()) == &*cluster[rsc].def.id && planner::may_be_active(it))
}

/// Whether a failure matches `--operation` and `--interval`, whose default is 0.
fn is_selected_operation(args: &Args, entry: &HistoryEntry) -> bool {
    let interval_ms = pcmk_types::interval::interval_ms_or_zero(args.interval.as_deref());
    args.operation.as_ref().is_none_or(|operation| {
        entry.task.as_ref().is_some_and(|task| task.eq_ignore_case(&operation.as_str().into()))
            && entry.interval_ms == interval_ms
    })
}

/// `--cleanup`: clears fail counts, and the history of the resources that have failed.
pub(super) fn cleanup(
    session: &Session,
    args: &Args,
    output: &mut Output,
) -> Result<(), CommandError> {
    let mut cleaner = Cleaner::new(session, args, output)?;
    if let Some(rsc) = session.rsc {
        return clean_resource(&mut cleaner, rsc, session.node, Scope::Failures);
    }
    let cluster = &session.cluster;
    let location =
        session.node.map_or("all nodes".to_owned(), |node| cluster[node].name.to_string());
    if cleaner.controller.is_none() {
        let text = format!("Dry run: skipping clean-up of {location} due to CIB_file");
        cleaner.output.info(&text);
        return Ok(());
    }
    if let Err(code) = cleaner.clear_fail_counts(session.node, None, Scope::Failures) {
        let text = format!("Unable to clean up all failures on {location}: {}", code.text());
        cleaner.output.error(&text);
        return Err(code.into());
    }
    let nodes = session.node.map_or_else(|| cluster.node_order.clone(), |node| vec![node]);
    if let Err(code) =
        nodes.into_iter().try_for_each(|node| cleaner.delete_failed_history(None, node))
    {
        let reason = code.text();
        let text = format!(
            "Cleaned all resource failures on {location}, but unable to clean history: {reason}"
        );
        cleaner.output.error(&text);
        return Err(code.into());
    }
    cleaner.output.info(&format!("Cleaned up all resources on {location}"));
    cleaner.wait_for_replies()
}

/// Cleans the top-level parent of a resource, or with `--force` only the resource itself.
fn clean_resource(
    cleaner: &mut Cleaner<'_>,
    rsc: RscIdx,
    node: Option<NodeIdx>,
    scope: Scope,
) -> Result<(), CommandError> {
    let rsc = if cleaner.args.force { rsc } else { cleaner.cluster.uber_parent(rsc) };
    // The cause has been printed. Pacemaker 2.1.9 exits with 0 here although the failure remains.
    cleaner.clean(rsc, node, scope)?;
    if !cleaner.args.quiet {
        let checked = print_checks(cleaner.cluster, rsc, node, cleaner.output);
        cleaner.output.element(checked);
    }
    cleaner.wait_for_replies()
}

/// `--refresh`: clears fail counts and all history, so that the cluster probes the resources again.
pub(super) fn refresh(
    session: &Session,
    args: &Args,
    output: &mut Output,
) -> Result<(), CommandError> {
    let mut cleaner = Cleaner::new(session, args, output)?;
    if let Some(rsc) = session.rsc {
        return clean_resource(&mut cleaner, rsc, session.node, Scope::AllHistory);
    }
    let cluster = &session.cluster;
    let host = session.node.map(|node| &*cluster[node].name);
    let router = match session.node {
        None => None,
        Some(node) => Some(cleaner.router(node).ok_or_else(|| {
            CommandError::NoRemoteConnection { node: cluster[node].name.to_string() }
        })?),
    };
    if cleaner.controller.is_none() {
        let location = host.unwrap_or("all nodes");
        let text = format!("Dry run: skipping clean-up of {location} due to CIB_file");
        cleaner.output.info(&text);
        return Ok(());
    }
    if let Some(node) = session.node.map(|it| &cluster[it])
        && !node.is_remote()
        && !node.online
    {
        cleaner.output.error(&format!("Node {} is not online", node.name));
        return Err(ENOTCONN.into());
    }
    let cleared = cleaner.clear_fail_counts(session.node, None, Scope::AllHistory);
    let router = router.map(|router| &*cluster[router].name);
    if let Some(controller) = &mut cleaner.controller {
        controller.reprobe(host, router, &cleaner.removed)?;
    }
    cleaner.wait_for_replies()?;
    // A failure to clear the fail counts does not prevent the probes, but it fails the command.
    Ok(cleared?)
}

/// `--fail`: has the controller report a failure of the resource on the node.
pub(super) fn fail(
    session: &Session,
    id: &str,
    args: &Args,
    output: &mut Output,
) -> Result<(), CommandError> {
    let mut cleaner = Cleaner::new(session, args, output)?;
    let node = session.node.ok_or(ENODEV)?;
    if cleaner.controller.is_none() {
        if !session.cluster.feature_set.has_tools_of_3_0_1() {
            return Err(ENOTCONN.into());
        }
        let host = &session.cluster[node].name;
        cleaner.output.error(&format!("Dry run: skipping fail of {id} on {host} due to CIB_file"));
        return Ok(());
    }
    cleaner.send(Request::Fail, id, node)?;
    cleaner.wait_for_replies()
}
