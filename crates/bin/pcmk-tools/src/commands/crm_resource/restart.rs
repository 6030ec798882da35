//! What takes as long as the cluster does: restarting a resource, and waiting until
//! there is nothing more to do.

use std::time::{Duration, Instant};

use cib_status::{Entry, History};
use ha_xml::{Document, NodeRef};
use pcmk_types::codes::{ExitCode, ReturnCode};
use pcmk_types::options::cluster::DC_VERSION;
use pcmk_types::{Task, ocf};
use sched_model::{ActionFlags, Cluster, Kind, RscFlags, RscIdx, Whence};
use scheduler::{Plan, Telling};

use super::options::Asked;
use super::session::{Scene, open_cib, query, read};
use super::poller::Waiting;
use super::{End, parameters, location};
use crate::cib_source::Place;
use crate::commands::crm_simulate::outcome;
use crate::output::Output;
use crate::resources::{BaseName, find};

/// As long as the reference takes to look at a start for the first time.
const QUICK_FAILURE: Duration = Duration::from_secs(2);
/// How long is waited for a cluster where nothing else is said.
const LONG: Duration = Duration::from_secs(3600);
const ETIME: ReturnCode = ReturnCode(62);
const EAGAIN: ReturnCode = ReturnCode(11);
const ENXIO: ReturnCode = ReturnCode(6);

fn refused(code: ReturnCode) -> End {
    End::code(code.exit())
}

/// `--wait`
pub(super) fn wait(asked: &Asked, output: &mut Output) -> Result<ExitCode, End> {
    let mut cib = open_cib()?;
    let given = u64::try_from(asked.timeout_ms).ok().filter(|ms| *ms > 0);
    let end = Instant::now() + given.map_or(LONG, Duration::from_millis);
    let mut warned = asked.quiet;
    let mut waiting = Waiting::begin(asked.quiet);
    // What the command before this one has ordered may still be on its way to the CIB.
    let mut was_busy = matches!(Place::of_environment(), Place::Live);
    loop {
        let document = query(&mut cib).map_err(|code| {
            let (text, number) = (code.text(), code.0);
            output.error(&format!("Could not obtain the current CIB: {text} ({number})"));
            refused(code)
        })?;
        let mut left = at_work(document.root());
        let cluster = read(planner::predicted(&document, super::session::view()))?;
        if !warned
            && cluster.options.raw(&DC_VERSION) != crate::common::dc_version(cluster.feature_set)
        {
            output.info("warning: wait option may not work properly in mixed-version cluster");
            warned = true;
        }
        let plan = crate::planning::plan(cluster, Telling::default());
        let pending = pending_actions(&plan);
        left.extend(pending.iter().rev().map(|(_, action)| action.clone()));
        let is_late = Instant::now() >= end;
        // What the last action has caused, a score or a fail count, comes a moment after its end.
        if left.is_empty() && (!was_busy || is_late) {
            return Ok(ExitCode::OK);
        }
        if is_late {
            output.info("Pending actions:");
            for (number, action) in pending {
                output.info(&format!("\tAction {number}: {action}"));
            }
            return Err(refused(ETIME));
        }
        was_busy = !left.is_empty();
        waiting.pause(&left);
    }
}

/// The resources with a pending operation. A node that has left will never report a result.
fn at_work(cib: NodeRef<'_>) -> Vec<String> {
    let states = cib.child("status").into_iter().flat_map(NodeRef::elements);
    let present = states.filter(|state| !matches!(state.attr("crmd"), Some("offline" | "0")));
    let status = present.flat_map(NodeRef::descendants);
    let busy = status.filter(|element| element.is("lrm_resource") && is_under_way(*element));
    busy.map(|resource| resource.xml_id().unwrap_or_default().to_owned()).collect()
}

