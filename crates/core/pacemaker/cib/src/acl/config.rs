//! Decides whether ACLs apply to a user, from the user's name and the `enable-acl` option.

use ha_xml::{Document, NodeRef};
use pcmk_types::boolean::is_true;
use pcmk_types::options::cluster::ENABLE_ACL;
use pcmk_types::score::parse_score;
use sansio::mutant;

/// The users to whom ACLs never apply.
const PRIVILEGED_USERS: [&str; 2] = ["root", "hacluster"];

/// The property set that takes precedence over all others.
const BOOTSTRAP_SET: &str = "cib-bootstrap-options";

/// [ACL-1] Whether ACLs apply to a user: `enable-acl` is true in the document, and the user is not
/// [privileged](is_privileged).
///
/// Source: Pacemaker's `lib/common/acl.c` and `lib/cib/cib_utils.c`.
pub fn is_required(doc: &Document, user: &str) -> bool {
    let resembles_root = mutant::active("ACL-1/weaken") && user.starts_with("root");
    !(is_privileged(user) || resembles_root) && is_enabled(doc) && !mutant::active("ACL-1/remove")
}

/// Whether a user is exempt from access control. A daemon's own request has an empty user name.
pub fn is_privileged(user: &str) -> bool {
    user.is_empty() || PRIVILEGED_USERS.contains(&user)
}

pub(crate) fn is_enabled(doc: &Document) -> bool {
    let Some(options) = doc.root().child("configuration").and_then(|c| c.child("crm_config"))
    else {
        return false;
    };
    let sets: Vec<NodeRef<'_>> =
        options.elements().filter(|set| set.is("cluster_property_set")).collect();
    let mut unconditional = None;
    let mut is_enabled_by_rule = false;
    for set in by_precedence(doc, &sets) {
        let Some(value) = enable_acl_value(doc, set) else { continue };
        // Rules are not evaluated, because they can depend on the time. To fail safe, a set with a
        // rule can enable ACLs but never disable them.
        if set.child("rule").is_some() {
            is_enabled_by_rule |= is_true(value);
        } else if unconditional.is_none() {
            unconditional = Some(is_true(value));
        }
    }
    is_enabled_by_rule || unconditional.unwrap_or_else(|| ENABLE_ACL.boolean(None))
}

/// Sorts property sets by precedence: `cib-bootstrap-options` first, then by descending score, then
/// in document order.
fn by_precedence<'a>(doc: &'a Document, sets: &[NodeRef<'a>]) -> Vec<NodeRef<'a>> {
    let mut sets: Vec<_> = sets.iter().map(|set| resolve_id_ref(doc, *set)).collect();
    sets.sort_by_key(|set| {
        let score = set.attr("score").and_then(parse_score).unwrap_or(0);
        (set.xml_id() != Some(BOOTSTRAP_SET), std::cmp::Reverse(score))
    });
    sets
}

/// The value that a property set gives to `enable-acl`.
fn enable_acl_value<'a>(doc: &'a Document, set: NodeRef<'a>) -> Option<&'a str> {
    // Before Pacemaker 1.0, the pairs were wrapped in an `attributes` element.
    let pairs = set.child("attributes").unwrap_or(set);
    let pairs = pairs.elements().filter(|pair| pair.is("nvpair"));
    let mut enable_acl_pairs =
        pairs.map(|pair| (pair, resolve_id_ref(doc, pair))).filter(|(pair, target)| {
            pair.attr("name").or_else(|| target.attr("name")) == Some(ENABLE_ACL.name())
        });
    enable_acl_pairs.find_map(|(_, target)| target.attr("value"))
}

/// The element that `node` refers to with `id-ref`, or `node` itself if there is none.
fn resolve_id_ref<'a>(doc: &'a Document, node: NodeRef<'a>) -> NodeRef<'a> {
    let Some(id) = node.attr("id-ref") else { return node };
    let all = std::iter::once(doc.root()).chain(doc.root().descendants());
    let mut targets = all.filter(|other| other.is(node.name()) && other.xml_id() == Some(id));
    targets.next().unwrap_or(node)
}
