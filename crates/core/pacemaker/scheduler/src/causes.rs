//! The causes of score changes and refusals: their wording, origins and remedies.

use cib_status::Hold;
use pcmk_types::boolean::is_true;
use pcmk_types::score::{INFINITY, parse_score};
use sched_model::node::Capacity;
use sched_model::options::HealthStrategy;
use sched_model::reasons::Cause;
use sched_model::role::{Discovery, MultiplyActive};
use sched_model::{Cluster, NodeIdx, ResourceKind, Role, RscFlags, RscIdx};

use crate::assignment::found_promotions::is_score_presumed;
use crate::common::nodes::fencing_hold;
use crate::common::resources::{has_managed_resource, lineage, parent_entry};
use crate::constraints::{ColocationIdx, Colocations, Location, Locations};

/// The remedy for a location constraint of which nothing more is known.
pub(crate) const LIFT_RESTRICTION: &str =
    "To lift the restriction, change or remove the location constraint.";

pub(crate) fn stickiness(cluster: &Cluster, rsc: RscIdx, stickiness: i32) -> Cause {
    Cause::new("stickiness", format!("resource-stickiness={stickiness}"))
        .with_resource_origin(cluster, rsc)
}

/// [SCHED-96] The cause of a ban from a node that could not be unfenced.
pub(crate) fn failed_unfencing(cluster: &Cluster, node: NodeIdx) -> Cause {
    let name = &cluster[node].name;
    Cause::new("unfencing", format!("{name} must be unfenced first"))
        .with_node_origin(cluster, node)
        .with_remedy(format!("Repair the fence device, and run `stonith_admin --unfence {name}`."))
}

/// The cause of a ban because of the fail count on a node.
pub(crate) fn failures(cluster: &Cluster, rsc: RscIdx, node: NodeIdx) -> Cause {
    let threshold = cluster[rsc].migration_threshold;
    let name = &cluster[node].name;
    let last_failure = cluster.last_failure_cause(rsc, node);
    let count = cluster.possessive(rsc, "fail count");
    let start_failures = format!("fail-count-{}#start_0", cluster[rsc].def.id);
    let is_fatal = cluster.own_attr(node, &start_failures).and_then(parse_score) == Some(INFINITY);
    let text = match last_failure {
        // Without a threshold, a single failed start or stop has banned the resource, so that
        // failure is the cause.
        Some(failure) if threshold >= INFINITY => failure.text.clone(),
        Some(failure) if is_fatal => format!("{} (start-failure-is-fatal)", failure.text),
        None if threshold >= INFINITY => format!("{count} on {name} is INFINITY"),
        _ => format!("{count} on {name} reached migration-threshold={threshold}"),
    };
    let cause = Cause::new("failures", text)
        .with_resource_origin(cluster, rsc)
        .with_origins_of(last_failure);
    if last_failure.is_some() {
        return cause;
    }
    let cleanup = cluster.cleanup_command(rsc);
    let cause = cause.with_remedy(format!("To clear the fail count, run {cleanup}."));
    let history_name = cluster[rsc].history_name.as_deref().unwrap_or(&cluster[rsc].id);
    match cluster.last_entry(name, history_name) {
        Some(entry) => cause.with_history_origin(name, &entry),
        None => cause,
    }
}

pub(crate) fn shutdown_lock(cluster: &Cluster, rsc: RscIdx, lock: NodeIdx) -> Cause {
    let (id, name) = (&cluster[rsc].def.id, &cluster[lock].name);
    let limit = match cluster.options.shutdown_lock_limit {
        0 => "",
        _ => " or shutdown-lock-limit has passed",
    };
    let text =
        format!("it is locked to {name} until it can start there again{limit} (shutdown-lock)");
    let remedy = format!("To release the lock, run `crm_resource --refresh -r {id} -N {name}`.");
    Cause::new("shutdown-lock", text)
        .with_resource_origin(cluster, rsc)
        .with_node_origin(cluster, lock)
        .with_remedy(remedy)
}

/// The cause that ties each instance of a bundle's primitive to the node of its replica.
pub(crate) fn bundle(cluster: &Cluster, bundle: RscIdx) -> Cause {
    let text = format!("each replica of bundle {} runs its own instance", cluster[bundle].id);
    Cause::new("bundle", text).with_resource_origin(cluster, bundle)
}