/// Whether an agent is at work on a resource. What is written when a recurring action is asked
/// for stays behind if it fails at once, or if the resource is stopped before it ran.
fn is_under_way(resource: NodeRef<'_>) -> bool {
    let entries = || History(resource).entries();
    // A failure entry is a result, even if it has the status of a pending operation. A claim is
    // no action, and the plan has its probe.
    let is_open = |entry: &Entry<'_>| {
        entry.rc() == Some(ocf::UNKNOWN) && !entry.is_last_failure() && entry.claim().is_none()
    };
    let is_over = |asked: Entry<'_>| {
        entries().filter(|entry| !is_open(entry)).any(|end| {
            let failed_since = end.key() == asked.key()
                && asked.changed_s().is_some_and(|asked| end.changed_s() >= Some(asked));
            end.transition_key() == asked.transition_key()
                || (asked.is_recurring() && (failed_since || end.task() == Task::Stop))
        })
    };
    entries().filter(is_open).any(|asked| !is_over(asked))
}

/// Actions that the cluster has still to run, with their numbers.
fn pending_actions(plan: &Plan) -> Vec<(usize, String)> {
    let cluster = plan.cluster();
    let actions = cluster.actions.latest_first().enumerate();
    let pending = actions.filter_map(|(at, action)| {
        let action = &cluster.actions[action];
        let waits = action.is(ActionFlags::RUNNABLE)
            && !action.is(ActionFlags::OPTIONAL)
            && !action.is(ActionFlags::PSEUDO)
            && !action.task.eq_ignore_case(&Task::Notify);
        let node = action.node.map(|node| format!("\ton {}", cluster[node].name));
        let number = cluster.actions.len() - at;
        waits.then(|| (number, format!("{}{}", action.key, node.unwrap_or_default())))
    });
    pending.collect()
}

/// A resource that is being restarted.
struct Restart<'a> {
    scene: &'a mut Scene,
    asked: &'a Asked,
    output: &'a mut Output,
    rsc: RscIdx,
    id: String,
    /// What its constraints and attributes are known by.
    name: String,
    /// Only on this node.
    host: Option<String>,
    /// It is stopped by a ban from the node, not by its role.
    by_ban: bool,
    /// The resources whose role is changed for it, and the one that each had to have before.
    roles: Vec<(String, Option<String>)>,
    /// The administrator's own ban from the node, which has the id of ours.
    ban: Option<Document>,
}

/// `--restart`
pub(super) fn restart(
    scene: &mut Scene,
    asked: &Asked,
    output: &mut Output,
) -> Result<ExitCode, End> {
    let named = scene.resource()?;
    let host = scene.node.map(|node| scene.cluster[node].name.to_string());
    let cluster = &scene.cluster;
    let shown = cluster[named].history_name.as_deref().unwrap_or(&cluster[named].id).to_owned();
    let Some(rsc) = running(cluster, named, host.as_deref()) else {
        let place = host.map_or("anywhere".to_owned(), |host| format!("on {host}"));
        output.error(&format!("{shown} is not running {place} and so cannot be restarted"));
        return Err(refused(ENXIO));
    };
    if !cluster[rsc].is(RscFlags::MANAGED) {
        output.error("Unmanaged resources cannot be restarted.");
        return Err(refused(EAGAIN));
    }
    let parent = cluster.uber_parent(named);
    let id = cluster[rsc].id.to_string();
    let mut name = match cluster.is_unique_clone(parent) {
        true => id.clone(),
        false => pcmk_types::key::clone_strip(&id).to_owned(),
    };
    let is_many = matches!(cluster[rsc].kind(), Kind::Clone | Kind::Bundle);
    let in_clone = cluster[parent].kind() == Kind::Clone;
    let by_ban = host.is_some() && (is_many || in_clone);
    if by_ban && !is_many {
        name = cluster[parent].id.to_string();
    }
    let mut restart =
        Restart { scene, asked, output, rsc, id, name, host, by_ban, roles: Vec::new(), ban: None };
    restart.run()
}

