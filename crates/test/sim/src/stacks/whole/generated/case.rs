//! A test case: a configuration, the machines that run it, and the steps that disturb it.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use pcmk_types::FeatureSet;
use pcmk_types::score::readable_score;
use sansio::observe::Node;
use scenario::PowerMode;

use super::config::{Config, Constraint, NodeKind, Options, Resource, Role, Verb};

#[derive(Clone, Debug, PartialEq)]
pub(super) struct Case {
    /// The seed of the world's timing.
    pub seed: u64,
    pub config: Config,
    pub site: Site,
    pub steps: Vec<Step>,
}

/// The properties of the machines that the CIB does not describe.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Site {
    pub traits: BTreeSet<Trait>,
    pub feature_set: Option<FeatureSet>,
    /// The nodes that do not start the whole stack at first.
    pub initially: BTreeMap<Node, Software>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Trait {
    /// Corosync runs totem instead of the ideal ring.
    Totem,
    /// The controller lacks Systole's extensions of the join protocol.
    UpstreamPeer(Node),
    NoSbd(Node),
    /// A node that is fenced starts only this software when it boots.
    BootsInto(Software),
    /// The fence agent returns after its target has booted.
    LateFenceAgent,
    SlowRespawn,
    SlowScheduler,
    SlowMessages,
    /// Monitors take seconds, and agents tend to exit just when a controller changes its state.
    RacingAgents,
    /// Agents write a node attribute during each change of role, as database agents do.
    AgentsSetAttributes,
    /// The only steps are a guest's live migration and an abort, which must interrupt nothing in it.
    KeepsGuest,
    /// The incidents in the event journals are compared with the truth.
    Timeline,
    /// The forecast of each edit and crash is compared with the truth. As a forecast assumes,
    /// promotion scores are constant, and a fenced node stays down.
    Forecast,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Software {
    #[default]
    Nothing,
    Corosync,
    Everything,
}

#[derive(Clone, Debug, PartialEq)]
pub(super) struct Step(pub Trigger, pub Action);

/// When a step happens, counted from the previous one. If the cluster settles first, the step
/// happens then.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Trigger {
    Settled,
    AfterMs(u64),
    /// While an agent runs the action with this index. Recurring monitors do not count.
    DuringAction(u32),
    /// When that agent has exited, and its result has not reached the DC yet.
    AfterAction(u32),
    DuringVerb(Verb),
    /// When a controller enters this state.
    InState(&'static str),
}

#[derive(Clone, Debug, PartialEq)]
pub(super) enum Target {
    Node(Node),
    Dc,
    /// The node of the latest action.
    Acting,
    /// The node with the primitive's highest role.
    Holder(Which),
}

#[derive(Clone, Debug, PartialEq)]
pub(super) enum Which {
    Id(String),
    /// The primitive of the latest action.
    Acting,
}

#[derive(Clone, Debug, PartialEq)]
pub(super) enum Action {
    PowerOff(Target),
    /// Powers off a remote node together with the cluster node that hosts its connection.
    PowerOffWithHost(Node),
    Isolate(Target),
    FreezeMs(Target, u64),
    Kill(Target, &'static str),
    PauseMs(Target, &'static str, u64),
    BreakFencingS(PowerMode, u64),
    /// The service fails by itself, and its monitor returns this code.
    Crash(Which, i32),
    /// The next recurring monitor fails once, although the service keeps working.
    FalseAlarm(Which),
    /// No service may be interrupted until a failure or a step that is not routine work.
    ExpectNoStop,
    /// The next such action returns this code, or hangs.
    FailNext(Which, Verb, Option<i32>),
    /// The fault hits the container of the replica with the highest role.
    Container(Which, ContainerFault),
    /// The agents on this node raise their promotion scores above all others.
    RaiseScores(Target),
    /// Ends every fault and starts every node.
    Repair,
    /// Starts or stops a node's services cleanly.
    Run(Target, Software),
    StopCluster,
    Edit(Edit),
    Refresh(Which, Target),
    RefreshNode(Target),
    Cleanup,
    /// Pushes a saved copy of the whole CIB, as `cibadmin --replace` does.
    ReplaceCib,
    /// Changes an attribute that no rule uses, which aborts the transition.
    SetAttribute,
    GrantTicket(bool),
    /// Grants the ticket with a lease that is not renewed. No campaign draws this.
    #[cfg(test)]
    LeaseTicketS(u64),
    Fence(Target),
    AddNode(Node),
    RemoveNode(Node),
    RenameNode(Node),
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum ContainerFault {
    /// `pacemaker-remoted` exits, which ends the container.
    Exit,
    PauseMs(u64),
    /// The next such action of the container returns this code, or hangs.
    FailNext(Verb, Option<i32>),
}

/// A change of the configuration. `None` removes an option.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Edit {
    Property(&'static str, Option<&'static str>),
    Meta(Which, &'static str, Option<&'static str>),
    NodeAttribute(Target, &'static str, Option<&'static str>),
    Locate(Which, Target, Role, i32),
    ClearBans,
    Create(Resource),
    Delete(Which),
    ChangeService(Which),
    ChangeReloadable(Which),
    ChangeInterval(Which),
}

impl Site {
    pub(super) fn has(&self, wanted: Trait) -> bool {
        self.traits.contains(&wanted)
    }
}

fn words(options: &Options) -> String {
    options.iter().map(|(name, value)| format!(" {name}={value}")).collect()
}

impl fmt::Display for Case {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { config, site, .. } = self;
        let mut lines = Vec::new();
        for (id, node) in &config.nodes {
            let mut line = format!("node {id}{}", words(&node.attributes));
            line.extend((node.kind != NodeKind::Cluster).then(|| format!(" {:?}", node.kind)));
            line.extend((node.capacity > 0).then(|| format!(" cpu={}", node.capacity)));
            line.extend(site.initially.get(id).map(|it| format!(", at first running {it:?}")));
            lines.push(line);
        }
        lines.extend(site.feature_set.map(|it| format!("feature set {it}")));
        lines.extend(site.traits.iter().map(|it| format!("site {it:?}")));
        lines.push(format!("fencing {:?}{}", config.fencing, words(&config.device_options)));
        for (name, options) in [
            ("property", &config.properties),
            ("rsc_defaults", &config.rsc_defaults),
            ("op_defaults", &config.op_defaults),
        ] {
            lines.extend((!options.is_empty()).then(|| format!("{name}{}", words(options))));
        }
        lines.extend(config.notations.iter().map(|it| format!("written with {it:?}")));
        lines.extend(config.resources.iter().map(Resource::to_string));
        lines.extend(config.constraints.iter().map(Constraint::to_string));
        lines.extend(self.steps.iter().zip(1..).map(|(step, number)| format!("{number}. {step}")));
        lines.iter().try_for_each(|line| writeln!(f, "    {line}"))
    }
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self(trigger, Action::Edit(Edit::Create(it))) => write!(f, "{trigger:?}: create {it}"),
            Self(trigger, action) => {
                f.write_str(&format!("{trigger:?}: {action:?}").replace('"', ""))
            }
        }
    }
}

