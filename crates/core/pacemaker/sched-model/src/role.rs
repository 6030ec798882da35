//! Resource roles, the capabilities of agent classes, and the policies that options select.

/// The role of a resource, in the order of upstream's `rsc_role_e`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Role {
    /// The current role is not known, or the next role is not decided.
    #[default]
    Unknown,
    Stopped,
    Started,
    /// An active instance of a promotable clone that is not promoted.
    Unpromoted,
    Promoted,
}

impl Role {
    pub fn text(self) -> &'static str {
        match self {
            Self::Unknown => "Unknown",
            Self::Stopped => "Stopped",
            Self::Started => "Started",
            Self::Unpromoted => "Unpromoted",
            Self::Promoted => "Promoted",
        }
    }

    /// Parses a role, including the legacy names `Master` and `Slave`. Anything else is `Unknown`.
    pub fn parse(name: Option<&str>) -> Self {
        let Some(name) = name else { return Self::Unknown };
        let is = |expected: &str| name.eq_ignore_ascii_case(expected);
        if is("Stopped") {
            Self::Stopped
        } else if is("Started") {
            Self::Started
        } else if is("Slave") || is("Unpromoted") {
            Self::Unpromoted
        } else if is("Master") || is("Promoted") {
            Self::Promoted
        } else {
            Self::Unknown
        }
    }
}

/// Whether resources of this class have the fencer's special parameters, such as `pcmk_host_list`.
pub fn has_fence_params(class: &str) -> bool {
    class.eq_ignore_ascii_case("stonith")
}

/// Whether agents of this class have providers.
pub fn has_provider(class: &str) -> bool {
    class.eq_ignore_ascii_case("ocf")
}

/// Whether resources of this class can be instances of a globally unique clone.
pub fn can_be_unique(class: &str) -> bool {
    class.eq_ignore_ascii_case("ocf") || class.eq_ignore_ascii_case("stonith")
}

/// The `resource-discovery` mode of a resource on a node, which decides whether it is probed there.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Discovery {
    #[default]
    Always,
    Never,
    /// The resource is probed on the nodes that have this mode, and on no others.
    Exclusive,
}

/// The response to a failed operation. [`OnFail::severity`] orders the responses.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum OnFail {
    /// The failure is ignored.
    #[default]
    Ignore,
    /// The resource is restarted, possibly on another node.
    Restart,
    /// The resource is banned from the node (`on-fail=migrate`).
    Ban,
    /// The resource becomes unmanaged until the failure is cleared.
    Block,
    /// The resource is stopped and stays stopped.
    Stop,
    /// The node is put in standby.
    Standby,
    /// The node is fenced.
    Fence,
    /// The resource's container is restarted.
    RestartContainer,
    /// The remote node is fenced if possible, and its connection is recovered.
    ResetRemote,
    /// The resource is demoted but not stopped.
    Demote,
}

impl OnFail {
    /// The rank of a response. Of several failures, the one with the highest rank is handled.
    ///
    /// Source: upstream ranks `Demote`, `ResetRemote` and `RestartContainer` between the other
    /// responses, although they come last in its enum.
    pub fn severity(self) -> u32 {
        match self {
            Self::Ignore => 0,
            Self::Demote => 1,
            Self::Restart => 2,
            Self::ResetRemote => 3,
            Self::RestartContainer => 4,
            Self::Ban => 5,
            Self::Block => 6,
            Self::Stop => 7,
            Self::Standby => 8,
            Self::Fence => 9,
        }
    }
}

/// The cluster condition that an action requires before it can run.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Requires {
    #[default]
    Nothing,
    Quorum,
    /// All unclean nodes have been fenced.
    Fencing,
}

/// The meta-attribute `multiple-active`: the response to a resource that is active on several
/// nodes.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum MultiplyActive {
    /// `stop_start`: all instances are stopped, and then one is started.
    #[default]
    Restart,
    /// `stop_only`: all instances are stopped.
    Stop,
    /// `block`: the resource becomes unmanaged.
    Block,
    /// `stop_unexpected`: all instances but the expected one are stopped.
    Unexpected,
}

/// The option `no-quorum-policy`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum NoQuorumPolicy {
    /// Stop all resources.
    #[default]
    Stop,
    /// Keep active resources, but start and promote none.
    Freeze,
    /// Continue as if there were quorum.
    Ignore,
    /// Fence all nodes of the partition.
    Fence,
    /// Demote promotable resources, and stop all others.
    Demote,
}
