//! The map that attribute sets evaluate to, and that rules read.

use std::collections::BTreeMap;
use std::sync::Arc;

/// Evaluated name/value pairs.
pub type Attrs = BTreeMap<Arc<str>, Arc<str>>;

pub fn get_attr<'a>(attrs: &'a Attrs, name: &str) -> Option<&'a str> {
    attrs.get(name).map(|value| &**value)
}

pub fn set_attr(attrs: &mut Attrs, name: &str, value: &str) {
    attrs.insert(name.into(), value.into());
}
