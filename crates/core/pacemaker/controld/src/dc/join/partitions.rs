//! [CTRL-82] Keeps the configuration of the quorate partition if both partitions have changed it.
//!
//! The versions alone only tell which partition had more changes.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use cib::{CallOptions, Operation};
use ha_xml::NodeRef;
use pcmk_types::boolean::is_true;
use sansio::edge::Level;

use super::{DcJoin, RestartRound};
use crate::fsm::State;
use crate::join::{KEPT_QUORUM, REVOKED_TICKETS};
use crate::lineage::Lineage;
use crate::links::cib::{CibReply, CibRequest, Purpose};
use crate::message::data;
use crate::nodes::{JoinPhase, Nodes};
use crate::revocations::Revocations;
use crate::xml::{element, number};

/// What a join request says about the partition in which its node has been.
#[derive(Debug)]
struct Report {
    has_kept_quorum: bool,
    /// The text form of its [`Revocations`].
    revoked: String,
    admin_epoch: u64,
    epoch: u64,
    lineage: Lineage,
    /// The node that requested the last change of the configuration.
    origin: Option<String>,
}

impl Report {
    fn version(&self) -> (u64, u64) {
        (self.admin_epoch, self.epoch)
    }

    /// Whether this node has a change that `best` lacks, and that must take precedence over the
    /// changes that `best` has made without quorum. A higher `admin_epoch` overrides that.
    fn outranks(&self, best: &Self) -> bool {
        // A change reaches at least the partition of its origin, so the last changes of two
        // partitions differ in that.
        let is_tie = self.version() == best.version() && self.origin != best.origin;
        (is_tie && self.has_kept_quorum && !best.has_kept_quorum)
            || (self.admin_epoch == best.admin_epoch && best.lineage.lacks_edit_of(self.lineage))
    }
}

/// A node of each of two partitions that have both changed the configuration.
#[derive(Debug)]
pub(super) struct Conflict {
    pub(super) quorate: String,
    inquorate: String,
    /// The call ID of the query that shows when the epoch is raised.
    pub(super) query: i32,
}

/// The reports of this round, by node name. Upstream's nodes send none.
#[derive(Debug, Default)]
pub(super) struct Partitions(BTreeMap<String, Report>);

impl Partitions {
    pub(super) fn record(&mut self, node: &str, request: NodeRef<'_>) {
        let Some(has_kept_quorum) = request.attr(KEPT_QUORUM).map(is_true) else { return };
        let counter = |name| data(request).and_then(|it| number(it, name)).unwrap_or(0);
        let report = Report {
            has_kept_quorum,
            revoked: request.attr(REVOKED_TICKETS).unwrap_or_default().to_owned(),
            admin_epoch: counter("admin_epoch"),
            epoch: counter("epoch"),
            lineage: Lineage::read(request),
            origin: data(request).and_then(|it| it.attr("update-origin")).map(str::to_owned),
        };
        self.0.insert(node.to_owned(), report);
    }

    /// A node that has kept quorum, if `source` has not.
    pub(super) fn quorate_instead_of(&self, source: &str, nodes: &Nodes) -> Option<&str> {
        self.0.get(source).filter(|it| !it.has_kept_quorum)?;
        self.admitted(nodes).find(|(_, it)| it.has_kept_quorum).map(|(name, _)| name)
    }

