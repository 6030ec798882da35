//! The events. Their names and fields are a stored format, and nodes with different releases
//! exchange them. Add variants, or fields with a default, but never rename or remove one.

use std::collections::BTreeMap;

use pcmk_types::ocf::{self, agent_status_text};
use pcmk_types::{ExecStatus, Task};
use sansio::edge::Output;
use serde::{Deserialize, Serialize};

/// The description of [`Event::StatusChanged`] for a change of any ticket.
pub const TICKET_CHANGE: &str = "Ticket change";

/// Something that a daemon has seen or done. A node is always given by its name.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Event {
    /// The first record of each run of a daemon.
    DaemonStarted {
        daemon: String,
        /// The kernel's boot ID, or empty if it is unknown.
        boot: String,
    },
    /// The last record of a run, unless the daemon is killed or its node loses power.
    DaemonStopped {
        daemon: String,
        status: u8,
    },
    /// A daemon has exited unexpectedly. `node` is `None` for the recording node.
    DaemonFailed {
        node: Option<String>,
        daemon: String,
        reason: String,
    },
    /// The recording node resets itself.
    Reset {
        reason: String,
    },
    /// The disk was full or too slow, so the daemon has dropped this many events.
    EventsDropped {
        count: u64,
    },

    /// Corosync has installed a new membership.
    Membership(RingChange),
    /// The state of quorum in a new membership, or a change of it.
    Quorum {
        quorate: bool,
        members: usize,
    },
    /// A knet link to a peer has come up or gone down.
    Link {
        peer: RingMember,
        link: u8,
        up: bool,
    },
    /// The network interface of a udp or udpu node has come up or gone down.
    Interface {
        up: bool,
    },
    /// Corosync has not been scheduled for this long.
    Paused {
        ms: u64,
    },
    /// Corosync drops packets, for example because their sender has another key.
    PacketsRejected {
        address: String,
        node_id: Option<u32>,
        reason: String,
    },

    /// The controller has learned the recording node's name in the cluster.
    Named {
        node: String,
    },
    /// A node has entered or left the controller's membership. A remote node has no ID.
    NodeState {
        node: String,
        id: Option<u32>,
        is_member: bool,
    },
    /// A node's controller has joined the process group.
    ControllerJoined {
        node: String,
    },
    /// A node has requested a clean shutdown.
    ShutdownRequested {
        node: String,
    },
    /// The controller on the DC has left.
    DcLost {
        node: String,
    },
    /// The recording node has become the DC.
    DcElected,
    /// The DC is no longer idle. `is_recheck` is set if a timer has woken it, or aborted its transition.
    DcBusy {
        is_recheck: bool,
    },
    DcIdle,

    /// The configuration has changed.
    ConfigChanged {
        /// The user whose ACLs apply, if the request names one.
        user: Option<String>,
        client: String,
        /// The node of the client.
        origin: String,
        /// What was changed, such as `modified nvpair db-port`.
        changes: Vec<String>,
    },
    /// A transient attribute, a ticket or a resource history has changed.
    StatusChanged {
        description: String,
    },
    /// The resources that the DC's CIB shows as active.
    Services {
        nodes: Vec<NodeServices>,
        fence_devices: Vec<String>,
        /// The IDs of all bundles, if the event's source knows the configuration.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        bundles: Option<Vec<String>>,
        /// For each guest node, the ID of its virtual machine or container.
        #[serde(default, skip_serializing_if = "is_default")]
        containers: BTreeMap<String, String>,
    },
    /// These primitives have left the configuration, or at least their clone or bundle.
    ServicesRemoved {
        deleted: Vec<String>,
        uncloned: Vec<String>,
    },
    /// The scheduler has planned changes.
    Decision(Decision),
    /// The DC withholds actions until a doubt is resolved.
    Hold {
        task: String,
        reason: String,
        remedy: String,
    },
    /// A resource action has been sent to an executor.
    ActionStarted(Action),
    ActionFinished(Action, ActionResult),
    /// The result of a recurring action has changed. Its previous run began this long ago.
    MonitorChanged {
        resource: String,
        previous_run_ms: u64,
    },

    /// A client has asked the recording node's fencer to fence a node.
    FencingRequested {
        target: String,
        action: String,
        client: String,
    },
    /// A fence agent has failed on the recording node.
    FenceAgentFailed {
        device: String,
        target: String,
        result: String,
        output: Vec<String>,
    },
    /// The final result of a fencing operation, which every fencer records.
    FencingFinished(Fencing),
}