/// The cause that stops the instances beyond `clone-max` or `replicas`.
pub(crate) fn instance_limit(cluster: &Cluster, collective: RscIdx) -> Cause {
    let text = format!("{} already has all its instances", cluster[collective].id);
    Cause::new("instances", text).with_resource_origin(cluster, collective)
}

/// The cause of a ban from a node that has less free capacity than `needed`.
pub(crate) fn capacity(cluster: &Cluster, rsc: RscIdx, node: NodeIdx, needed: &Capacity) -> Cause {
    let amounts: Vec<String> = needed.iter().map(|(name, n)| format!("{name}={n}")).collect();
    let is_alone = *needed == cluster[rsc].utilization;
    let subject = if is_alone { "it needs" } else { "it and its colocated resources need" };
    let text = format!("{subject} more capacity ({}) than is left", amounts.join(", "));
    let remedy = "Raise the capacity of a node, or lower the utilization of its resources.";
    let cause = Cause::new("capacity", text)
        .with_resource_origin(cluster, rsc)
        .with_node_origin(cluster, node);
    Cause { takes_nodes: true, ..cause.with_remedy(remedy) }
}

pub(crate) fn promotion(cluster: &Cluster, instance: RscIdx) -> Cause {
    let kind = if is_score_presumed(cluster, instance) { "presumed " } else { "" };
    let text = format!("the {kind}promotion score of {}", cluster[instance].id);
    Cause::new("promotion", text).with_resource_origin(cluster, instance)
}

/// Why a resource's next role is `Stopped`.
pub(crate) fn stopped(cluster: &Cluster, rsc: RscIdx) -> Cause {
    if let Some(cause) = target_role(cluster, rsc, Role::Stopped) {
        return cause;
    }
    let mut cause = Cause::new("role", "it must be stopped").with_resource_origin(cluster, rsc);
    for node in &cluster.node_order {
        if let Some(failure) = cluster.last_failure_cause(rsc, *node) {
            cause.text = "it must stay stopped after a failure".to_owned();
            cause = cause.with_origins_of(Some(failure));
        }
    }
    Cause { is_derived: true, ..cause }
}

/// The cause that cites a resource's `target-role`, or `None` unless that is `role`.
pub(crate) fn target_role(cluster: &Cluster, rsc: RscIdx, role: Role) -> Option<Cause> {
    let holder = meta_owner(cluster, rsc, "target-role", |word| Role::parse(Some(word)) == role)?;
    let (id, word) = (&cluster[holder].def.id, role.text());
    let text = if holder == rsc {
        format!("its target-role is {word}")
    } else {
        format!("the target-role of {id} is {word}")
    };
    let goal = if role == Role::Stopped { "start it" } else { "allow promotion" };
    let remedy = set_meta_remedy(cluster, goal, holder, ("target-role", "Started"));
    Some(Cause::new("role", text).with_resource_origin(cluster, rsc).with_remedy(remedy))
}

/// The outermost resource from which `rsc` inherits a matching meta-attribute, or `rsc` itself.
/// That is the resource whose configuration the administrator must change. `None` if `rsc` has no
/// matching value.
fn meta_owner(
    cluster: &Cluster,
    rsc: RscIdx,
    name: &str,
    matches: impl Fn(&str) -> bool,
) -> Option<RscIdx> {
    lineage(cluster, rsc).take_while(|rsc| cluster[*rsc].meta(name).is_some_and(&matches)).last()
}

/// The advice to change a meta-attribute of `holder`. Without `--force`, the command would also
/// overwrite the values that the members of a group have themselves.
fn set_meta_remedy(
    cluster: &Cluster,
    goal: &str,
    holder: RscIdx,
    (name, value): (&str, &str),
) -> String {
    let def = &cluster[holder].def;
    let is_set_by_member = def.kind == ResourceKind::Group
        && def.children.iter().any(|it| it.meta.names().any(|it| it == name));
    let (id, force) = (&def.id, if is_set_by_member { " --force" } else { "" });
    format!("To {goal}, run `crm_resource -r {id} --meta -p {name} -v {value}{force}`.")
}

pub(crate) fn stop_all(cluster: &Cluster) -> Cause {
    let remedy = "To start resources, run `crm_attribute --name stop-all-resources --delete`.";
    option(cluster, "stop-all-resources").with_remedy(remedy)
}

pub(crate) fn no_quorum() -> Cause {
    Cause::new("option", "this partition has no quorum")
        .with_remedy("Start or reconnect the missing nodes; `corosync-quorumtool` shows the votes.")
}

