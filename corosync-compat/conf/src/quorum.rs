//! The `quorum` section, and the votes in the nodelist.

use crate::document::Document;
use crate::error::{ConfigError, ErrorKind};
use crate::keys::Keys;
use crate::legacy::Legacy;
use crate::link::Link;
use crate::options::{self, OptionSpec, OptionValues};

/// The number of expected votes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ExpectedVotes {
    Votes(u32),
    /// No option sets the expected votes, so they are the highest number of nodes that any member
    /// has ever seen, and at least two.
    HighestSeen,
}

/// The value of `auto_tie_breaker_node`: the node whose partition wins a tie.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TieBreaker {
    Lowest,
    Highest,
    /// The first of these node IDs that is a member.
    List(Vec<u32>),
}

/// The `device` subsection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Device {
    /// The device's model, such as `net`.
    pub model: String,
    /// The device's votes. `None` means one less than the nodes have together.
    pub votes: Option<u32>,
    /// How long the device may fail to poll before its votes stop counting.
    pub timeout_ms: u32,
    /// How long votequorum waits for the device when a new ring forms.
    pub sync_timeout_ms: u32,
    /// A switch for the device's daemon: a partition is quorate if a member has the device's vote.
    pub master_wins: bool,
}

/// The settings of votequorum, which votequorum(5) describes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Quorum {
    /// The expected votes, including those of the device.
    pub expected: ExpectedVotes,
    /// The local node's votes.
    pub votes: u32,
    /// The number of nodes in the nodelist, or in the member list of a 1.x file.
    pub nodes: u32,
    /// The sum of these nodes' votes.
    pub nodes_votes: u32,
    /// Whether one node of a two-node cluster is quorate alone.
    pub two_node: bool,
    /// Whether the first quorum requires all nodes. `None` means the value of `two_node`.
    pub wait_for_all: Option<bool>,
    /// Whether the expected votes are lowered when nodes are lost.
    pub last_man_standing: bool,
    /// How long after a loss the expected votes are lowered.
    pub last_man_standing_window_ms: u32,
    /// The node whose partition is quorate with exactly half of the votes.
    pub tie_breaker: Option<TieBreaker>,
    /// Whether the expected votes are lowered when a node leaves cleanly.
    pub allow_downscale: bool,
    /// Whether the highest expected votes are kept on disk.
    pub expected_votes_tracking: bool,
    /// An obsolete option, which has no effect.
    pub leaving_timeout_ms: u32,
    pub device: Option<Device>,
}

const VOTEQUORUM: &str = "corosync_votequorum";

/// Sets `quorum.provider` for a 1.x file that implies votequorum [CONF-10].
pub(crate) fn set_implied_provider(keys: &mut Keys, legacy: &Legacy) {
    if legacy.implies_votequorum {
        keys.set_computed(options::PROVIDER.key(), services::cmap::Value::text(VOTEQUORUM));
    }
}

