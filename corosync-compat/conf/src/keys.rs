//! The flat cmap keys into which a configuration is parsed.

use std::collections::BTreeMap;

use services::cmap::Value;

/// Keys with their values and the lines that set them, sorted bytewise as in cmap.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Keys {
    entries: BTreeMap<String, Entry>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Entry {
    value: Value,
    line: Option<u32>,
}

impl FromIterator<(String, Value)> for Keys {
    /// Collects keys that have no line, such as those of a running daemon's cmap.
    fn from_iter<I: IntoIterator<Item = (String, Value)>>(keys: I) -> Self {
        let entry = |(key, value)| (key, Entry { value, line: None });
        Self { entries: keys.into_iter().map(entry).collect() }
    }
}

impl Keys {
    /// Sets a key that does not come from a line of the file.
    pub(crate) fn set_computed(&mut self, key: impl Into<String>, value: Value) {
        self.entries.insert(key.into(), Entry { value, line: None });
    }

    /// Sets a key. `line` is the line that errors about the key refer to.
    pub(crate) fn set(&mut self, key: String, value: Value, line: Option<u32>) {
        self.entries.insert(key, Entry { value, line });
    }

    pub(crate) fn remove(&mut self, key: &str) -> bool {
        self.entries.remove(key).is_some()
    }

    pub fn value(&self, key: &str) -> Option<&Value> {
        self.entries.get(key).map(|entry| &entry.value)
    }

    /// The line that set a key. `None` if the key is missing or computed.
    pub fn line(&self, key: &str) -> Option<u32> {
        self.entries.get(key)?.line
    }

    /// The value of a text key, if it is valid UTF-8.
    pub fn text(&self, key: &str) -> Option<&str> {
        self.value(key)?.as_text()
    }

    /// The value of a key that has the type `u32`.
    pub fn u32(&self, key: &str) -> Option<u32> {
        self.value(key)?.as_u32()
    }

    /// The value of a key that has the type `u8`.
    pub fn u8(&self, key: &str) -> Option<u8> {
        self.value(key)?.as_u8()
    }

    pub fn iter(&self) -> impl Iterator<Item = (&str, &Value)> {
        self.entries.iter().map(|(key, entry)| (key.as_str(), &entry.value))
    }

    /// The keys that begin with `prefix`, in order.
    pub fn with_prefix<'a>(
        &'a self,
        prefix: &'a str,
    ) -> impl Iterator<Item = (&'a str, &'a Value)> {
        let from = self
            .entries
            .range::<str, _>((std::ops::Bound::Included(prefix), std::ops::Bound::Unbounded));
        let below = from.take_while(move |(key, _)| key.starts_with(prefix));
        below.map(|(key, entry)| (key.as_str(), &entry.value))
    }

    /// The keys of the form `<prefix><number>.<name>`, each as its number, its name and the whole
    /// key. `prefix` must end with a dot.
    pub(crate) fn numbered<'a>(
        &'a self,
        prefix: &'a str,
    ) -> impl Iterator<Item = (u32, &'a str, &'a str)> {
        self.with_prefix(prefix).filter_map(move |(key, _)| {
            let (number, rest) = key[prefix.len()..].split_once('.')?;
            Some((number.parse().ok()?, rest, key))
        })
    }
}