/// The ID of the rule that has turned maintenance mode on, if only one option set can do so.
pub fn maintenance_rule(cluster: &Cluster) -> Option<&str> {
    let options = cluster.document.root().child("configuration")?.child("crm_config")?;
    let enables = |pair: ha_xml::NodeRef<'_>| {
        pair.attr("name") == Some("maintenance-mode") && is_true(pair.attr("value"))
    };
    let mut sets = options.elements().filter(|set| set.elements().any(enables));
    let set = sets.next().filter(|_| cluster.options.maintenance && sets.next().is_none())?;
    set.child("rule")?.xml_id()
}

/// Whether a cluster node has shut down cleanly without stopping its resources.
fn has_left_resources(cluster: &Cluster, node: NodeIdx) -> bool {
    let state = &cluster[node];
    !(state.online || state.unclean || state.is_remote() || state.running.is_empty())
}

/// The sentences that follow the advice to end the maintenance of `node`, or of the whole cluster, if
/// that would fence a node or stop a resource. Each begins with a space.
pub fn maintenance_caveat(cluster: &Cluster, node: Option<NodeIdx>) -> String {
    shutdown_caveat(cluster, node) + &ticket_caveat(cluster)
}

/// A restart of the whole cluster erases the tickets, while their resources keep running.
fn ticket_caveat(cluster: &Cluster) -> String {
    let missed = cluster.tickets.iter().filter(|(_, ticket)| ticket.is_missed);
    let caveat = |name| {
        format!(
            " Grant ticket {name} first if no other site holds it: its loss-policy applies when the \
             maintenance ends."
        )
    };
    missed.map(|(name, _)| caveat(name)).collect()
}

fn shutdown_caveat(cluster: &Cluster, node: Option<NodeIdx>) -> String {
    let is_at_risk = |it: &&NodeIdx| {
        node.map_or(!cluster[**it].maintenance, |node| node == **it)
            && has_left_resources(cluster, **it)
    };
    let at_risk = cluster.node_order.iter().filter(is_at_risk);
    let (removed, listed): (Vec<_>, Vec<_>) =
        at_risk.map(|it| &cluster[*it]).partition(|it| cib_status::is_spare_id(&it.id));
    if removed.is_empty() && listed.is_empty() || !cluster.options.fencing_enabled {
        return String::new();
    }
    let names = Vec::from_iter(listed.iter().map(|it| &*it.name)).join(", ");
    let start = (!names.is_empty()).then(|| format!(" Start Pacemaker on {names} first"));
    let confirmations = removed.iter().map(|it| {
        format!(" Stop the services on {0} and run `stonith_admin --confirm {0}` first", it.name)
    });
    let steps = Vec::from_iter(start.into_iter().chain(confirmations)).join(".");
    format!("{steps}: a node that has left resources running is fenced when the maintenance ends.")
}

/// Why the cluster does not manage a resource.
pub(crate) fn unmanaged(cluster: &Cluster, rsc: RscIdx) -> Cause {
    let cause = |text: &str| Cause::new("unmanaged", text).with_resource_origin(cluster, rsc);
    let resource = &cluster[rsc];
    if cluster.options.fencing_enabled && !cluster.options.has_fence_device {
        return cause("fencing is enabled (stonith-enabled), but no fence device is configured")
            .with_origins_of(Some(&option(cluster, "stonith-enabled")))
            .with_remedy("Configure a fence device.");
    }
    if let Some(rule) = maintenance_rule(cluster) {
        return cause(&format!("the cluster is in maintenance mode while rule {rule} applies"))
            .with_config_origin(rule)
            .with_remedy(format!("To end it earlier, change rule {rule}."));
    }
    if cluster.options.maintenance {
        return cause("the cluster is in maintenance mode")
            .with_origins_of(Some(&option(cluster, "maintenance-mode")))
            .with_remedy(format!(
                "To end it, run `crm_attribute --name maintenance-mode --delete`.{}",
                maintenance_caveat(cluster, None)
            ));
    }
    if resource.is(RscFlags::BLOCKED) {
        return blocked(cluster, rsc);
    }
    if let Some(node) = resource.running_on.iter().find(|node| cluster[**node].maintenance) {
        return unavailable(cluster, *node);
    }
    if resource.is(RscFlags::REMOVED) && !cluster.options.stop_removed {
        return cause("it is not in the configuration, and stop-orphan-resources is false");
    }
    // A guest's connection is implicit, and inherits the setting from its virtual machine.
    let owners =
        resource.container.filter(|_| resource.is_remote_connection).into_iter().chain([rsc]);
    for (name, value) in [("maintenance", true), ("is-managed", false)] {
        let holder_of = |owner| meta_owner(cluster, owner, name, |word| is_true(word) == value);
        if let Some(holder) = owners.clone().find_map(holder_of) {
            let id: &str = &cluster[holder].def.id;
            let subject = if holder == rsc { "it" } else { id };
            let setting = (name, &*(!value).to_string());
            let mut remedy = set_meta_remedy(cluster, "manage it again", holder, setting);
            if resource.def.has_only_disabled_monitors() {
                remedy += " Its monitors have enabled=false, so enable them too.";
            }
            return cause(&format!("{subject} is unmanaged ({name}={value})")).with_remedy(remedy);
        }
    }
    cause("it is unmanaged")
}