/// The resource that runs, of the one that was named: an instance of its clone, or its
/// bundle.
fn running(cluster: &Cluster, named: RscIdx, host: Option<&str>) -> Option<RscIdx> {
    let rsc = if cluster.is_bundled(named) { cluster.outermost(named) } else { named };
    if is_on(cluster, rsc, host) {
        return Some(rsc);
    }
    let parent = cluster.uber_parent(named);
    let base = pcmk_types::key::clone_strip(&cluster[rsc].id);
    let is_instance = |child: &RscIdx| pcmk_types::key::clone_strip(&cluster[*child].id) == base;
    let children = cluster[parent].children.iter();
    // An instance, or a member of an instance that is a group.
    let members = children.clone().flat_map(|child| &cluster[*child].children);
    let mut instances = children.chain(members).copied().filter(is_instance);
    instances.find(|child| cluster[parent].kind() == Kind::Clone && is_on(cluster, *child, host))
}

fn is_on(cluster: &Cluster, rsc: RscIdx, host: Option<&str>) -> bool {
    let nodes = cluster.locations(rsc, Whence::Current);
    match host {
        None => !nodes.is_empty(),
        Some(host) => nodes.iter().any(|node| cluster[*node].name.eq_ignore_ascii_case(host)),
    }
}

/// Resources that run, or run on a node; of groups their members.
fn active(cluster: &Cluster, among: &[RscIdx], host: Option<&str>) -> Vec<String> {
    let mut ids = Vec::new();
    for rsc in among {
        if cluster[*rsc].kind() == Kind::Group {
            ids.extend(active(cluster, &cluster[*rsc].children, host));
        } else if is_on(cluster, *rsc, host) {
            ids.push(cluster[*rsc].id.to_string());
        }
    }
    ids
}

fn without(all: &[String], those: &[String]) -> Vec<String> {
    all.iter().filter(|id| !those.contains(id)).cloned().collect()
}

