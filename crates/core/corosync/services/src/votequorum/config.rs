//! [VQ-9] The quorum options, and how their combinations are validated.
//!
//! The rules follow `votequorum(5)`. The errors use upstream's wording, which administrators know.

use sansio::edge::Level;
use sansio::mutant;

/// The votes in the nodelist.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct NodeList {
    pub own_votes: u32,
    /// The number of nodes.
    pub nodes: u32,
    /// The sum of all nodes' votes.
    pub votes: u32,
}

/// A configured quorum device.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Device {
    /// `quorum.device.votes`
    pub votes: Option<u32>,
    /// `quorum.device.timeout`
    pub timeout_ms: u32,
    /// `quorum.device.sync_timeout`
    pub sync_timeout_ms: u32,
    /// Whether the device uses `ffsplit`, and so never votes for less than half of the nodes.
    pub is_ffsplit: bool,
}

impl Default for Device {
    fn default() -> Self {
        Self { votes: None, timeout_ms: 10_000, sync_timeout_ms: 30_000, is_ffsplit: false }
    }
}

/// The `quorum` section of the configuration, and the votes in its nodelist.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Config {
    /// `None` if there is no nodelist, or this node is not in it.
    pub nodes: Option<NodeList>,
    /// `quorum.expected_votes`
    pub expected_votes: Option<u32>,
    /// `quorum.votes`, which applies if this node is not in a nodelist.
    pub votes: Option<u32>,
    /// `quorum.two_node`
    pub two_node: bool,
    /// `quorum.wait_for_all`, which defaults to the value of `two_node`.
    pub wait_for_all: Option<bool>,
    /// `quorum.last_man_standing`
    pub last_man_standing: bool,
    /// `quorum.last_man_standing_window`
    pub last_man_standing_window_ms: u32,
    /// `quorum.auto_tie_breaker`
    pub auto_tie_breaker: bool,
    /// `quorum.auto_tie_breaker_node`
    pub auto_tie_breaker_node: Option<String>,
    /// `quorum.allow_downscale`
    pub allow_downscale: bool,
    /// `quorum.expected_votes_tracking`
    pub expected_votes_tracking: bool,
    /// [VQ-12] Set for a Corosync 1.x file that gives no number of votes. The expected votes are
    /// then the most that were ever seen, and `wait_for_all` is on.
    pub highest_seen: bool,
    /// `quorum.device`
    pub device: Option<Device>,
}

impl Default for Config {
    fn default() -> Self {
        Self {
            nodes: None,
            expected_votes: None,
            votes: None,
            two_node: false,
            wait_for_all: None,
            last_man_standing: false,
            last_man_standing_window_ms: 10_000,
            auto_tie_breaker: false,
            auto_tie_breaker_node: None,
            allow_downscale: false,
            expected_votes_tracking: false,
            highest_seen: false,
            device: None,
        }
    }
}

/// Which node decides a tie [VQ-4].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum TieBreaker {
    /// `auto_tie_breaker` is off.
    #[default]
    None,
    /// The lowest node ID of the last quorate partition.
    Lowest,
    /// The highest node ID of the last quorate partition.
    Highest,
    /// The first of these node IDs that was in the last quorate partition.
    List(Vec<u32>),
}

impl TieBreaker {
    /// The value of `runtime.votequorum.atb_type`.
    pub fn atb_type(&self) -> u32 {
        match self {
            Self::None => 0,
            Self::Lowest => 1,
            Self::Highest => 2,
            Self::List(_) => 3,
        }
    }

    /// Parses `auto_tie_breaker_node`. A list ends at the first word that is not a node ID, and an
    /// empty list disables the tie breaker.
    pub fn parse(text: &str) -> Self {
        match text {
            "lowest" => Self::Lowest,
            "highest" => Self::Highest,
            _ => {
                let numbers = text.split_whitespace().map_while(|word| word.parse().ok());
                let list: Vec<u32> = numbers.take_while(|node| *node != 0).collect();
                if list.is_empty() { Self::None } else { Self::List(list) }
            }
        }
    }
}

