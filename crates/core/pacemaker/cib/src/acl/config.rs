//! Whether the cluster restricts a user.

use ha_xml::{Document, NodeRef};
use pcmk_types::boolean::is_true;
use pcmk_types::options::cluster::ENABLE_ACL;
use pcmk_types::score::parse_score;
use sansio::mutant;

/// Who is never restricted.
const PRIVILEGED: [&str; 2] = ["root", "hacluster"];

/// The set of options that counts before all others.
const FIRST_SET: &str = "cib-bootstrap-options";

/// [ACL-1] Whether what this user asks for is to be held against the
/// permissions of the document: `enable-acl` is true in it, and he is neither
/// root nor hacluster nor nobody at all (a daemon's own request).
///
/// Source: Pacemaker's `lib/common/acl.c` and `lib/cib/cib_utils.c`. A property
/// set with a rule needs the time to be judged; here it can switch the lists on
/// and never off.
pub fn needed(doc: &Document, user: &str) -> bool {
    let named_alike = mutant::active("ACL-1/weaken") && user.starts_with("root");
    !(is_privileged(user) || named_alike) && is_enabled(doc) && !mutant::active("ACL-1/remove")
}

/// Whether a user is exempt from access control. The empty name is a daemon's.
pub fn is_privileged(user: &str) -> bool {
    user.is_empty() || PRIVILEGED.contains(&user)
}

pub(crate) fn is_enabled(doc: &Document) -> bool {
    let Some(options) = doc.root().child("configuration").and_then(|c| c.child("crm_config"))
    else {
        return false;
    };
    let sets: Vec<NodeRef<'_>> =
        options.elements().filter(|set| set.is("cluster_property_set")).collect();
    let mut decided = None;
    let mut maybe = false;
    for set in in_order(doc, &sets) {
        let Some(value) = value_in(doc, set) else { continue };
        if set.child("rule").is_some() {
            maybe |= is_true(value);
        } else if decided.is_none() {
            decided = Some(is_true(value));
        }
    }
    maybe || decided.unwrap_or_else(|| ENABLE_ACL.boolean(None))
}

/// The set of the installer, then by falling score, then as they stand.
fn in_order<'a>(doc: &'a Document, sets: &[NodeRef<'a>]) -> Vec<NodeRef<'a>> {
    let mut sets: Vec<_> = sets.iter().map(|set| referred(doc, *set)).collect();
    sets.sort_by_key(|set| {
        let score = set.attr("score").and_then(parse_score).unwrap_or(0);
        (set.xml_id() != Some(FIRST_SET), std::cmp::Reverse(score))
    });
    sets
}

fn value_in<'a>(doc: &'a Document, set: NodeRef<'a>) -> Option<&'a str> {
    // Before 1.0 the pairs stood in an element of their own.
    let pairs = set.child("attributes").unwrap_or(set);
    let pairs = pairs.elements().filter(|pair| pair.is("nvpair"));
    let mut named = pairs.map(|pair| (pair, referred(doc, pair))).filter(|(pair, target)| {
        pair.attr("name").or_else(|| target.attr("name")) == Some(ENABLE_ACL.name())
    });
    named.find_map(|(_, target)| target.attr("value"))
}

/// The element that an `id-ref` stands for, or the element itself.
fn referred<'a>(doc: &'a Document, node: NodeRef<'a>) -> NodeRef<'a> {
    let Some(id) = node.attr("id-ref") else { return node };
    let all = std::iter::once(doc.root()).chain(doc.root().descendants());
    let mut same = all.filter(|other| other.is(node.name()) && other.xml_id() == Some(id));
    same.next().unwrap_or(node)
}