impl Restart<'_> {
    fn active(&self, host: Option<&str>) -> Vec<String> {
        self.active_in(&self.scene.cluster, host)
    }

    /// A member of a cloned group counts by itself: its clone goes on while it stops.
    fn active_in(&self, cluster: &Cluster, host: Option<&str>) -> Vec<String> {
        let mut ids = active(cluster, &cluster.top, host);
        let is_cloned_group =
            |rsc: RscIdx| cluster[rsc].kind() == Kind::Group && cluster[rsc].parent.is_some();
        if let Some(rsc) = find(cluster, &self.name, BaseName::Anonymous)
            && cluster[rsc].parent.is_some_and(is_cloned_group)
            && running(cluster, rsc, host).is_some()
        {
            ids.push(self.name.clone());
        }
        ids
    }

    /// The started instances inside a bundle. The bundle itself is active with its first container.
    fn bundled_services(&self) -> usize {
        let cluster = &self.scene.cluster;
        let bundle = cluster.outermost(self.rsc);
        let has_started = |rsc: &RscIdx| {
            let resource = &cluster[*rsc];
            resource.kind() == Kind::Primitive
                && !resource.running_on.is_empty()
                && resource.pending_task != Some(Task::Start)
        };
        let is_bundle = cluster[bundle].kind() == Kind::Bundle;
        let (mut open, mut count) = (Vec::from_iter(is_bundle.then_some(bundle)), 0);
        while let Some(rsc) = open.pop() {
            count += usize::from(has_started(&rsc));
            open.extend(&cluster[rsc].children);
        }
        count
    }

    fn run(&mut self) -> Result<ExitCode, End> {
        let host = self.host.clone();
        let (before, services) = (self.active(host.as_deref()), self.bundled_services());
        if let Err(code) = self.stop() {
            let (id, text, number) = (&self.id, code.text(), code.0);
            let text = format!("Could not set target-role for {id}: {text} ({number})");
            self.output.error(&text);
            return Err(refused(code));
        }
        let stopped = self.wait_for_stops(&before);
        if let Err(code) = stopped {
            let _ = self.undo();
            return Err(refused(code));
        }
        if let Err(code) = self.undo() {
            let (id, text, number) = (&self.id, code.text(), code.0);
            let text = format!("Could not unset target-role for {id}: {text} ({number})");
            self.output.error(&text);
            return Err(refused(code));
        }
        self.wait_for_starts(&before, services).map_err(refused)?;
        Ok(ExitCode::OK)
    }

    fn stop(&mut self) -> Result<(), ReturnCode> {
        if let Some(host) = self.host.clone().filter(|_| self.by_ban) {
            self.output.set_quiet(true);
            self.ban =
                location::ban_briefly(self.scene, (&self.name, &host), self.asked, self.output)?;
            return Ok(());
        }
        let of = (self.rsc, self.name.as_str());
        self.roles = parameters::written(self.scene, of, "target-role", self.asked.force);
        // Written small, as the reference does here and nowhere else.
        self.set_role(Some("stopped"))
    }

    fn set_role(&mut self, role: Option<&str>) -> Result<(), ReturnCode> {
        let of = (self.rsc, self.name.as_str());
        parameters::set_meta(self.scene, of, ("target-role", role), self.asked, self.output)
    }

    /// Lets it run again.
    fn undo(&mut self) -> Result<(), ReturnCode> {
        if let Some(host) = self.host.clone().filter(|_| self.by_ban) {
            return location::lift_ban(self.scene, (&self.name, &host), self.ban.take());
        }
        let roles = std::mem::take(&mut self.roles);
        if let [(_, role)] = &roles[..] {
            return self.set_role(role.as_deref());
        }
        // Each gets its own: a member that was disabled stays so, and its group does not.
        let alone = Asked { force: true, ..self.asked.clone() };
        roles.iter().try_for_each(|(id, role)| {
            let rsc = find(&self.scene.cluster, id, BaseName::Every).ok_or(ENXIO)?;
            parameters::set_meta(
                self.scene,
                (rsc, id),
                ("target-role", role.as_deref()),
                &alone,
                self.output,
            )
        })
    }

    fn look(&mut self, what: &str) -> Result<(), ReturnCode> {
        self.scene.refresh().inspect_err(|_| {
            self.output.error(&format!("Could not determine which resources {what}"));
        })?;
        // Places in the tables may have changed.
        if let Some(rsc) = find(&self.scene.cluster, &self.id, BaseName::Anonymous) {
            self.rsc = rsc;
        }
        Ok(())
    }

    fn wait_for_stops(&mut self, before: &[String]) -> Result<(), ReturnCode> {
        self.look("would be stopped")?;
        let host = self.host.clone();
        let then = outcome(&self.scene.cluster).ok_or(ReturnCode::INVALID_TRANSITION);
        let then = then.and_then(|cib| read(cib).map_err(|_| ReturnCode::TRANSFORM_FAILED))?;
        let target = self.active_in(&then, host.as_deref());
        let left = without(before, &target);
        self.output.info(&format!("Waiting for {} resources to stop:", left.len()));
        left.iter().for_each(|id| self.output.info(&format!(" * {id}")));
        self.wait_for(left, "Could not complete shutdown of", |restart| {
            restart.look("were stopped")?;
            Ok(without(&restart.active(host.as_deref()), &target))
        })
    }

    fn wait_for_starts(&mut self, before: &[String], services: usize) -> Result<(), ReturnCode> {
        let host = self.host.clone();
        let left = without(before, &self.active(host.as_deref()));
        self.output.info(&format!("Waiting for {} resources to start again:", left.len()));
        left.iter().for_each(|id| self.output.info(&format!(" * {id}")));
        let before = before.to_vec();
        // A start counts from its beginning: one that fails at once must have had the time to.
        std::thread::sleep(QUICK_FAILURE);
        self.wait_for(left, "Could not complete restart of", move |restart| {
            restart.look("were started")?;
            let left = without(&before, &restart.active(None));
            // A clone runs elsewhere all the time, and any instance may come back in its place.
            let cluster = &restart.scene.cluster;
            let is_back = !restart.by_ban
                || is_on(cluster, cluster.uber_parent(restart.rsc), host.as_deref());
            let is_back = is_back && restart.bundled_services() >= services;
            Ok(if left.is_empty() && !is_back { vec![restart.id.clone()] } else { left })
        })
    }

    /// Waits until nothing is left; as long as something happens within the longest time
    /// that a stop may take, or for `--timeout`.
    fn wait_for(
        &mut self,
        mut left: Vec<String>,
        failure: &str,
        look: impl Fn(&mut Self) -> Result<Vec<String>, ReturnCode>,
    ) -> Result<(), ReturnCode> {
        let given = u64::try_from(self.asked.timeout_ms).ok().filter(|ms| *ms > 0);
        let end = given.map(|ms| Instant::now() + Duration::from_millis(ms));
        let mut waiting = Waiting::begin(self.asked.quiet);
        while !left.is_empty() {
            let before = left.len();
            let step = Instant::now() + self.longest_stop(&left);
            let end = end.unwrap_or(step);
            while !left.is_empty() && Instant::now() < end {
                waiting.pause(&left);
                left = look(self)?;
            }
            if before == left.len() || (given.is_some() && !left.is_empty()) {
                let (id, count) = (&self.id, left.len());
                self.output.error(&format!("{failure} {id}, {count} resources remaining"));
                left.iter().for_each(|id| self.output.info(&format!(" * {id}")));
                return Err(ETIME);
            }
        }
        Ok(())
    }

    /// How long it may take until one of these has stopped.
    fn longest_stop(&self, ids: &[String]) -> Duration {
        const SPARE: Duration = Duration::from_secs(5);
        let cluster = &self.scene.cluster;
        let found = ids.iter().filter_map(|id| find(cluster, id, BaseName::Nothing));
        let longest = found.map(|rsc| stop_timeout_ms(cluster, rsc)).max().unwrap_or(0);
        Duration::from_millis(longest) + SPARE
    }
}

