//! The version of a CIB as the rules of operations read it.

use ha_xml::NodeRef;
use ha_xml::patchset::Version;
use pcmk_types::number::clipped_integer;

/// The attributes that hold the version.
pub(crate) const FIELDS: [&str; 3] = ["admin_epoch", "epoch", "num_updates"];

/// One number: nothing where it is missing, -1 where it is none.
pub(crate) fn number(node: NodeRef<'_>, field: &str) -> Option<i32> {
    let value = node.attr(field)?;
    Some(clipped_integer(value).and_then(|number| i32::try_from(number).ok()).unwrap_or(-1))
}

/// The version, -1 for what is missing, as replacements are compared.
pub(crate) fn full_version(node: NodeRef<'_>) -> Version {
    Version(FIELDS.map(|field| number(node, field).unwrap_or(-1)))
}

/// Whether the epochs went backwards. A field that is missing counts as the
/// one before it.
pub(crate) fn went_backwards(before: NodeRef<'_>, after: NodeRef<'_>) -> bool {
    let of = |node: NodeRef<'_>| {
        let admin = number(node, FIELDS[0]).unwrap_or(0);
        (admin, number(node, FIELDS[1]).unwrap_or(admin))
    };
    of(before) > of(after)
}

#[cfg(test)]
mod tests {
    use ha_xml::Document;

    use super::*;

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
