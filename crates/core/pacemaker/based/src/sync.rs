//! Detects and repairs differences between the nodes' CIBs.
//!
//! Nodes normally stay equal, because they execute the same changes in the same order. When one has
//! diverged, a *full sync* repairs it: a `cib_replace` message with a peer's whole CIB. The
//! primary, which is the DC's CIB manager, finds such nodes by comparing digests.

mod digest;

use std::time::Duration;

use cib::CallOptions;
use ha_xml::Element;
use messaging::cluster::Destination;
use pcmk_types::FeatureSet;
use pcmk_types::codes::LegacyCode;
use sansio::edge::Level;
use sansio::{Now, mutant};

pub(crate) use self::digest::ping_reply;
use self::digest::{DigestCheck, Mismatch};
use crate::local_cib::LocalCib;
use crate::outbox::{Outbox, Timer, Timers};
use crate::peers::Peers;
use crate::rc;
use crate::reply::wrapped;
use crate::request::Request;

/// Digests are compared when the CIB has not changed for this long.
const DIGEST_DELAY: Duration = Duration::from_secs(5);

/// How many patchsets are refused while a full sync is pending. After that, the full sync is
/// presumed lost.
const MAX_REFUSED_PATCHES: u32 = 5;

/// How often in a row a full sync is sent again because a change was delivered before it.
const MAX_RESENDS: u32 = 5;

/// The attributes that a full sync copies from the request that caused it.
const COPIED_ATTRIBUTES: [&str; 17] = [
    "t",
    "cib_clientid",
    "cib_callopt",
    "cib_callid",
    "cib_op",
    "cib_isreplyto",
    "cib_section",
    "cib_host",
    "cib_rc",
    "cib_delegated_from",
    "cib_object",
    "cib_object_type",
    "cib_update",
    "cib_clientname",
    "cib_user",
    "cib_notify_type",
    "cib_notify_activate",
];

#[derive(Default)]
pub(crate) struct Synchronizer {
    is_primary: bool,
    digests: DigestCheck,
    /// Set while this node waits for a full sync.
    resync: Option<PendingResync>,
    /// How often the CIB has been sent again since the last successful full sync [BASED-20].
    resends: u32,
}

#[derive(Default)]
struct PendingResync {
    refused_patches: u32,
}

impl Synchronizer {
    pub(crate) fn is_primary(&self) -> bool {
        self.is_primary
    }

    pub(crate) fn is_resync_pending(&self) -> bool {
        self.resync.is_some()
    }

    /// Makes a stand-alone daemon the primary without logging a change of role.
    pub(crate) fn start_stand_alone(&mut self) {
        self.is_primary = true;
    }

    pub(crate) fn become_primary(&mut self, now: Now, timers: &mut Timers, out: &mut Outbox) {
        if !self.is_primary {
            out.log(Level::Info, "We are now in R/W mode");
        }
        self.is_primary = true;
        timers.arm(Timer::Digest, now.mono + DIGEST_DELAY);
    }

    pub(crate) fn become_secondary(&mut self, out: &mut Outbox) {
        if self.is_primary {
            out.log(Level::Info, "We are now in R/O mode");
        }
        self.is_primary = false;
    }

    /// Invalidates the pending digest comparison. After a request that may change the CIB, the
    /// replies to the last ping are meaningless.
    pub(crate) fn on_change_attempt(&mut self) {
        self.digests.invalidate();
    }

    /// Asks all nodes for their digests, if this node is the primary.
    pub(crate) fn on_digest_timer(
        &mut self,
        now: Now,
        cib: &LocalCib,
        peers: &mut Peers,
        timers: &mut Timers,
        out: &mut Outbox,
    ) {
        if !self.is_primary || peers.is_stand_alone() {
            return;
        }
        let ping = Element::new("ping")
            .with("t", "cib")
            .with("cib_op", "ping")
            .with("cib_ping_id", self.digests.start().to_string().as_str())
            .with("crm_feature_set", cib.feature_set().to_string().as_str());
        if peers.send(now, Destination::All, &ping.to_message(), out).is_err() {
            timers.arm(Timer::Digest, now.mono + DIGEST_DELAY);
        }
    }

