//! Reads a CIB's version as Pacemaker's operations do.

use ha_xml::NodeRef;
use ha_xml::patchset::Version;
use pcmk_types::number::clipped_integer;

/// The attributes that hold the version.
pub(crate) const FIELDS: [&str; 3] = ["admin_epoch", "epoch", "num_updates"];

/// One part of the version: `None` if it is missing, and -1 if it is not a valid number.
pub(crate) fn number(node: NodeRef<'_>, field: &str) -> Option<i32> {
    let value = node.attr(field)?;
    Some(clipped_integer(value).and_then(|number| i32::try_from(number).ok()).unwrap_or(-1))
}

/// Whether a part of the version has the highest value that Pacemaker can read.
pub(crate) fn is_at_limit(node: NodeRef<'_>, field: &str) -> bool {
    number(node, field) == Some(i32::MAX)
}

/// Whether the next increment of `epoch` carries into `admin_epoch`.
pub(crate) fn epoch_carries(node: NodeRef<'_>) -> bool {
    is_at_limit(node, FIELDS[1]) && !is_at_limit(node, FIELDS[0])
}

/// The version by which replacements are compared. A missing part is -1.
pub(crate) fn full_version(node: NodeRef<'_>) -> Version {
    Version(FIELDS.map(|field| number(node, field).unwrap_or(-1)))
}

/// Whether (`admin_epoch`, `epoch`) has decreased. A missing `admin_epoch` is 0, and a missing
/// `epoch` takes the value of `admin_epoch`.
pub(crate) fn went_backwards(before: NodeRef<'_>, after: NodeRef<'_>) -> bool {
    let epochs = |node: NodeRef<'_>| {
        let admin = number(node, FIELDS[0]).unwrap_or(0);
        (admin, number(node, FIELDS[1]).unwrap_or(admin))
    };
    epochs(before) > epochs(after)
}

#[cfg(test)]
mod tests {
    use ha_xml::Document;

    use super::*;

    #[test]
    fn a_part_at_its_limit_carries_into_the_next() {
        const MAX: i32 = i32::MAX;
        for ([admin, epoch, updates], raises_epoch, expected) in [
            ([0, 7, MAX - 1], false, [0, 7, MAX]),
            ([0, 7, MAX], false, [0, 8, 0]),
            ([0, MAX, 5], false, [0, MAX, 6]),
            ([0, MAX, 5], true, [1, 1, 0]),
            ([0, MAX, MAX], false, [1, 1, 0]),
            ([MAX, MAX, 0], true, [MAX, MAX, 0]),
        ] {
            let text =
                format!("<cib admin_epoch='{admin}' epoch='{epoch}' num_updates='{updates}'/>");
            let mut cib = Document::parse(text.as_bytes()).unwrap();
            crate::changes::increment_version(&mut cib, raises_epoch).unwrap();
            assert_eq!(full_version(cib.root()).0, expected, "{text}");
        }
    }

    #[test]
    fn missing_and_odd_numbers_are_read_as_the_rules_want() {
        let cib = |attrs: &str| Document::parse(format!("<cib {attrs}/>").as_bytes()).unwrap();
        let version = |attrs: &str| full_version(cib(attrs).root()).0;
        assert_eq!(version("admin_epoch='1' epoch='7x'"), [1, 7, -1]);
        assert_eq!(version("epoch='x' num_updates='99999999999'"), [-1, -1, -1]);
        let backwards = |a: &str, b: &str| went_backwards(cib(a).root(), cib(b).root());
        assert!(backwards("admin_epoch='1' epoch='0'", "admin_epoch='0' epoch='9'"));
        assert!(backwards("admin_epoch='1' epoch='9'", "admin_epoch='1' epoch='8'"));
        assert!(!backwards("epoch='9' num_updates='5'", "epoch='9' num_updates='1'"));
        assert!(!backwards("admin_epoch='0' epoch='1'", "admin_epoch='2'"));
    }
}