impl Event {
    pub fn to_json(&self) -> String {
        serde_json::to_string(self).expect("an event has only strings, numbers and lists")
    }

    /// The inverse of [`Event::to_json`]. Returns `None` for an event of a later release.
    pub fn from_json(json: &str) -> Option<Self> {
        serde_json::from_str(json).ok()
    }

    /// The output with which a core records this event.
    pub fn to_output<J>(&self) -> Output<J> {
        Output::Journal(self.to_json())
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RingMember {
    pub id: u32,
    /// The name in the nodelist, if it has one.
    pub name: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RingChange {
    pub joined: Vec<RingMember>,
    /// The nodes that have left with a leave message.
    pub left: Vec<RingMember>,
    /// The nodes that have left without one.
    pub failed: Vec<RingMember>,
    /// How long ago the token began its last complete rotation on the previous ring. All members of
    /// that ring were alive after that time.
    pub last_rotation_ms: u64,
    /// How long ago this node gave up the previous ring.
    pub suspected_ms: u64,
}

/// The active resources of one node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeServices {
    pub node: String,
    /// If this is not set, the lists show what ran when the node was lost.
    pub is_online: bool,
    pub started: Vec<String>,
    /// A subset of `started`.
    pub promoted: Vec<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Decision {
    /// The nodes to fence, each with the reason.
    pub fencing: Vec<(String, String)>,
    pub changes: Vec<PlannedChange>,
    /// The number of further changes, which exceed the size of a record.
    pub omitted: usize,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlannedChange {
    /// The resource's ID without an instance number.
    pub resource: String,
    /// Such as `Move vip ( n2 -> n3 )`.
    pub summary: String,
}

/// Identifies a resource action.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Action {
    pub resource: String,
    pub task: String,
    pub node: String,
    #[serde(default, skip_serializing_if = "is_default")]
    pub interval_ms: u32,
    /// See [`Action::key_of`].
    pub key: u32,
    /// Whether the recording node has only seen the action in the CIB. Every node records such
    /// copies, so that they are still available when the action's node is down.
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_copy: bool,
}

impl Action {
    /// Whether actions with this task can show or change the state of a service.
    pub fn is_recorded(task: &Task) -> bool {
        ![Task::Cancel, Task::Delete, Task::Notify, Task::MetaData].contains(task)
    }

    /// Shortens a transition key, which tells an action from earlier ones of the same kind.
    pub fn key_of(transition_key: Option<&str>) -> u32 {
        crc32fast::hash(transition_key.unwrap_or_default().as_bytes())
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ActionResult {
    /// The agent's exit status, or `None` if it timed out or could not be executed.
    pub exit: Option<i32>,
    /// Whether the result differs from the expected one.
    #[serde(skip_serializing_if = "is_default")]
    pub has_failed: bool,
    /// The result in words, such as `not running` or `Timed Out`.
    pub text: String,
    /// The time that the action was queued and running. The executor reports none for a recurring
    /// action after its first run.
    pub duration_ms: u32,
    /// The exit reason.
    #[serde(skip_serializing_if = "is_default")]
    pub reason: Option<String>,
    /// The last lines that a failed agent printed.
    #[serde(skip_serializing_if = "is_default")]
    pub output: Vec<String>,
}

impl ActionResult {
    /// A result without a duration, reason or output. A degraded resource counts as healthy.
    pub fn new(status: ExecStatus, exit: i32, expected: i32) -> Self {
        let is_done = status == ExecStatus::Done;
        let state = ocf::without_degradation(exit);
        Self {
            exit: is_done.then_some(state),
            has_failed: !is_done || state != expected,
            text: if is_done { agent_status_text(exit).to_owned() } else { status.to_string() },
            ..Self::default()
        }
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fencing {
    /// The operation's ID, which is the same on all nodes.
    pub id: String,
    pub target: String,
    /// `reboot`, `off` or `on`.
    pub action: String,
    pub is_ok: bool,
    /// The result in words.
    pub result: String,
    pub client: String,
    /// The node of the client.
    pub origin: String,
    /// Whether an administrator has confirmed that the target is down, in place of a device.
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_manual: bool,
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}