/// Why a resource is blocked until the administrator intervenes.
fn blocked(cluster: &Cluster, rsc: RscIdx) -> Cause {
    if let Some(ticket) = cluster.reasons.as_ref().and_then(|ledger| ledger.frozen.get(&rsc)) {
        let text = format!("{} (loss-policy=freeze)", ticket.text);
        return Cause::new("unmanaged", text).with_origins_of(Some(&**ticket));
    }
    let resource = &cluster[rsc];
    let mut nodes = resource.running_on.iter().chain(&cluster.node_order);
    let failure = nodes.find_map(|node| cluster.last_failure_cause(rsc, *node));
    let is_multiple =
        resource.running_on.len() > 1 && resource.multiply_active == MultiplyActive::Block;
    let (id, cleanup) = (&resource.def.id, cluster.cleanup_command(rsc));
    let (text, remedy) = match failure {
        _ if is_multiple => (
            "it is active on more than one node (multiple-active=block)",
            format!("Stop it on all nodes but one, then run `crm_resource --refresh -r {id}`."),
        ),
        Some(failure) => {
            (failure.text.as_str(), format!("Make sure that it is stopped, then run {cleanup}."))
        }
        None => (
            "a related resource is multiply active",
            "`systole why` without a name shows which one.".to_owned(),
        ),
    };
    Cause::new("unmanaged", text)
        .with_resource_origin(cluster, rsc)
        .with_origins_of(failure)
        .with_remedy(remedy)
}

/// Why nothing can run on a node.
pub(crate) fn unavailable(cluster: &Cluster, node: NodeIdx) -> Cause {
    let details = &cluster[node];
    let name = &details.name;
    let run = |command: String| Some(format!("To use {name} again, run `{command}`."));
    let hold = fencing_hold(cluster, node).filter(|_| details.unclean && cluster.can_fence(node));
    let held = hold.map(|it| format!("unclean, and will not be fenced because {}", it.reason));
    let (state, remedy) = if let Some(held) = &held {
        (held.as_str(), hold.map(|it| it.remedy.clone()))
    } else if details.unclean && cluster.can_fence(node) && !has_managed_resource(cluster) {
        let remedy =
            format!("Let the cluster manage a resource, or run `stonith_admin --reboot {name}`.");
        (
            "unclean, but is not fenced while no resource is managed",
            Some(remedy + &ticket_caveat(cluster)),
        )
    } else if details.unclean && cluster.can_fence(node) {
        ("unclean and will be fenced", None)
    } else if details.unclean && !cluster.quorate && !details.online {
        // The node may be healthy and have quorum, so the remedy must not touch it.
        ("in an unknown state", no_quorum().remedy)
    } else if details.unclean && !cluster.quorate {
        ("unclean and cannot be fenced", no_quorum().remedy)
    } else if details.unclean {
        let confirm = format!("power {name} off and then run `stonith_admin --confirm {name}`");
        ("unclean and cannot be fenced", Some(format!("Configure fencing, or {confirm}.")))
    } else if details.pending {
        pending_state(cluster, node)
    } else if let Some(host) = cluster.guest_host_in_maintenance(node) {
        ("in maintenance with its host", unavailable(cluster, host).remedy)
    } else if details.maintenance && !is_true(cluster.own_attr(node, "maintenance")) {
        let state = match details.connection.filter(|it| cluster[*it].running_on.is_empty()) {
            Some(_) => "disconnected and in maintenance, because its connection is unmanaged",
            None => "in maintenance, because its connection is unmanaged",
        };
        (state, details.connection.and_then(|it| unmanaged(cluster, it).remedy))
    } else if details.maintenance {
        let is_transient = cluster.node_state(node).is_some_and(|state| {
            state
                .0
                .descendants()
                .any(|it| it.is("nvpair") && it.attr("name") == Some("maintenance"))
        });
        let lifetime = if is_transient { " --lifetime reboot" } else { "" };
        let remedy = run(format!("crm_attribute -N {name}{lifetime} --name maintenance --delete"));
        ("in maintenance", remedy.map(|it| it + &maintenance_caveat(cluster, Some(node))))
    } else if details.standby_onfail {
        ("in standby after a failure", run(format!("crm_resource --cleanup -N {name}")))
    } else if details.standby {
        ("in standby", run(format!("crm_standby -N {name} --delete")))
    } else if details.online {
        ("shutting down", None)
    } else {
        let is_at_risk = cluster.options.fencing_enabled
            && cluster.options.maintenance
            && has_left_resources(cluster, node);
        let caveat = if is_at_risk { " It is fenced if the maintenance ends first." } else { "" };
        ("offline", Some(format!("To use {name}, bring it online.{caveat}")))
    };
    let cause = Cause::new("node", format!("{name} is {state}")).with_node_origin(cluster, node);
    let ledger = cluster.reasons.iter().filter(|_| details.standby_onfail);
    let failures = ledger.flat_map(|ledger| ledger.failures_on(node));
    let cause = failures.fold(cause, |cause, (_, failure)| cause.with_origins_of(Some(failure)));
    Cause { remedy, is_derived: true, ..cause }
}