    /// A round lasts until the next election, so a node that is not admitted now may have restarted
    /// since its request.
    fn admitted<'a>(&'a self, nodes: &Nodes) -> impl Iterator<Item = (&'a str, &'a Report)> {
        let is_admitted = |name: &str| {
            nodes.id_of(name).is_some_and(|it| nodes.roster().get(it).join >= JoinPhase::Integrated)
        };
        self.0
            .iter()
            .map(|(name, it)| (name.as_str(), it))
            .filter(move |(name, _)| is_admitted(name))
    }

    /// The revocations that the nodes other than `except` have reported.
    pub(super) fn revocations(&self, except: &str) -> Revocations {
        let mut all = Revocations::default();
        let others = self.0.iter().filter(|(name, _)| *name != except);
        others.for_each(|(_, report)| all.merge(&report.revoked));
        all
    }

    /// The node whose configuration must win against that of `best`, although its version is lower.
    fn rival_of(&self, best: &str, nodes: &Nodes) -> Option<&str> {
        let best = self.0.get(best)?;
        let rivals = self.admitted(nodes).filter(|(_, it)| it.outranks(best));
        let rank = |(name, it): &(&str, &Report)| {
            (!it.has_kept_quorum, Reverse(it.epoch), !nodes.is_local(name))
        };
        rivals.min_by_key(rank).map(|(name, _)| name)
    }
}

impl DcJoin<'_> {
    /// Raises the epoch on one quorate node above that of `best`, if both have changed the
    /// configuration. Nodes refuse a CIB with a lower version, so the DC cannot simply sync the
    /// quorate one. Returns whether the sync must wait for the reply.
    pub(super) fn prefer_quorate_changes(&mut self, best: &str) -> bool {
        let partitions = &self.round.partitions;
        let rival = partitions.rival_of(best, self.nodes);
        // An epoch that was raised without quorum could later outweigh the quorate partition's.
        let may_raise = self.round.conflict.is_none() && self.nodes.is_quorate();
        let Some(host) = rival.filter(|_| may_raise) else { return false };
        let epoch = partitions.0[best].epoch.saturating_add(1).to_string();
        self.rt.log(
            Level::Info,
            format!("Raising the epoch on {host} to {epoch}, above that of {best}"),
        );
        // A node never replies to another node's change, so a query shows when it is done.
        let root = element("cib", &[("epoch", &epoch)]);
        let update = CibRequest { host: Some(host), ..CibRequest::modify("cib", &root) };
        self.cib.send_without_reply(self.rt, update);
        let query = CibRequest { host: Some(host), ..CibRequest::new(Operation::Query) };
        let query =
            self.cib.send(self.rt, query.with(CallOptions::NO_CHILDREN), Purpose::RaisedEpoch);
        self.round.conflict =
            Some(Conflict { quorate: host.to_owned(), inquorate: best.to_owned(), query });
        true
    }

    /// Warns if the sync from `source` can discard changes.
    pub(super) fn log_lost_changes(&mut self, source: &str) {
        let partitions = &self.round.partitions;
        if let Some(conflict) = &self.round.conflict {
            let is_quorate = source == conflict.quorate
                || partitions.0.get(source).is_some_and(|it| it.has_kept_quorum);
            let (had, loser) = if is_quorate {
                ("had", &conflict.inquorate)
            } else {
                ("had no", &conflict.quorate)
            };
            let text = format!(
                "The configuration was changed in two partitions. Keeping that of {source}, which \
                 {had} quorum. Repeat the changes that were made on {loser}, if they are still needed"
            );
            self.rt.log(Level::Warning, text);
        } else if let Some(host) = partitions.quorate_instead_of(source, self.nodes)
            && partitions.0[host].version() != partitions.0[source].version()
        {
            let text = format!(
                "Taking the configuration of {source}, which had no quorum, because its version is higher. \
                 If it lacks changes that were made on {host}, repeat them"
            );
            self.rt.log(Level::Warning, text);
        }
    }

    /// Repeats the round, in which the nodes report their versions again. After a failure, the
    /// highest version wins.
    pub(crate) fn on_epoch_raised(&mut self, reply: &CibReply) -> Option<RestartRound> {
        if !reply.is_ok() {
            self.rt
                .log(Level::Warning, format!("{} failed: {}", Purpose::RaisedEpoch, reply.error()));
        }
        self.repeat_round()
    }

    /// Asks for another round, unless the join has ended.
    pub(crate) fn repeat_round(&self) -> Option<RestartRound> {
        let is_joining = matches!(self.fsm.state(), State::Integration | State::Finalizing(_));
        is_joining.then_some(RestartRound)
    }
}
