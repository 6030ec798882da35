//! Samples the local Corosync. The calls wait for as long as the daemon is frozen.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use corosync_client::{Cfg, Cmap, CsError, InfoFlags, Map, NodeInfo, Quorum, Value, Votequorum};
use inspect::audit::VotequorumFacts;
use inspect::dashboard::{LinkSample, RingSample};

use super::InspectError;

/// `VOTEQUORUM_NODESTATE_MEMBER`.
const MEMBER: u32 = 1;

pub(crate) struct CorosyncClient {
    cmap: Cmap,
    stats: Cmap,
    cfg: Cfg,
    votes: Votequorum,
}

impl CorosyncClient {
    pub(crate) fn connect() -> Result<Self, CsError> {
        Ok(Self {
            cmap: Cmap::open()?,
            stats: Cmap::open_map(Map::Stats)?,
            cfg: Cfg::open()?,
            votes: Votequorum::open()?,
        })
    }

    pub(crate) fn local_node(&mut self) -> Result<u32, CsError> {
        self.cfg.local_node()
    }

    pub(super) fn local_votes(&mut self) -> Result<NodeInfo, CsError> {
        let local = self.local_node()?;
        self.votes.info(local)
    }

    pub(super) fn votequorum(&mut self) -> Result<VotequorumFacts, CsError> {
        let local = self.local_votes()?;
        let (mut without_device_vote, mut master_wins) = (BTreeSet::new(), BTreeSet::new());
        for node in self.members()?.into_iter().filter(|_| local.device_votes > 0) {
            let flags = self.votes.info(node)?.flags;
            without_device_vote
                .extend((!flags.contains(InfoFlags::DEVICE_CAST_VOTE)).then_some(node));
            master_wins.extend(flags.contains(InfoFlags::DEVICE_MASTER_WINS).then_some(node));
        }
        Ok(VotequorumFacts {
            quorum: local.quorum,
            without_device_vote,
            master_wins,
            local_node: local.node_id,
        })
    }

    /// The votes of each member by node ID.
    pub(super) fn member_votes(&mut self) -> Result<BTreeMap<u32, u32>, CsError> {
        let members = self.members()?.into_iter();
        members.map(|node| Ok((node, self.votes.info(node)?.votes))).collect()
    }

    /// The node list's names by node ID.
    pub(crate) fn node_names(&mut self) -> BTreeMap<u32, String> {
        let entry = |index: u32| {
            let key = |field| format!("nodelist.node.{index}.{field}").into_bytes();
            let name = self
                .cmap
                .get_text(&key("name"))
                .or_else(|_| self.cmap.get_text(&key("ring0_addr")));
            Some((
                self.cmap.get_u32(&key("nodeid")).ok()?,
                String::from_utf8_lossy(&name.ok()?).into_owned(),
            ))
        };
        (0..).map_while(entry).collect()
    }

    /// The keys with these prefixes that this user may read.
    pub(super) fn settings(&mut self, prefixes: &[&str]) -> Result<corosync_conf::Keys, CsError> {
        let mut found = Vec::new();
        for prefix in prefixes {
            for entry in self.cmap.keys(prefix.as_bytes())? {
                match self.cmap.get(&entry.key) {
                    Ok(value) => {
                        found.push((String::from_utf8_lossy(&entry.key).into_owned(), value));
                    }
                    Err(CsError::ACCESS) => {}
                    Err(error) => return Err(error),
                }
            }
        }
        Ok(found.into_iter().collect())
    }

    pub(crate) fn members(&mut self) -> Result<Vec<u32>, CsError> {
        let entries = self.cmap.keys(b"runtime.members.")?;
        let joined = entries.iter().filter_map(|entry| {
            let id =
                str::from_utf8(&entry.key).ok()?.strip_suffix(".status")?.rsplit('.').next()?;
            id.parse()
                .ok()
                .filter(|_| self.cmap.get_text(&entry.key).is_ok_and(|it| it == b"joined"))
        });
        Ok(joined.collect())
    }

    pub(crate) fn sample(&mut self) -> Result<RingSample, CsError> {
        let local = self.local_node()?;
        let votes = self.votes.info(local)?;
        let mut links = Vec::new();
        for node_id in self.node_names().into_keys().filter(|node| *node != local) {
            let statuses =
                self.cfg.node_status(node_id).map(|reply| reply.status.links).unwrap_or_default();
            for (link, status) in statuses.iter().enumerate().filter(|(_, status)| status.enabled) {
                let latency_us =
                    self.statistic(&format!("knet.node{node_id}.link{link}.latency_ave"));
                let up = status.connected;
                links.push(LinkSample {
                    node_id,
                    link,
                    up,
                    latency_us: latency_us.ok().filter(|_| up),
                });
            }
        }
        Ok(RingSample {
            quorate: votes.flags.contains(InfoFlags::QUORATE),
            votes: votes.total_votes,
            expected_votes: votes.highest_expected,
            quorum_votes: votes.quorum,
            token_timeout_ms: self.cmap.get_u32(b"runtime.config.totem.token")?.into(),
            token_rotation_ms: self.statistic("srp.mtt_rx_token")?,
            token_age_ms: self.statistic("srp.time_since_token_last_received")?,
            members: self.members()?,
            links,
            local,
        })
    }

    fn statistic(&mut self, name: &str) -> Result<u64, CsError> {
        match self.stats.get(format!("stats.{name}").as_bytes())? {
            Value::U32(value) => Ok(value.into()),
            Value::U64(value) => Ok(value),
            _ => Err(CsError::INVALID_PARAM),
        }
    }
}

/// Corosync did not respond within `timeout`, so the local CIB may be outdated.
pub(super) fn is_quorate(timeout: Duration) -> Result<Option<bool>, InspectError> {
    within(timeout, || Quorum::open().and_then(|mut it| it.is_quorate()).ok())
}

/// Whether a node is a member for which the quorum device votes, and has enough votes with it.
pub(super) fn has_quorum_with_device(node: u32, timeout: Duration) -> Result<bool, InspectError> {
    let info = within(timeout, move || Votequorum::open().and_then(|mut it| it.info(node)))?;
    Ok(info.is_ok_and(|it| {
        it.state == MEMBER
            && it.flags.contains(InfoFlags::DEVICE_CAST_VOTE)
            && it.total_votes >= it.quorum
    }))
}

fn within<T: Send + 'static>(
    timeout: Duration,
    call: impl FnOnce() -> T + Send + 'static,
) -> Result<T, InspectError> {
    let (sender, receiver) = std::sync::mpsc::channel();
    std::thread::spawn(move || sender.send(call()).is_ok());
    receiver.recv_timeout(timeout).map_err(|_| InspectError::CorosyncFrozen)
}