fn stop_timeout_ms(cluster: &Cluster, rsc: RscIdx) -> u64 {
    let resource = &cluster[rsc];
    if !resource.children.is_empty() {
        let children = resource.children.iter();
        return children.map(|child| stop_timeout_ms(cluster, *child)).max().unwrap_or(0);
    }
    super::execute::timeout_ms(cluster, rsc, "stop")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_busy(entries: &[(&str, &str, &str, &str)]) -> bool {
        let entry = |(operation, interval, code, key): &(&str, &str, &str, &str)| {
            format!(
                "<lrm_rsc_op operation=\"{operation}\" interval=\"{interval}\" \
                 rc-code=\"{code}\" transition-key=\"{key}\"/>"
            )
        };
        let entries: String = entries.iter().map(entry).collect();
        is_busy_on("online", &entries)
    }

    fn is_busy_on(crmd: &str, entries: &str) -> bool {
        let cib = format!(
            "<cib><status><node_state crmd='{crmd}'><lrm_resource>{entries}</lrm_resource>\
             </node_state></status></cib>"
        );
        !at_work(Document::parse(cib.as_bytes()).unwrap().root()).is_empty()
    }

    #[test]
    fn a_monitor_that_cannot_complete_is_not_waited_for() {
        let entry = |id: &str, time: u32| {
            format!(
                "<lrm_rsc_op id='{id}' operation_key='a_monitor_1000' interval='1000' \
                 rc-code='193' transition-key='{id}' last-rc-change='{time}'/>"
            )
        };
        let pending = entry("a_monitor_1000", 50);
        assert!(is_busy_on("online", &pending) && !is_busy_on("offline", &pending));
        let failed_at = |time| format!("{pending}{}", entry("a_last_failure_0", time));
        assert!(is_busy_on("online", &failed_at(49)) && !is_busy_on("online", &failed_at(50)));
    }

    #[test]
    fn what_a_failed_monitor_leaves_behind_is_not_waited_for() {
        let asked = ("monitor", "4000", "193", "1:2");
        assert!(is_busy(&[("start", "0", "0", "1:1"), asked]));
        assert!(!is_busy(&[("start", "0", "0", "1:1"), asked, ("monitor", "4000", "1", "1:2")]));
        assert!(!is_busy(&[("stop", "0", "0", "1:3"), asked]));
        assert!(is_busy(&[("stop", "0", "193", "1:3"), asked]));
        assert!(is_busy(&[("stop", "0", "0", "1:3"), ("start", "0", "193", "1:4")]));
    }
}