impl fmt::Display for Resource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kind = match (self.is_clone, self.members[0].id == self.id) {
            _ if self.is_bundle() => "bundle",
            (true, _) => "clone",
            (false, true) => "primitive",
            (false, false) => "group",
        };
        write!(f, "{kind} {}{}", self.id, words(&self.meta))?;
        for member in &self.members {
            write!(f, " [{}{}, takes {} ms", member.id, words(&member.meta), member.duration_ms)?;
            if member.load > 0 {
                write!(f, ", cpu={}", member.load)?;
            }
            for op in &member.ops {
                write!(f, ", {} {}s{}", op.verb.name(), op.interval_s, words(&op.options))?;
            }
            f.write_str("]")?;
        }
        Ok(())
    }
}

impl fmt::Display for Constraint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Location(it) => {
                let (score, form) =
                    (readable_score(it.score), if it.is_rule { " rule" } else { "" });
                write!(f, "location{form} {}:{:?} on {} {score}", it.rsc, it.role, it.node)?;
                it.discovery.map_or(Ok(()), |value| write!(f, " resource-discovery={value}"))
            }
            Self::Colocation(it) => {
                let score = readable_score(it.score);
                let (role, with_role) = (it.role, it.with_role_name());
                write!(f, "colocation {}:{role:?} with {}:{with_role} {score}", it.rsc, it.with)?;
                f.write_str(if it.is_by_site { " by site" } else { "" })
            }
            Self::Order(it) => {
                let [first, then] =
                    [&it.first, &it.then].map(|(verb, id)| format!("{} {id}", verb.name()));
                write!(f, "order {first} then {then} {} symmetrical={}", it.kind, it.is_symmetrical)
            }
            Self::Set(kind, ids) => write!(f, "set {kind:?} {}", ids.join(" ")),
            Self::Ticket { rsc, loss_policy } => {
                write!(f, "ticket {rsc} loss-policy={loss_policy}")
            }
        }
    }
}
