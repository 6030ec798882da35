//! Pacemaker's XML digests: MD5 over one of three serializations.
//!
//! Files use [`v1`] and operation parameters use [`v1_sorted`]. Patchsets and pings use [`v2`] from
//! feature set 3.0.5 on, and [`v1`] below it.

use md5::{Digest, Md5};

use crate::chars::first_bad_char;
use crate::document::{Document, NodeRef};
use crate::write::{Escaping, Form, push_value};

/// A digest as 32 lowercase hexadecimal digits.
pub type Hex = String;

/// The digest of `.sig` files and of `cibadmin --md5-sum`. It covers a space, the unformatted text
/// and a newline.
pub fn v1(node: NodeRef<'_>, escaping: Escaping) -> Hex {
    let mut text = String::from(" ");
    node.write(Form::UNFORMATTED.escaped(escaping), &mut text);
    text.push('\n');
    md5_hex(text.as_bytes())
}

/// The digest of operation parameters: [`v1`] of a copy that has no comments or text, and whose
/// attributes are sorted bytewise by name.
pub fn v1_sorted(node: NodeRef<'_>, escaping: Escaping) -> Hex {
    v1(sorted_copy(node).root(), escaping)
}

/// [`v1_sorted`] of an element with these attributes, without building the element. `attrs` must be
/// sorted by name.
///
/// As in Pacemaker, a name that is not valid XML is digested unchanged. A value that XML cannot
/// hold is digested as empty.
pub fn v1_of_attributes<'a>(
    element: &str,
    attrs: impl Iterator<Item = (&'a str, &'a str)>,
    escaping: Escaping,
) -> Hex {
    let mut text = format!(" <{element}");
    for (name, value) in attrs {
        text.extend([" ", name, "=\""]);
        if first_bad_char(value).is_none() {
            push_value(&mut text, value, escaping);
        }
        text.push('"');
    }
    text.push_str("/>\n");
    md5_hex(text.as_bytes())
}

/// The digest of patchsets, pings and `cibadmin --md5-sum-versioned`. It covers the unformatted
/// text without the attributes that record the last update (see [`Form::filtered`]).
pub fn v2(node: NodeRef<'_>, escaping: Escaping) -> Hex {
    md5_hex(node.to_text(Form::UNFORMATTED.filtered().escaped(escaping)).as_bytes())
}

/// A copy of the subtree that has only elements, with their attributes sorted.
fn sorted_copy(top: NodeRef<'_>) -> Document {
    let mut copy = Document::new(top.name()).expect("the name of an element");
    let mut pending = vec![(top, copy.root().id())];
    while let Some((from, to)) = pending.pop() {
        let mut attrs: Vec<_> = from.attrs().collect();
        attrs.sort_by_key(|attr| attr.name);
        for attr in attrs {
            copy.set_attr(to, attr.name, attr.value).expect("the source element is valid");
        }
        for child in from.elements() {
            let new =
                copy.add_element(to, child.name()).expect("the copy is no deeper than the source");
            pending.push((child, new));
        }
    }
    copy
}

pub fn md5_hex(bytes: &[u8]) -> Hex {
    const DIGITS: &[u8; 16] = b"0123456789abcdef";
    let nibbles = Md5::digest(bytes).into_iter().flat_map(|byte| [byte >> 4, byte & 15]);
    nibbles.map(|nibble| char::from(DIGITS[usize::from(nibble)])).collect()
}
