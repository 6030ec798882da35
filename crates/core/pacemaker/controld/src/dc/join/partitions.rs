//! [CTRL-82] Keeps the configuration of the quorate partition if both partitions made as many changes.
//!
//! Their CIBs then have the same epoch, and `num_updates` only tells which partition had more status
//! changes afterwards.

use std::collections::BTreeMap;

use cib::{CallOptions, Operation};
use ha_xml::NodeRef;
use pcmk_types::boolean::is_true;
use sansio::edge::Level;

use super::{DcJoin, RestartRound};
use crate::fsm::State;
use crate::join::{KEPT_QUORUM, REVOKED_TICKETS};
use crate::links::cib::{CibReply, CibRequest, Purpose};
use crate::message::data;
use crate::nodes::{JoinPhase, Nodes};
use crate::revocations::Revocations;

/// What a join request says about the partition in which its node has been.
#[derive(Debug)]
struct Report {
    has_kept_quorum: bool,
    /// The text form of its [`Revocations`].
    revoked: String,
    /// `admin_epoch` and `epoch`
    epochs: [Option<String>; 2],
    /// The node that requested the last change of the configuration.
    origin: Option<String>,
}

/// A node of each of two partitions that have reached the same epoch through different changes.
#[derive(Debug)]
pub(super) struct Tie {
    quorate: String,
    inquorate: String,
}

/// The reports of this round, by node name. Upstream's nodes send none.
#[derive(Debug, Default)]
pub(super) struct Partitions(BTreeMap<String, Report>);

impl Partitions {
    pub(super) fn record(&mut self, node: &str, request: NodeRef<'_>) {
        let Some(has_kept_quorum) = request.attr(KEPT_QUORUM).map(is_true) else { return };
        let value = |name| data(request)?.attr(name).map(str::to_owned);
        let (epochs, origin) = (["admin_epoch", "epoch"].map(value), value("update-origin"));
        let revoked = request.attr(REVOKED_TICKETS).unwrap_or_default().to_owned();
        self.0.insert(node.to_owned(), Report { has_kept_quorum, revoked, epochs, origin });
    }

    /// A node that has kept quorum, if `source` has not. A round lasts until the next election, so
    /// a node that is not admitted now may have restarted since its request.
    pub(super) fn quorate_instead_of(&self, source: &str, nodes: &Nodes) -> Option<&str> {
        self.0.get(source).filter(|it| !it.has_kept_quorum)?;
        let is_admitted = |name: &str| {
            nodes.id_of(name).is_some_and(|it| nodes.roster().get(it).join >= JoinPhase::Integrated)
        };
        let mut reports = self.0.iter();
        let found = reports.find(|(name, it)| it.has_kept_quorum && is_admitted(name));
        found.map(|(name, _)| name.as_str())
    }

    /// The revocations that the nodes other than `except` have reported.
    pub(super) fn revocations(&self, except: &str) -> Revocations {
        let mut all = Revocations::default();
        let others = self.0.iter().filter(|(name, _)| *name != except);
        others.for_each(|(_, report)| all.merge(&report.revoked));
        all
    }

    fn epochs_of(&self, node: &str) -> Option<&[Option<String>; 2]> {
        self.0.get(node).map(|report| &report.epochs)
    }

    /// Whether two nodes have reached the same epoch through different changes. A change reaches at
    /// least the partition of its origin, so the last changes of two partitions differ in that.
    fn have_diverged(&self, one: &str, other: &str) -> bool {
        let reports = self.0.get(one).zip(self.0.get(other));
        reports.is_some_and(|(one, other)| one.epochs == other.epochs && one.origin != other.origin)
    }
}

impl DcJoin<'_> {
    /// Raises the epoch on one quorate node, if only `num_updates` makes `best` win against it.
    /// Nodes refuse a CIB with a lower version, so the DC cannot simply sync the quorate one.
    /// Returns whether the sync must wait for the reply. The repeated round logs who has won.
    pub(super) fn break_epoch_tie(&mut self, best: &str) -> bool {
        let partitions = &self.round.partitions;
        if let Some(tie) = &self.round.epoch_tie {
            let is_quorate = partitions.0.get(best).is_some_and(|it| it.has_kept_quorum);
            let (had, loser) =
                if is_quorate { ("had", &tie.inquorate) } else { ("had no", &tie.quorate) };
            let text = format!(
                "The configuration was changed in two partitions. Keeping that of {best}, which \
                 {had} quorum. Repeat the changes that were made on {loser}, if they are still needed"
            );
            self.rt.log(Level::Warning, text);
            return false;
        }
        let quorate = partitions.quorate_instead_of(best, self.nodes);
        if let Some(host) =
            quorate.filter(|it| partitions.epochs_of(it) != partitions.epochs_of(best))
        {
            let text = format!(
                "Taking the configuration of {best}, which had no quorum, because its epoch is higher. \
                 If it lacks changes that were made on {host}, repeat them"
            );
            self.rt.log(Level::Warning, text);
        }
        let Some(host) = quorate.filter(|it| partitions.have_diverged(best, it)) else {
            return false;
        };
        self.rt
            .log(Level::Info, format!("Raising the epoch on {host}, because {best} has the same"));
        // A node never replies to another node's change, so a query shows when it is done.
        let request = |operation| CibRequest { host: Some(host), ..CibRequest::new(operation) };
        self.cib.send_without_reply(self.rt, request(Operation::Bump));
        let query = request(Operation::Query).with(CallOptions::NO_CHILDREN);
        self.cib.send(self.rt, query, Purpose::EpochTie);
        self.round.epoch_tie = Some(Tie { quorate: host.to_owned(), inquorate: best.to_owned() });
        true
    }

    /// Repeats the round, in which the nodes report their versions again. After a failure, the
    /// highest version wins.
    pub(crate) fn on_epoch_raised(&mut self, reply: &CibReply) -> Option<RestartRound> {
        if !reply.is_ok() {
            self.rt.log(Level::Warning, format!("{} failed: {}", Purpose::EpochTie, reply.error()));
        }
        let is_joining = matches!(self.fsm.state(), State::Integration | State::Finalizing(_));
        is_joining.then_some(RestartRound)
    }
}