/// Why the quorum options are invalid.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ConfigError {
    #[error("{ERROR}: nodelist or quorum.expected_votes must be configured!")]
    NoVotes,
    #[error("{ERROR}: auto_tie_breaker & last_man_standing not available in odd sized cluster")]
    TieBreakerInOddCluster,
    #[error("{ERROR}: two_node and quorum device cannot be configured at the same time!")]
    DeviceWithTwoNode,
    #[error("{ERROR}: quorum.device is not compatible with last_man_standing")]
    DeviceWithLastManStanding,
    #[error("{ERROR}: quorum.device is not compatible with auto_tie_breaker")]
    DeviceWithTieBreaker,
    #[error("{ERROR}: quorum.device is not compatible with allow_downscale")]
    DeviceWithDownscale,
    #[error("{ERROR}: quorum.device.votes must be specified when quorum.expected_votes is set")]
    NoDeviceVotesWithExpectedVotes,
    #[error("{ERROR}: quorum.device.votes must be specified when not all nodes votes 1")]
    NoDeviceVotesWithUnevenVotes,
    /// The expected votes leave fewer than two for the nodes.
    #[error("{ERROR}: quorum.device.votes is too high or expected_votes is too low")]
    DeviceVotesTooHigh,
}

const ERROR: &str = "configuration error";

/// When a configuration is validated. A conflict with the quorum device prevents a start, but in a
/// running daemon it only disables one of the options.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Phase {
    Startup,
    Running { device_registered: bool },
}

/// The options that are in effect after conflicts have been resolved.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Resolved {
    pub(super) two_node: bool,
    pub(super) wait_for_all: bool,
    pub(super) tie_breaker: TieBreaker,
    pub(super) device_votes: Option<u32>,
    pub(super) device_can_operate: bool,
    /// The sum of the nodelist's votes, plus the device's if those are expected from the start.
    pub(super) nodelist_votes: u32,
    /// What to log about options that were disabled.
    pub(super) warnings: Vec<(Level, String)>,
}

/// Validates a configuration, and disables the options that conflict with others.
pub(super) fn resolve(config: &Config, phase: Phase) -> Result<Resolved, ConfigError> {
    let has_votes = config.nodes.is_some() || config.expected_votes.unwrap_or(0) > 0;
    if !has_votes && !config.highest_seen {
        return Err(ConfigError::NoVotes);
    }
    let mut resolved = Resolved {
        two_node: config.two_node,
        device_can_operate: true,
        device_votes: config.device.and_then(|device| device.votes),
        nodelist_votes: config.nodes.map_or(0, |nodes| nodes.votes),
        ..Resolved::default()
    };
    check_two_node(config, phase, &mut resolved)?;
    // As with upstream, two_node implies wait_for_all even if auto_tie_breaker then disables
    // two_node.
    resolved.wait_for_all = config.wait_for_all.unwrap_or(resolved.two_node);
    resolved.tie_breaker = tie_breaker(config, &mut resolved.warnings);
    check_tie_breaker(config, &mut resolved)?;
    for conflict in device_conflicts(config, &resolved) {
        if phase == Phase::Startup {
            return Err(conflict);
        }
        resolved.device_can_operate = false;
        let text = format!("{conflict}; disabling quorum device operations");
        resolved.warnings.push((Level::Critical, text));
    }
    derive_device_votes(config, &mut resolved);
    expect_device_votes(config, &mut resolved);
    Ok(resolved)
}

/// The options that differ in `new` and that are read only at startup.
pub(super) fn changed_startup_options(running: &Config, new: &Config) -> Vec<&'static str> {
    let waits = |config: &Config| config.wait_for_all.unwrap_or(new.two_node);
    let window = |config: &Config| config.last_man_standing_window_ms;
    let options = [
        ("allow_downscale", running.allow_downscale != new.allow_downscale),
        ("auto_tie_breaker", running.auto_tie_breaker != new.auto_tie_breaker),
        ("auto_tie_breaker_node", running.auto_tie_breaker_node != new.auto_tie_breaker_node),
        ("expected_votes_tracking", running.expected_votes_tracking != new.expected_votes_tracking),
        ("last_man_standing", running.last_man_standing != new.last_man_standing),
        ("last_man_standing_window", window(running) != window(new)),
        ("wait_for_all", waits(running) != waits(new)),
    ];
    options.into_iter().filter(|(_, differs)| *differs).map(|(name, _)| name).collect()
}

fn check_two_node(
    config: &Config,
    phase: Phase,
    resolved: &mut Resolved,
) -> Result<(), ConfigError> {
    if !config.two_node || config.device.is_none() {
        return Ok(());
    }
    let error = ConfigError::DeviceWithTwoNode;
    match phase {
        Phase::Startup => return Err(error),
        Phase::Running { device_registered: true } => resolved.two_node = false,
        Phase::Running { device_registered: false } => resolved.device_can_operate = false,
    }
    resolved.warnings.push((Level::Critical, error.to_string()));
    Ok(())
}

