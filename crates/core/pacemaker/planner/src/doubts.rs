//! What is unknown about nodes, and the holds that follow from it.

use std::collections::{BTreeMap, BTreeSet};

use cib_status::{Hold, Verdict, cluster_nodes};
use ha_xml::Document;
use pcmk_types::key::clone_strip;
use sched_model::UnpackOptions;

use crate::absences::{self, Absence};
use crate::corrections::is_shutting_down;
use crate::late_arrivals::{PendingMigration, pending_arrivals, pending_migrations};
use crate::notable::Notable;
use crate::reach::{Constraints, Permitted};
use crate::remotes::Remotes;
use crate::requests::Requests;
use crate::superseded::{self, Superseded};
use crate::{guests, leases, members, readdressed, unreachable};

/// What the history leaves open about members without a controller and remote nodes without a host.
#[derive(Debug, Default)]
pub struct Doubts {
    verdict: Verdict,
    remotes: Remotes,
    /// For each remote node without a host, the banned resources that will be probed there.
    probed_despite_ban: BTreeMap<String, BTreeSet<String>>,
    absences: Vec<Absence>,
    /// For each guest node, the resource that contains it.
    containers: BTreeMap<String, String>,
    migrating: Vec<PendingMigration>,
    arriving: Vec<(String, String)>,
    superseded: Vec<Superseded>,
}

impl Doubts {
    /// Finds the doubts in a CIB. `unseen` are the remote nodes that may run resources from before
    /// the cluster restarted.
    pub(crate) fn read(
        cib: &Document,
        notable: &Notable,
        unpack_options: UnpackOptions,
        unseen: BTreeSet<String>,
        permitted: &mut Permitted,
        requests: &Requests,
    ) -> Self {
        let constraints = Constraints::new(cib, unpack_options);
        let mut verdict = members::verdict(cib.root(), &constraints);
        let unreachable = unreachable::find(cib, unpack_options, &unseen);
        verdict.unreachable = &unreachable.assumed_empty | &unreachable.to_fence;
        verdict.unseen.clone_from(&unseen);
        verdict.holds.extend(crate::unseen::holds(cib, unpack_options, &unseen));
        permitted.update_active(cib.root(), notable);
        let mut probed_despite_ban = BTreeMap::new();
        let mut banned_from = |node: &str| {
            let banned = permitted.banned_from(node, &constraints);
            probed_despite_ban.insert(node.to_owned(), &banned - &constraints.kept_off(node));
            verdict.banned.insert(node.to_owned(), banned.clone());
            banned
        };
        let remotes = Remotes::read(
            cib.root(),
            unseen,
            &unreachable.assumed_empty,
            (requests, &constraints),
            &mut banned_from,
        );
        permitted.retain(|node| remotes.has_no_host(node));
        verdict.holds.extend(remotes.holds(members::unprobed(cib.root())));
        let dc = cluster_nodes(cib.root()).find(|it| Some(it.id()) == cib.root().attr("dc-uuid"));
        if dc.is_some_and(is_shutting_down) {
            verdict.holds.extend(remotes.holds_for_next_dc(&verdict.unseen));
        }
        let absences = absences::find(cib.root(), &remotes, &constraints);
        verdict.holds.extend(absences.iter().filter_map(Absence::hold));
        verdict.holds.extend(readdressed::holds(cib, unpack_options, &constraints));
        verdict.holds.extend(leases::holds(cib.root(), &constraints, unpack_options.now));
        let migrating = pending_migrations(cib.root(), notable);
        Self {
            verdict,
            remotes,
            probed_despite_ban,
            absences,
            containers: guests::containers(cib.root()),
            migrating,
            arriving: pending_arrivals(cib.root(), notable),
            superseded: superseded::find(cib.root(), notable, &constraints),
        }
    }

    pub(crate) fn add_holds(&mut self, holds: Vec<Hold>) {
        self.verdict.holds.extend(holds);
    }

    /// [REM-17] Keeps this partition from taking over nodes that another one may be managing.
    pub(crate) fn hold_fencing_of(&mut self, nodes: &BTreeSet<String>) {
        let hold = |node| {
            Hold::for_fencing(node, "another partition may be managing it", "Restore quorum.")
        };
        self.verdict.holds.extend(nodes.iter().map(String::as_str).map(hold));
    }

    pub(crate) fn verdict(&self) -> &Verdict {
        &self.verdict
    }

    pub(crate) fn superseded(&self) -> &[Superseded] {
        &self.superseded
    }

    /// [PLAN-20] Whether a resource is probed again on a node because it has all its instances elsewhere.
    pub fn is_superseded(&self, rsc: &str, node: &str) -> bool {
        self.superseded.iter().any(|it| it.rsc == rsc && it.node == node)
    }

    /// Whether a pending migration of the resource has this node as its source.
    pub fn is_migrating_from(&self, rsc: &str, node: &str) -> bool {
        self.migrating.iter().any(|it| it.rsc == rsc && it.source == node)
    }

    /// Whether a pending migration of the resource has this node as its target.
    pub fn is_migrating_to(&self, rsc: &str, node: &str) -> bool {
        self.migrating.iter().any(|it| it.rsc == rsc && it.target == node)
    }

    /// The migrations that earlier transitions have begun, and that have no result yet.
    pub fn pending_migrations(&self) -> &[PendingMigration] {
        &self.migrating
    }

    /// The resources with a pending `migrate_from` of an earlier transition, and their targets.
    pub fn pending_arrivals(&self) -> &[(String, String)] {
        &self.arriving
    }

    /// The actions that must wait.
    pub fn holds(&self) -> &[Hold] {
        &self.verdict.holds
    }

    /// The remote nodes that the DC must check until they accept connections.
    pub fn absences(&self) -> &[Absence] {
        &self.absences
    }

    /// For each connected remote node, the resources that have an empty history and that the
    /// configuration may exempt from probes.
    pub fn placeholders(&self) -> &BTreeMap<String, BTreeSet<String>> {
        self.remotes.placeholders()
    }

    /// The ID of a guest node's virtual machine or container.
    pub fn container_of(&self, guest: &str) -> Option<&str> {
        self.containers.get(guest).map(String::as_str)
    }

    /// Whether a remote node may be running resources, but no working controller is its host.
    pub fn has_no_host(&self, node: &str) -> bool {
        self.remotes.has_no_host(node)
    }

    /// [REM-27] Whether a remote node was neither connected nor fenced since the cluster started.
    pub fn is_unseen(&self, node: &str) -> bool {
        self.verdict.unseen.contains(node)
    }

    /// Whether the lost host of a remote node may have started or promoted this resource there.
    pub fn may_be_on(&self, node: &str, rsc: &str, as_promoted: bool) -> bool {
        self.remotes.may_be_on(node, rsc, as_promoted)
    }

    /// [PLAN-2] Whether only a ban keeps a resource from waiting for a remote node without a host.
    pub fn relies_on_ban(&self, node: &str, rsc: &str) -> bool {
        self.probed_despite_ban.get(node).is_some_and(|ids| ids.contains(clone_strip(rsc)))
    }

    #[cfg(test)]
    pub(crate) fn of(cib: &Document) -> Self {
        Self::read(
            cib,
            &Notable::of(cib),
            UnpackOptions::default(),
            BTreeSet::new(),
            &mut Permitted::default(),
            &Requests::default(),
        )
    }
}