    /// [BASED-2] Sends the CIB to a peer whose digest differs. A peer with a newer version would
    /// refuse it, so that peer's CIB is requested instead.
    pub(crate) fn on_ping_reply(
        &mut self,
        now: Now,
        reply: &Request,
        cib: &LocalCib,
        peers: &mut Peers,
        out: &mut Outbox,
    ) {
        // After a change, the two digests may describe different points in the order of changes.
        if self.digests.is_stale() && !mutant::active("BASED-2/weaken") {
            return;
        }
        let Some(Mismatch { description, is_peer_newer, peer_feature_set }) =
            self.digests.compare(reply, cib)
        else {
            return;
        };
        out.log(Level::Notice, description);
        if mutant::active("BASED-2/remove") {
            return;
        }
        match reply.origin() {
            Some(host) if is_left_to_join(cib, host, is_peer_newer) => {
                out.log(
                    Level::Info,
                    format!("Not syncing with {host} before it has joined the DC"),
                );
            }
            Some(host) if is_peer_newer => request_cib(now, host, peer_feature_set, peers, out),
            host => drop(send_cib(now, reply, host, cib, peers, out)),
        }
    }

    /// [BASED-11] Returns whether a patchset must be refused because a full sync is pending. Each
    /// refusal is logged and counted towards [`MAX_REFUSED_PATCHES`].
    pub(crate) fn refuses_patch(&mut self, out: &mut Outbox) -> bool {
        self.resync.take_if(|resync| resync.refused_patches >= MAX_REFUSED_PATCHES);
        let Some(resync) = self.resync.as_mut().filter(|_| !self.is_primary) else { return false };
        resync.refused_patches += 1;
        out.log(Level::Notice, "Not applying a CIB diff: a full re-sync is pending");
        true
    }

    /// [BASED-11] Handles a patchset for a newer CIB than this node's. Returns its result code.
    pub(crate) fn on_patch_too_new(
        &mut self,
        now: Now,
        cib: &LocalCib,
        peers: &mut Peers,
        out: &mut Outbox,
    ) -> LegacyCode {
        if self.is_primary || cib.feature_set().lacks_sync_one() {
            return rc::DIFF_FAILED;
        }
        self.request_resync(now, peers, out);
        rc::DIFF_RESYNC
    }

    /// Requests a full sync from all peers.
    pub(crate) fn request_resync(&mut self, now: Now, peers: &mut Peers, out: &mut Outbox) {
        out.log(Level::Info, "Requesting re-sync from all peers");
        self.resync = Some(PendingResync::default());
        let request = Element::new("sync-me")
            .with("t", "cib")
            .with("cib_op", "cib_sync_one")
            .with("cib_delegated_from", peers.local_name());
        // A failure has been logged, and the next patchset that does not apply requests it again.
        let _ = peers.send(now, Destination::All, &request.to_message(), out);
    }

    /// Completes any pending full sync, because the whole CIB has been replaced.
    pub(crate) fn on_cib_replaced(&mut self) {
        self.resync = None;
        self.resends = 0;
    }

    /// [BASED-20] Sends the CIB again if this node has refused its own full sync as too old.
    ///
    /// That means that a change was delivered before the full sync. A node with an older CIB has
    /// accepted the full sync, and so lacks the change. If changes keep arriving, resending is
    /// useless, and the digest comparison repairs the node once they stop.
    pub(crate) fn resend_if_overtaken(
        &mut self,
        now: Now,
        request: &Request,
        cib: &LocalCib,
        peers: &mut Peers,
        out: &mut Outbox,
    ) {
        let is_own_sync = request.is_from(peers.local_name()) && request.is_global_update();
        if is_own_sync && self.resends < MAX_RESENDS {
            self.resends += 1;
            out.log(
                Level::Info,
                "Resending the local CIB: it changed while the sync was in flight",
            );
            send_cib(now, &request.without_client(), None, cib, peers, out);
        }
    }

    /// Starts a digest comparison without sending the ping, and returns the ping's ID.
    #[cfg(test)]
    pub(crate) fn start_digest_check(&mut self) -> u64 {
        self.digests.start()
    }
}

