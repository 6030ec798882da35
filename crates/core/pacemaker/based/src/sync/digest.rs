//! The digest comparison: the primary broadcasts a ping, and each node replies with its digest.

use std::collections::BTreeMap;

use cib::Cib;
use ha_xml::{Element, NodeRef};
use pcmk_types::FeatureSet;
use sansio::edge::Level;

use crate::local_cib::LocalCib;
use crate::outbox::Outbox;
use crate::rc;
use crate::reply::Reply;
use crate::request::{Request, call_data};

/// The most local digests that are cached. A limit is needed because a peer can report any feature
/// set.
const MAX_CACHED_DIGESTS: usize = 16;

/// The primary's state of the latest comparison.
#[derive(Debug, Default)]
pub(super) struct DigestCheck {
    ping_id: u64,
    /// The CIB may have changed since the ping was sent.
    is_stale: bool,
    /// The local digest, for each feature set that a peer has replied with.
    local_digests: BTreeMap<FeatureSet, String>,
}

/// A peer whose CIB differs from the local one.
pub(super) struct Mismatch {
    /// Both versions and digests, for the log.
    pub(super) description: String,
    pub(super) is_peer_newer: bool,
    pub(super) peer_feature_set: FeatureSet,
}

impl DigestCheck {
    /// Starts a new comparison, and returns the ID for its ping.
    pub(super) fn start(&mut self) -> u64 {
        self.ping_id += 1;
        self.is_stale = false;
        self.local_digests.clear();
        self.ping_id
    }

    pub(super) fn invalidate(&mut self) {
        self.is_stale = true;
    }

    pub(super) fn is_stale(&self) -> bool {
        self.is_stale
    }

    /// Compares a peer's reply with the local CIB. Returns `None` if the digests match, or if the
    /// reply is incomplete or belongs to another ping.
    pub(super) fn compare(&mut self, reply: &Request, cib: &LocalCib) -> Option<Mismatch> {
        let response = reply.data()?;
        let peer_digest = response.attr("digest")?;
        if response.attr("cib_ping_id")?.trim().parse() != Ok(self.ping_id) {
            return None;
        }
        let peer_feature_set =
            response.attr("crm_feature_set").map_or_else(|| cib.feature_set(), FeatureSet::parse);
        let local_digest = self.local_digest(cib.get(), peer_feature_set);
        if local_digest.eq_ignore_ascii_case(peer_digest) {
            return None;
        }
        let local_version = version_parts(Some(cib.document().root()));
        let peer_version = version_parts(call_data(response));
        let description = format!(
            "Local CIB {}.{local_digest} differs from {}: {}.{peer_digest}",
            local_version.join("."),
            reply.origin().unwrap_or("?"),
            peer_version.join("."),
        );
        let is_peer_newer = parse_version(peer_version) > parse_version(local_version);
        Some(Mismatch { description, is_peer_newer, peer_feature_set })
    }

    fn local_digest(&mut self, cib: &Cib, feature_set: FeatureSet) -> String {
        if let Some(cached) = self.local_digests.get(&feature_set) {
            return cached.clone();
        }
        let digest = cib.digest(feature_set);
        if self.local_digests.len() < MAX_CACHED_DIGESTS {
            self.local_digests.insert(feature_set, digest.clone());
        }
        digest
    }
}

/// Replies to a ping with the digest and the attributes of the `cib` element.
pub(crate) fn ping_reply(request: &Request, cib: &LocalCib, out: &mut Outbox) -> Reply {
    // [CIB-13] A digest of the whole CIB would let a restricted user test guesses of hidden values.
    if cib.restricted_user(request).is_some() {
        return Reply::new(rc::EACCES);
    }
    let feature_set = cib.feature_set();
    let digest = cib.get().digest(feature_set);
    let root = cib.document().root();
    let root = Element::new(root.name().to_owned()).with_attrs_of(root);
    let response = Element::new("ping_response")
        .with("crm_feature_set", feature_set.to_string().as_str())
        .with("digest", digest.as_str())
        .with_opt("cib_ping_id", request.attr("cib_ping_id"))
        .to_message_around(&format!("<cib_calldata>{}</cib_calldata>", root.to_message()));
    let text = format!(
        "Reporting our current digest to {}: {digest} for {}",
        request.origin().unwrap_or("?"),
        cib.get().version(),
    );
    out.log(Level::Info, text);
    Reply::ok().with_text(response)
}

/// The three parts of a CIB's version as text, with `_` for a missing one.
fn version_parts(root: Option<NodeRef<'_>>) -> [&str; 3] {
    ["admin_epoch", "epoch", "num_updates"]
        .map(|name| root.and_then(|root| root.attr(name)).unwrap_or("_"))
}

/// Parses the parts of a version. Returns `None`, which compares below every version, if a part is
/// not a number.
fn parse_version(parts: [&str; 3]) -> Option<Vec<u64>> {
    parts.iter().map(|part| part.trim().parse().ok()).collect()
}