impl Quorum {
    /// Reads the settings. Returns `None` if no provider is set, in which case every ring is
    /// quorate.
    pub(crate) fn of(
        keys: &Keys,
        local: Option<u32>,
        links: &[Link],
        legacy: &Legacy,
    ) -> Option<Self> {
        let values = OptionValues::new(keys);
        values.stored(&options::PROVIDER)?;
        let is_on = |option: &OptionSpec| values.u8(option) != 0;
        let votes = ListedVotes::of(keys, local, links);
        let device = device(&values);
        let implied = match &device {
            // Without `votes`, the device has one vote less than the nodes have together.
            Some(Device { votes: None, .. }) => {
                votes.sum.saturating_add(votes.sum.saturating_sub(1))
            }
            _ => votes.sum,
        };
        let configured = values.optional_u32(&options::EXPECTED_VOTES);
        let expected = match configured.or(Some(implied).filter(|votes| *votes != 0)) {
            Some(votes) => ExpectedVotes::Votes(votes),
            None => ExpectedVotes::HighestSeen,
        };
        let allow_downscale = is_on(&options::ALLOW_DOWNSCALE);
        let wait_for_all = values.get(&options::WAIT_FOR_ALL).and_then(|value| value.as_u8());
        let must_wait = legacy.implies_votequorum && expected == ExpectedVotes::HighestSeen;
        Some(Self {
            expected,
            votes: votes.local.unwrap_or_else(|| values.u32(&options::VOTES)),
            nodes: votes.nodes,
            nodes_votes: votes.sum,
            two_node: is_on(&options::TWO_NODE),
            wait_for_all: if must_wait { Some(true) } else { wait_for_all.map(|value| value != 0) },
            last_man_standing: is_on(&options::LAST_MAN_STANDING),
            last_man_standing_window_ms: values.u32(&options::LAST_MAN_STANDING_WINDOW),
            tie_breaker: is_on(&options::AUTO_TIE_BREAKER).then(|| tie_breaker(&values)).flatten(),
            allow_downscale,
            expected_votes_tracking: allow_downscale || is_on(&options::EXPECTED_VOTES_TRACKING),
            leaving_timeout_ms: values.u32(&options::LEAVING_TIMEOUT),
            device,
        })
    }

    /// The effective value of `wait_for_all`.
    pub fn waits_for_all(&self) -> bool {
        self.wait_for_all.unwrap_or(self.two_node)
    }

    /// Refuses the combinations that keep votequorum from starting, in upstream's order.
    pub(crate) fn check(&self, document: &Document, is_legacy: bool) -> Result<(), ConfigError> {
        let refuse = |key: &str, reason: &str| {
            Err(document.error_at(ErrorKind::Quorum, key, format!("configuration error: {reason}")))
        };
        if self.expected == ExpectedVotes::HighestSeen && !is_legacy {
            return refuse(
                "quorum.provider",
                "nodelist or quorum.expected_votes must be configured!",
            );
        }
        let Some(device) = &self.device else { return self.check_tie_breaker(document) };
        if self.two_node {
            let reason = "two_node and quorum device cannot be configured at the same time!";
            return refuse("quorum.two_node", reason);
        }
        self.check_tie_breaker(document)?;
        let incompatible = [
            (self.last_man_standing, "last_man_standing"),
            (self.tie_breaker.is_some(), "auto_tie_breaker"),
            (self.allow_downscale, "allow_downscale"),
        ];
        if let Some((_, name)) = incompatible.into_iter().find(|(is_set, _)| *is_set) {
            let reason = format!("quorum.device is not compatible with {name}");
            return refuse(&format!("quorum.{name}"), &reason);
        }
        self.check_device_votes(device, document)
    }

    fn check_device_votes(&self, device: &Device, document: &Document) -> Result<(), ConfigError> {
        let configured = OptionValues::new(&document.keys).optional_u32(&options::EXPECTED_VOTES);
        let reason = match (configured, device.votes) {
            (Some(_), None) => {
                "quorum.device.votes must be specified when quorum.expected_votes is set"
            }
            (None, None) if self.nodes != self.nodes_votes => {
                "quorum.device.votes must be specified when not all nodes votes 1"
            }
            (Some(expected), Some(votes)) if votes > 0 && expected < votes.saturating_add(2) => {
                "quorum.device.votes is too high or expected_votes is too low"
            }
            _ => return Ok(()),
        };
        let reason = format!("configuration error: {reason}");
        Err(document.error_at(ErrorKind::Quorum, "quorum.device.model", reason))
    }

    fn check_tie_breaker(&self, document: &Document) -> Result<(), ConfigError> {
        let is_odd = self.nodes_votes % 2 == 1;
        let breaks_ties = self.tie_breaker.is_some();
        if breaks_ties && is_odd && !self.waits_for_all() && self.last_man_standing {
            let reason = "configuration error: auto_tie_breaker & last_man_standing not available \
                          in odd sized cluster";
            return Err(document.error_at(ErrorKind::Quorum, "quorum.last_man_standing", reason));
        }
        Ok(())
    }