/// [BASED-2] Whether the DC's join must repair a difference. The join first waits for pending actions
/// and keeps the quorate partition's tickets, both of which a full sync would lose. A node without a
/// controller has neither, so its own CIB may be replaced.
fn is_left_to_join(cib: &LocalCib, host: &str, is_peer_newer: bool) -> bool {
    let mut states = cib_status::cluster_nodes(cib.document().root());
    states.find(|it| it.name().eq_ignore_ascii_case(host)).is_some_and(|state| {
        state.join() != Some("member") && (is_peer_newer || state.has_controller())
    })
}

/// Schedules a digest comparison after a successful request. Only a real change postpones a
/// scheduled one, so a client that keeps setting the same value cannot prevent it [BASED-2].
pub(crate) fn schedule_digest_check(now: Now, has_changed: bool, timers: &mut Timers) {
    if has_changed {
        timers.disarm(Timer::Digest);
    }
    timers.arm_if_idle(Timer::Digest, now.mono + DIGEST_DELAY);
}

/// [BASED-4] Broadcasts the whole CIB after a transaction if some peers may not support
/// transactions. Only the node of the committing client does so.
pub(crate) fn sync_after_transaction(
    now: Now,
    request: &Request,
    cib: &LocalCib,
    peers: &mut Peers,
    out: &mut Outbox,
) {
    let is_supported = cib.feature_set().has_transactions() || mutant::active("BASED-4/remove");
    let is_local = request.is_from(peers.local_name()) || mutant::active("BASED-4/weaken");
    if is_local && !is_supported {
        // Omit the client's IDs so that it gets only one reply. The client would mistake a second
        // reply for the reply to its next request.
        send_cib(now, &request.without_client(), None, cib, peers, out);
    }
}

/// Sends a full sync to one node, or to all, in response to `request`. Returns its result code.
pub(crate) fn send_cib(
    now: Now,
    request: &Request,
    host: Option<&str>,
    cib: &LocalCib,
    peers: &mut Peers,
    out: &mut Outbox,
) -> LegacyCode {
    let Some(to) = peers.destination(host) else { return rc::ENOTCONN };
    let mut header = Element::new("copy");
    for name in COPIED_ATTRIBUTES {
        let value = match name {
            "cib_op" => Some("cib_replace"),
            "cib_isreplyto" => request.origin().or(request.attr(name)),
            "cib_host" if host.is_none() => None,
            _ => request.attr(name),
        };
        header = header.with_opt(name, value);
    }
    let feature_set = cib.feature_set();
    let header = header
        .with_opt("original_cib_op", request.attr("cib_op"))
        .with("cib_update", "true")
        .with("crm_feature_set", feature_set.to_string().as_str())
        .with("digest", cib.get().digest(feature_set).as_str());
    let text = header.to_message_around(&wrapped("cib_calldata", cib.document().root()));
    out.log(Level::Debug, format!("Syncing CIB to {}", host.unwrap_or("all peers")));
    match peers.send(now, to, &text, out) {
        Ok(()) => rc::OK,
        Err(_) => rc::ENOTCONN,
    }
}

/// Requests a full sync from one node, which has reported this feature set.
fn request_cib(now: Now, host: &str, feature_set: FeatureSet, peers: &mut Peers, out: &mut Outbox) {
    out.log(Level::Notice, format!("Requesting the CIB from {host}, which has a newer version"));
    let request = Element::new("sync-me").with("t", "cib");
    let request = if feature_set.lacks_sync_one() {
        // The peer sends its CIB to all nodes, as it does in a join.
        let options = CallOptions::DISCARD_REPLY.bits().to_string();
        request.with("cib_op", "cib_sync").with("cib_host", host).with("cib_callopt", &*options)
    } else {
        // A `cib_host` would be copied into the full sync, which this node would then ignore. So
        // only the message's destination names the peer.
        request.with("cib_op", "cib_sync_one")
    };
    let request = request.with("cib_delegated_from", peers.local_name());
    peers.send_to(now, host, &request.to_message(), out);
}
