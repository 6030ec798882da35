//! Roles of resources, and the other small vocabularies.

/// What a resource does on a node; the order is that of the reference.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Role {
    /// Nothing is known or wanted.
    #[default]
    Unknown,
    /// Not running.
    Stopped,
    /// Running.
    Started,
    /// Running, and could be promoted.
    Unpromoted,
    /// Promoted.
    Promoted,
}

impl Role {
    /// Its name.
    pub fn text(self) -> &'static str {
        match self {
            Self::Unknown => "Unknown",
            Self::Stopped => "Stopped",
            Self::Started => "Started",
            Self::Unpromoted => "Unpromoted",
            Self::Promoted => "Promoted",
        }
    }

    /// The role of a name, old names included; `Unknown` for all others.
    pub fn parse(name: Option<&str>) -> Self {
        let Some(name) = name else { return Self::Unknown };
        let is = |word: &str| name.eq_ignore_ascii_case(word);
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

/// Whether the reference would take a resource of this class for one with parameters of fencing.
pub fn has_fence_params(class: &str) -> bool {
    class.eq_ignore_ascii_case("stonith")
}

/// Whether agents of this class have providers.
pub fn has_provider(class: &str) -> bool {
    class.eq_ignore_ascii_case("ocf")
}

/// Whether instances of agents of this class can be told apart.
pub fn can_be_unique(class: &str) -> bool {
    class.eq_ignore_ascii_case("ocf") || class.eq_ignore_ascii_case("stonith")
}

/// Where the state of a resource is looked for on a node.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Discovery {
    /// Always.
    #[default]
    Always,
    /// Never.
    Never,
    /// Here and where it says so too, and nowhere else.
    Exclusive,
}

/// What a failure leads to; the order is that of severity where it has one.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum OnFail {
    /// Nothing.
    #[default]
    Ignore,
    /// The resource is restarted, perhaps elsewhere.
    Restart,
    /// It leaves the node.
    Ban,
    /// Nothing is done with it any more.
    Block,
    /// It stays stopped.
    Stop,
    /// Its node goes to standby.
    Standby,
    /// Its node is fenced.
    Fence,
    /// The container that it is in is restarted.
    RestartContainer,
    /// The remote node is fenced, or its connection recovered.
    ResetRemote,
    /// It is demoted.
    Demote,
}

impl OnFail {
    /// Where it stands among the responses: a failure only makes the response graver.
    ///
    /// Source: the reference compares the later additions (demote, reset of a remote
    /// node, restart of a container) to the older ones by where they would have been.
    pub fn gravity(self) -> u32 {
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

/// What an action waits for.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Requires {
    /// Nothing.
    #[default]
    Nothing,
    /// Quorum.
    Quorum,
    /// Fencing of the unclean.
    Fencing,
}

/// What happens to a resource that is active more often than it should be.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum MultiplyActive {
    /// All is stopped and one is started.
    #[default]
    Restart,
    /// All is stopped.
    Stop,
    /// Nothing is done.
    Block,
    /// What is not where it should be is stopped.
    Unexpected,
}

/// What a partition without quorum does.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum NoQuorum {
    /// Stop all.
    #[default]
    Stop,
    /// Start nothing more.
    Freeze,
    /// As if there were quorum.
    Ignore,
    /// Fence itself.
    Fence,
    /// Demote what is promoted, and stop the rest.
    Demote,
}