/// A cause that cites a cluster option and its value.
pub(crate) fn option(cluster: &Cluster, name: &str) -> Cause {
    let options =
        cluster.document.root().child("configuration").and_then(|it| it.child("crm_config"));
    let mut all = options.into_iter().flat_map(ha_xml::NodeRef::descendants);
    let pair = all.find(|pair| pair.is("nvpair") && pair.attr("name") == Some(name));
    let value = pair.and_then(|pair| pair.attr("value")).unwrap_or("not set");
    let cause = Cause::new("option", format!("{name} is {value}"));
    match pair.and_then(|pair| pair.attr("id")) {
        Some(id) => cause.with_config_origin(id),
        None => cause,
    }
}

pub(crate) fn colocation_cause(
    cluster: &Cluster,
    colocations: &Colocations,
    index: ColocationIdx,
) -> Cause {
    let colocation = &colocations[index];
    let (dependent, primary) = (&cluster[colocation.dependent], &cluster[colocation.primary]);
    let relation = if colocation.score < 0 { "away from" } else { "with" };
    let pair = format!("{} {relation} {}", dependent.id, primary.id);
    let id = colocation.source.and_then(|source| cluster.document.node(source).attr("id"));
    let cause = match id {
        Some(id) => Cause::new("colocation", format!("colocation constraint {id} ({pair})"))
            .with_config_origin(id),
        None => {
            let parent = dependent.parent.filter(|parent| primary.parent == Some(*parent));
            let text = match parent.filter(|parent| cluster[*parent].as_group().is_some()) {
                Some(group) => format!("group {} ({pair})", cluster[group].def.id),
                None => format!("the implicit colocation of {pair}"),
            };
            let cause = Cause::new("together", text);
            cause
                .with_resource_origin(cluster, colocation.dependent)
                .with_resource_origin(cluster, colocation.primary)
        }
    };
    Cause { colocation: Some(index), ..cause }
}

