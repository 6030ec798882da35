//! The cmap service: getting, setting, iterating over and tracking keys.

use std::os::fd::BorrowedFd;
use std::time::Duration;

use corosync_proto::Service;
use corosync_proto::cmap::{
    Entry, Event, GetReply, HandleReply, MAX_KEY_LEN, Map, Notification, RawValue, Request,
    TrackFlags, Type, Value,
};

use crate::CsError;
use crate::connection::Connection;

/// Which keys a tracker covers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Track {
    Key,
    /// All keys that start with the given one.
    Prefix,
}

/// A change of a tracked key, with the key's name.
#[derive(Clone, Debug, PartialEq)]
pub enum Change {
    Created(Vec<u8>, Value),
    /// The value is the one that the key had.
    Deleted(Vec<u8>, Value),
    /// The value is the new one.
    Modified(Vec<u8>, Value),
}

/// A connection to the cmap service.
pub struct Cmap {
    connection: Connection,
}

impl Cmap {
    /// Connects to the default map, [`Map::Icmap`].
    pub fn open() -> Result<Self, CsError> {
        Ok(Self { connection: Connection::open(Service::CMAP)? })
    }

    pub fn open_map(map: Map) -> Result<Self, CsError> {
        let mut cmap = Self::open()?;
        cmap.call(&Request::SetMap { map: map.code() })?;
        Ok(cmap)
    }

    pub fn set(&mut self, key: &[u8], value: &Value) -> Result<(), CsError> {
        self.call(&Request::set(checked(key)?, value)).map(drop)
    }

    pub fn delete(&mut self, key: &[u8]) -> Result<(), CsError> {
        self.call(&Request::Delete { key: checked(key)? }).map(drop)
    }

    /// The type of a key's value, if it is a known one, and the value's length in bytes.
    pub fn describe(&mut self, key: &[u8]) -> Result<(Option<Type>, u64), CsError> {
        let body = self.call(&Request::Get { key: checked(key)?, capacity: 0 })?;
        let reply = GetReply::decode_header(&body)?;
        Ok((reply.value_type, reply.len))
    }

    /// Gets a value of at most `capacity` bytes. The daemon refuses to send a longer one.
    pub fn get_sized(&mut self, key: &[u8], capacity: u64) -> Result<Value, CsError> {
        let body = self.call(&Request::Get { key: checked(key)?, capacity })?;
        let reply = GetReply::decode(&body)?;
        let value_type = reply.value_type.ok_or(CsError::INVALID_PARAM)?;
        Value::from_daemon(value_type, reply.bytes()).ok_or(CsError::LIBRARY)
    }

    pub fn get(&mut self, key: &[u8]) -> Result<Value, CsError> {
        let (_, len) = self.describe(key)?;
        // Any number fits in 16 bytes.
        self.get_sized(key, len.max(16))
    }

    /// Fails with [`CsError::INVALID_PARAM`] if the value is not a string.
    pub fn get_text(&mut self, key: &[u8]) -> Result<Vec<u8>, CsError> {
        match self.get(key)? {
            Value::Text(text) => Ok(text),
            _ => Err(CsError::INVALID_PARAM),
        }
    }

    /// Fails with [`CsError::INVALID_PARAM`] if the value is not a `u32`.
    pub fn get_u32(&mut self, key: &[u8]) -> Result<u32, CsError> {
        self.get(key)?.as_u32().ok_or(CsError::INVALID_PARAM)
    }

    /// Starts an iteration over the keys with this prefix. Returns a handle for [`Cmap::iterate`]
    /// and [`Cmap::end_iteration`].
    pub fn begin_iteration(&mut self, prefix: &[u8]) -> Result<u64, CsError> {
        let body = self.call(&Request::IterInit { prefix: checked(prefix)? })?;
        Ok(HandleReply::decode(&body)?.0)
    }

    /// Returns the next key, or [`CsError::NO_SECTIONS`] after the last.
    pub fn iterate(&mut self, handle: u64) -> Result<Entry, CsError> {
        Ok(Entry::decode(&self.call(&Request::IterNext { handle })?)?)
    }

    pub fn end_iteration(&mut self, handle: u64) -> Result<(), CsError> {
        self.call(&Request::IterFinalize { handle }).map(drop)
    }

    /// All keys that start with `prefix`.
    pub fn keys(&mut self, prefix: &[u8]) -> Result<Vec<Entry>, CsError> {
        let handle = self.begin_iteration(prefix)?;
        let mut entries = Vec::new();
        while let Ok(entry) = self.iterate(handle) {
            entries.push(entry);
        }
        // If this fails, the daemon frees the iterator when the connection closes.
        let _ = self.end_iteration(handle);
        Ok(entries)
    }

    /// Subscribes to the creation, modification and deletion of keys.
    pub fn track(&mut self, key: &[u8], track: Track) -> Result<(), CsError> {
        let mut flags = TrackFlags::ALL_EVENTS;
        flags.set(TrackFlags::PREFIX, track == Track::Prefix);
        self.call(&Request::TrackAdd { key: Some(checked(key)?), flags, instance: 0 }).map(drop)
    }

    /// Waits for the next change. Returns `None` after the timeout, if there is one.
    pub fn next_change(&mut self, timeout: Option<Duration>) -> Result<Option<Change>, CsError> {
        let Some(frame) = self.connection.event(timeout)? else { return Ok(None) };
        if frame.id != Notification::ID {
            return Err(CsError::LIBRARY);
        }
        decode_change(&frame.body).map(Some)
    }

    /// Becomes readable when a change arrives or the daemon disconnects.
    pub fn fd(&self) -> BorrowedFd<'_> {
        self.connection.fd()
    }

    fn call(&mut self, request: &Request<'_>) -> Result<Vec<u8>, CsError> {
        self.connection.call(&request.encode())
    }
}

/// Rejects a key that does not fit in a request.
fn checked(key: &[u8]) -> Result<&[u8], CsError> {
    if key.len() > MAX_KEY_LEN { Err(CsError::NAME_TOO_LONG) } else { Ok(key) }
}

fn decode_change(body: &[u8]) -> Result<Change, CsError> {
    let Notification { key, event, new, old, .. } = Notification::decode(body)?;
    // Only the value that is returned is checked. The other one may be missing.
    let decode = |raw: RawValue<'_>| {
        raw.value_type.and_then(|it| Value::from_daemon(it, &raw.bytes)).ok_or(CsError::LIBRARY)
    };
    Ok(match event {
        Event::Add => Change::Created(key.to_vec(), decode(new)?),
        Event::Modify => Change::Modified(key.to_vec(), decode(new)?),
        Event::Delete => Change::Deleted(key.to_vec(), decode(old)?),
    })
}

#[cfg(test)]
mod tests;