    /// The effective value of `two_node`, which a tie breaker overrides.
    pub fn effective_two_node(&self) -> bool {
        self.two_node && self.tie_breaker.is_none()
    }

    /// The tie breaker, unless it is disabled because the sum of the votes is odd and
    /// `wait_for_all` is off.
    pub fn effective_tie_breaker(&self) -> Option<&TieBreaker> {
        let is_odd = self.nodes_votes % 2 == 1;
        self.tie_breaker.as_ref().filter(|_| !is_odd || self.waits_for_all())
    }
}

/// Refuses every quorum provider except votequorum.
pub(crate) fn check_provider(document: &Document) -> Result<(), ConfigError> {
    match document.keys.value("quorum.provider").map(|v| v.as_text().unwrap_or_default()) {
        None | Some(VOTEQUORUM) => Ok(()),
        // Running without the configured provider would make every partition quorate.
        Some("corosync_ykd") => {
            let reason = format!("Quorum provider corosync_ykd is not supported: use {VOTEQUORUM}");
            Err(document.error_at(ErrorKind::Quorum, "quorum.provider", reason))
        }
        Some(_) => {
            Err(document.error_at(ErrorKind::Quorum, "quorum.provider", "Invalid quorum provider"))
        }
    }
}

/// The votes of the nodelist, or of the member list of a 1.x file.
#[derive(Default)]
struct ListedVotes {
    nodes: u32,
    sum: u32,
    /// The local node's votes, if it is in a nodelist.
    local: Option<u32>,
}

impl ListedVotes {
    fn of(keys: &Keys, local_position: Option<u32>, links: &[Link]) -> Self {
        let Some(local_position) = local_position else {
            let members = links.first().map_or(0, |link| link.members.len());
            let members = u32::try_from(members).unwrap_or(u32::MAX);
            return Self { nodes: members, sum: members, local: None };
        };
        let mut votes = Self::default();
        let mut last = None;
        for (position, _, _) in keys.numbered("nodelist.node.") {
            // The keys of one node are adjacent, and the node counts once.
            if last.replace(position) == Some(position) {
                continue;
            }
            let node_votes = OptionValues::new(keys).at(position).u32(&options::NODE_VOTES);
            votes.nodes += 1;
            votes.sum = votes.sum.saturating_add(node_votes);
            if position == local_position {
                votes.local = Some(node_votes);
            }
        }
        votes
    }
}

fn device(values: &OptionValues<'_>) -> Option<Device> {
    let model = values.optional_text(&options::DEVICE_MODEL).filter(|model| !model.is_empty())?;
    Some(Device {
        model: model.to_owned(),
        votes: values.optional_u32(&options::DEVICE_VOTES),
        timeout_ms: values.u32(&options::DEVICE_TIMEOUT),
        sync_timeout_ms: values.u32(&options::DEVICE_SYNC_TIMEOUT),
        master_wins: values.u8(&options::DEVICE_MASTER_WINS) != 0,
    })
}

/// Parses `auto_tie_breaker_node`. Returns `None` if it is invalid, which disables the tie breaker
/// as it does upstream.
fn tie_breaker(values: &OptionValues<'_>) -> Option<TieBreaker> {
    match values.text(&options::AUTO_TIE_BREAKER_NODE) {
        "lowest" => Some(TieBreaker::Lowest),
        "highest" => Some(TieBreaker::Highest),
        list => {
            let nodes = list.split_whitespace().map_while(|n| n.parse().ok().filter(|n| *n != 0));
            let nodes: Vec<u32> = nodes.collect();
            (!nodes.is_empty()).then_some(TieBreaker::List(nodes))
        }
    }
}

#[cfg(test)]
mod tests;