/// The cause that cites a location constraint, a rule in it, or node health.
pub(crate) fn location_cause(cluster: &Cluster, location: &Location) -> Cause {
    let Some(source) = location.source else {
        let mut cause = Cause::new("health", "node health")
            .with_remedy("List the #health attributes with `cibadmin --query | grep '#health'`.");
        let options = &cluster.options;
        if options.health == HealthStrategy::Progressive && options.health_base < 0 {
            cause.text = format!("node health (node-health-base is {})", options.health_base);
            cause = cause.with_remedy("Raise node-health-base, or the #health attributes.");
        }
        for (node, _) in &location.nodes {
            cause = cause.with_node_origin(cluster, *node);
        }
        return cause;
    };
    let source = cluster.document.node(source);
    let id = source.attr("id").unwrap_or_default();
    // A rule on a node attribute, such as ping's, usually reacts to a fault as intended.
    let expressions = source.descendants().filter(|element| element.is("expression"));
    let mut attributes = expressions.filter_map(|expression| expression.attr("attribute"));
    let attribute = attributes.find(|name| !name.starts_with('#'));
    let remedy = |constraint: &str| {
        if constraint.starts_with("cli-ban-") || constraint.starts_with("cli-prefer-") {
            // The scheduler applies a constraint on a member of a clone to that clone.
            let named = source.attr("rsc").or_else(|| source.parent()?.attr("rsc"));
            let rsc = named.unwrap_or(&cluster[location.rsc].def.id);
            format!("To undo the move or ban, run `crm_resource --clear -r {rsc}`.")
        } else if attribute.is_some_and(|name| name.contains('%')) {
            "Check the rule's node attributes with `crm_mon -1 -A`, or change the rule.".to_owned()
        } else if let Some(name) = attribute {
            format!("Check the node attribute {name} with `crm_mon -1 -A`, or change the rule.")
        } else {
            LIFT_RESTRICTION.to_owned()
        }
    };
    if !source.is("rule") {
        let cause = Cause::new("location", format!("location constraint {id}"));
        return cause.with_config_origin(id).with_remedy(remedy(id));
    }
    let constraint = source.parent().filter(|parent| parent.is("rsc_location"));
    match constraint.and_then(|constraint| constraint.attr("id")) {
        Some(constraint) => {
            let text = format!("rule {id} of location constraint {constraint}");
            Cause::new("rule", text)
                .with_config_origin(id)
                .with_config_origin(constraint)
                .with_remedy(remedy(constraint))
        }
        None => {
            Cause::new("rule", format!("rule {id}")).with_config_origin(id).with_remedy(remedy(id))
        }
    }
}

/// The cause of a ban by `resource-discovery=exclusive`, with the constraints that set it.
pub(crate) fn exclusive_cause(cluster: &Cluster, locations: &Locations, rsc: RscIdx) -> Cause {
    let text = "it can run only on nodes with resource-discovery=exclusive";
    let top = cluster.uber_parent(rsc);
    let exclusive = locations.iter().filter(|location| {
        location.discovery == Discovery::Exclusive && (location.rsc == rsc || location.rsc == top)
    });
    let ids = exclusive.filter_map(|location| cluster.document.node(location.source?).attr("id"));
    ids.fold(
        Cause::new("exclusive", text).with_resource_origin(cluster, rsc),
        Cause::with_config_origin,
    )
}

/// Why an instance of a clone or bundle is banned from a node.
pub(crate) fn no_instance_cause(cluster: &Cluster, instance: RscIdx, node: NodeIdx) -> Cause {
    let top = cluster[instance].parent.unwrap_or(instance);
    let (id, name) = (&cluster[top].id, &cluster[node].name);
    if !cluster.is_available(node) {
        return unavailable(cluster, node);
    }
    let cause = |text: String| Cause::new("instances", text).with_resource_origin(cluster, top);
    if parent_entry(cluster, instance, node).is_none_or(|entry| entry.score < 0) {
        Cause { is_derived: true, ..cause(format!("{id} cannot run on {name}")) }
    } else {
        Cause { takes_nodes: true, ..cause(format!("{id} has reached its instance limit")) }
    }
}

/// The cause that cites a hold of the planner.
pub(crate) fn from_hold(cluster: &Cluster, hold: &Hold) -> Cause {
    let cause = Cause::new("hold", &*hold.reason).with_remedy(&*hold.remedy);
    match hold.node().and_then(|name| cluster.node_named(name)) {
        Some(node) => cause.with_node_origin(cluster, node),
        None => cause,
    }
}

/// The state of a member whose controller has not joined, and the remedy.
fn pending_state(cluster: &Cluster, node: NodeIdx) -> (&'static str, Option<String>) {
    const JOINING: &str = "still joining the cluster";
    let (details, name) = (&cluster[node], &cluster[node].name);
    if cluster.node_state(node).is_some_and(cib_status::NodeState::has_controller) {
        return (JOINING, Some(format!("Wait for {name} to join, or else read its log.")));
    }
    let state =
        if details.expected_up { JOINING } else { "not running Pacemaker, or is still joining" };
    (state, Some(format!("Make sure that Pacemaker runs on {name}.")))
}

/// [SCHED-145] The cause of a ban that ends when a remote node is connected.
pub(crate) fn unconnected(cluster: &Cluster, node: NodeIdx) -> Cause {
    let name = &cluster[node].name;
    Cause::new("node", format!("{name} has yet to be connected"))
        .with_node_origin(cluster, node)
        .with_remedy(format!("Wait for the connection, which needs pacemaker_remote on {name}."))
}
