//! [CMAP-8] Compares the configuration's version when a ring forms.
//!
//! Each node multicasts its `totem.config_version`. A node exits at its first synchronization with
//! others if its version is not the highest, because its file is then outdated.

use corosync_proto::cmap::{KEY_FIELD_LEN, MAX_VALUE_LEN};
use sansio::cluster::Node;
use sansio::wire::{Malformed, Reader, Writer};

use crate::cmap::{Store, Type, Value};

/// The key that is compared.
pub const CONFIG_VERSION: &str = "totem.config_version";

const ITEM_ALIGN: usize = 8;
/// Upstream's limit for the items in one message.
const MAX_ITEMS: u8 = 32;

/// Why the message was sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum Reason {
    /// A ring has formed.
    Sync = 0,
    /// The version has changed at run time.
    NewVersion = 1,
}

/// cmap's only ring message, which is a list of keys and their values.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Message {
    /// `None` for an unknown reason, which a later version may send.
    pub reason: Option<Reason>,
    /// The value is `None` if the sender does not have the key.
    pub items: Vec<(String, Option<Value>)>,
}

impl Message {
    /// The message that reports the configuration version in `store`.
    pub fn from_store(store: &Store, reason: Reason) -> Self {
        let item = (CONFIG_VERSION.to_owned(), store.value(CONFIG_VERSION).cloned());
        Self { reason: Some(reason), items: vec![item] }
    }

    /// The reported version, or 0 if the sender has none.
    pub fn config_version(&self) -> u64 {
        let item = self.items.iter().find(|(key, _)| key == CONFIG_VERSION);
        item.and_then(|(_, value)| value.as_ref()?.as_u64()).unwrap_or(0)
    }

    /// Encodes the message with its header, whose ID is 0 (service 0, message 0).
    ///
    /// # Panics
    /// If a key is longer than 256 bytes, or there are more than 255 items. Receivers accept 32.
    pub fn encode(&self) -> Vec<u8> {
        let mut items = Writer::new();
        for (key, value) in &self.items {
            put_item(&mut items, key, value.as_ref());
        }
        let items = items.finish();
        let reason = self.reason.map_or(u8::MAX, |reason| reason as u8);
        let count = u8::try_from(self.items.len()).expect("at most 32 items");
        let size = i32::try_from(HEADER_LEN + items.len()).expect("a few values of 16 KiB");
        let mut w = Writer::new();
        w.u64(0).i32(size).u32(0);
        w.u64(reason.into()).u64(count.into()).u64(0).u64(0);
        w.raw(&items).finish()
    }

    /// Decodes a message. `swapped` is set if the sender has the opposite byte order.
    pub fn decode(bytes: &[u8], swapped: bool) -> Result<Self, Malformed> {
        let mut r = Reader::new(bytes);
        r.take(16, "a header")?;
        let reason = padded_u8(&mut r, "a reason")?;
        let count = padded_u8(&mut r, "a number of items")?;
        if count > MAX_ITEMS {
            return Err(r.refuse("at most 32 items"));
        }
        r.take(16, "reserved bytes")?;
        let items = (0..count).map(|_| item(&mut r, swapped)).collect::<Result<_, _>>()?;
        let reason = match reason {
            0 => Some(Reason::Sync),
            1 => Some(Reason::NewVersion),
            _ => None,
        };
        Ok(Self { reason, items })
    }
}

const HEADER_LEN: usize = 48;

fn put_item(w: &mut Writer, key: &str, value: Option<&Value>) {
    let mut name = [0; KEY_FIELD_LEN];
    name[..key.len()].copy_from_slice(key.as_bytes());
    let bytes = value.map(Value::to_bytes).unwrap_or_default();
    let number = value.map_or(0, |v| v.value_type() as u8);
    w.u64(key.len() as u64).raw(&name).u64(number.into()).u64(bytes.len() as u64).raw(&bytes);
    w.raw(&[0; ITEM_ALIGN][..padding(bytes.len())]);
}