fn tie_breaker(config: &Config, warnings: &mut Vec<(Level, String)>) -> TieBreaker {
    let configured = config.auto_tie_breaker_node.as_deref();
    if !config.auto_tie_breaker {
        if configured.is_some() {
            let text = "auto_tie_breaker_node is meaningless if auto_tie_breaker is set to 0";
            warnings.push((Level::Warning, text.into()));
        }
        return TieBreaker::None;
    }
    let parsed = configured.map_or(TieBreaker::Lowest, TieBreaker::parse);
    if parsed == TieBreaker::None {
        let text = "auto_tie_breaker_node must be 'lowest', 'highest' or a space-separated list \
                    of node ids: auto_tie_breaker is disabled";
        warnings.push((Level::Warning, text.into()));
    }
    parsed
}

/// [VQ-9] With an odd number of votes, the tie breaker needs `wait_for_all`. Otherwise the smaller
/// part could restart with the tie-breaker node and become quorate, without knowing that the larger
/// part is a majority.
fn check_tie_breaker(config: &Config, resolved: &mut Resolved) -> Result<(), ConfigError> {
    if resolved.tie_breaker == TieBreaker::None {
        return Ok(());
    }
    if resolved.two_node {
        resolved.two_node = false;
        let text = "two_node and auto_tie_breaker are not compatible: two_node has been disabled";
        resolved.warnings.push((Level::Critical, text.into()));
    }
    if resolved.nodelist_votes.is_multiple_of(2) || resolved.wait_for_all {
        return Ok(());
    }
    if config.last_man_standing {
        return Err(ConfigError::TieBreakerInOddCluster);
    }
    resolved.tie_breaker = TieBreaker::None;
    let text = "auto_tie_breaker needs wait_for_all in a cluster with an odd number of votes: \
                auto_tie_breaker has been disabled";
    resolved.warnings.push((Level::Critical, text.into()));
    Ok(())
}

fn device_conflicts(config: &Config, resolved: &Resolved) -> Vec<ConfigError> {
    let Some(device) = config.device else { return Vec::new() };
    let expected = config.expected_votes.unwrap_or(0);
    let has_uneven_votes = config.nodes.is_some_and(|nodes| nodes.nodes != nodes.votes);
    let has_too_many_votes = device.votes.is_some_and(|votes| {
        votes > 0 && expected > 0 && i64::from(expected) - i64::from(votes) < 2
    });
    let checks = [
        (config.last_man_standing, ConfigError::DeviceWithLastManStanding),
        (resolved.tie_breaker != TieBreaker::None, ConfigError::DeviceWithTieBreaker),
        (config.allow_downscale, ConfigError::DeviceWithDownscale),
        (expected > 0 && device.votes.is_none(), ConfigError::NoDeviceVotesWithExpectedVotes),
        (device.votes.is_none() && has_uneven_votes, ConfigError::NoDeviceVotesWithUnevenVotes),
        (has_too_many_votes, ConfigError::DeviceVotesTooHigh),
    ];
    checks.into_iter().filter(|(applies, _)| *applies).map(|(_, error)| error).collect()
}

/// If every node has one vote and no number is configured, the device gets one vote less than all
/// nodes together. A single node and the device are then a majority.
fn derive_device_votes(config: &Config, resolved: &mut Resolved) {
    let Some(nodes) = config.nodes.filter(|nodes| nodes.nodes == nodes.votes) else { return };
    let has_no_votes = config.device.is_some() && resolved.device_votes.is_none();
    if has_no_votes && config.expected_votes.unwrap_or(0) == 0 {
        resolved.device_votes = Some(nodes.votes.saturating_sub(1));
    }
}

/// [VQ-18] Expects the device's votes from the start. Otherwise a node with the device and the other
/// nodes without it could each be a majority of the nodelist's votes.
fn expect_device_votes(config: &Config, resolved: &mut Resolved) {
    // That cannot happen with ffsplit, where the higher number would only cost quorum. But ffsplit
    // counts nodes, so it can vote for a half that has a minority of unequal votes.
    let has_equal_votes = config.nodes.is_some_and(|it| it.nodes == it.votes);
    if has_equal_votes && config.device.is_some_and(|it| it.is_ffsplit && it.votes == Some(1)) {
        return;
    }
    let votes = resolved.device_votes.unwrap_or(0);
    let is_weakened = mutant::active("VQ-18/weaken") && votes == 1;
    if resolved.nodelist_votes > 0 && !mutant::active("VQ-18/remove") && !is_weakened {
        resolved.nodelist_votes = resolved.nodelist_votes.saturating_add(votes);
    }
}