fn item(r: &mut Reader<'_>, swapped: bool) -> Result<(String, Option<Value>), Malformed> {
    let key_len = match (r.u16("a key's length")?, swapped) {
        (len, true) => len.swap_bytes(),
        (len, false) => len,
    };
    r.take(6, "padding")?;
    let name = r.take(KEY_FIELD_LEN, "a key")?;
    let key = name.get(..usize::from(key_len)).and_then(|k| std::str::from_utf8(k).ok());
    let key = key.filter(|key| !key.contains('\0'));
    let key = key.ok_or_else(|| r.refuse("a key's name"))?.to_owned();
    let number = padded_u8(r, "a type")?;
    let len = match (r.u64("a value's length")?, swapped) {
        (len, true) => len.swap_bytes(),
        (len, false) => len,
    };
    let len = usize::try_from(len).ok().filter(|len| *len <= MAX_VALUE_LEN + 1);
    let len = len.ok_or_else(|| r.refuse("a value of at most 16 KiB"))?;
    let mut bytes = r.take(len, "a value")?.to_vec();
    // The last item may come without its padding.
    r.take(padding(len).min(r.remaining()), "padding")?;
    let Some(value_type) = Type::from_number(number) else { return Ok((key, None)) };
    if swapped && value_type.fixed_len() == Some(len) {
        bytes.reverse();
    }
    let value = Value::from_bytes(value_type, &bytes);
    Ok((key, Some(value.ok_or_else(|| r.refuse("a value of its type"))?)))
}

fn padded_u8(r: &mut Reader<'_>, wanted: &'static str) -> Result<u8, Malformed> {
    let value = r.u8(wanted)?;
    r.take(7, "padding")?;
    Ok(value)
}

fn padding(len: usize) -> usize {
    len.next_multiple_of(ITEM_ALIGN) - len
}

/// The result of the comparison.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// The daemon keeps running.
    Continue,
    /// The daemon logs this message and shuts down.
    Exit(String),
}

/// [CMAP-8] Compares the versions in each synchronization.
#[derive(Clone, Debug, Default)]
pub struct VersionCheck {
    local_version: u64,
    highest_version: u64,
    is_alone: bool,
    has_synced: bool,
}

impl VersionCheck {
    pub fn new() -> Self {
        Self::default()
    }

    /// Starts a synchronization. `transitional_members` is the number of nodes that come from this
    /// node's previous ring.
    pub fn begin(&mut self, store: &Store, transitional_members: usize) {
        self.local_version = store.value(CONFIG_VERSION).and_then(Value::as_u64).unwrap_or(0);
        self.highest_version = self.local_version;
        self.is_alone = transitional_members == 0;
    }

    /// Records a node's version, and publishes it in the map.
    pub fn received(&mut self, store: &mut Store, me: Node, from: Node, message: &Message) {
        if message.reason.is_none() {
            return;
        }
        let version = message.config_version();
        if from != me {
            self.highest_version = self.highest_version.max(version);
        }
        let key = format!("runtime.members.{}.config_version", from.0);
        store.set(&key, Value::U64(version)).expect("a valid name");
    }

    /// Records a change of the local version at run time.
    pub fn changed(&mut self, store: &Store) {
        self.local_version = store.value(CONFIG_VERSION).and_then(Value::as_u64).unwrap_or(0);
    }

    /// Compares the versions, after those of all members have been delivered.
    pub fn activate(&mut self) -> Verdict {
        if self.is_alone || std::mem::replace(&mut self.has_synced, true) {
            return Verdict::Continue;
        }
        if self.local_version == 0 || self.local_version == self.highest_version {
            return Verdict::Continue;
        }
        Verdict::Exit(format!(
            "Received config version ({}) is different than my config version ({})! Exiting",
            self.highest_version, self.local_version
        ))
    }
}

#[cfg(test)]
mod tests;
