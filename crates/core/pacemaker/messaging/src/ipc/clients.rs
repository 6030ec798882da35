//! A server's clients: who they are, and what they may.

use std::collections::{BTreeMap, BTreeSet};

use sansio::edge::{Channel, Conn, Credentials, Frame};
use sansio::{Rng, mutant};

use crate::ipc::codec::{Codec, Flags, IpcError, Text, uncompressed};

/// What the machine knows of users; handed in, as a core cannot look it up.
pub trait Users {
    /// The name of a user.
    fn name(&self, uid: u32) -> Option<String>;

    /// The groups that list a user, for the access control lists of the CIB.
    fn groups(&self, _user: &str) -> Vec<String> {
        Vec::new()
    }
}

/// A client.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Client {
    /// Its connection.
    pub conn: Conn,
    /// The service that it asked for.
    pub service: String,
    /// Its id, unique on this node: a UUID.
    pub id: String,
    /// The name it gives itself, once it has; no more than that.
    pub name: Option<String>,
    /// Its user's name, or one that no rule will ever name.
    pub user: String,
    /// As the kernel says.
    pub peer: Credentials,
    /// It is user 0 or the cluster's own.
    pub privileged: bool,
    /// It hands requests of others on: all that it gets are events.
    pub proxied: bool,
}

impl Client {
    /// For logs: its name or its id.
    pub fn label(&self) -> &str {
        self.name.as_deref().unwrap_or(&self.id)
    }
}

/// The clients of a daemon.
#[derive(Clone, Debug)]
pub struct Clients {
    codec: Codec,
    /// The cluster's own user.
    cluster_uid: Option<u32>,
    clients: BTreeMap<Conn, Client>,
    /// The clients that accept multipart messages.
    multipart: BTreeSet<Conn>,
    ids: Rng,
    events: i32,
}

impl Clients {
    /// Nobody is connected. `seed` makes the ids, which grant nothing.
    pub fn new(codec: Codec, cluster_uid: Option<u32>, seed: u64) -> Self {
        let (clients, multipart) = (BTreeMap::new(), BTreeSet::new());
        Self { codec, cluster_uid, clients, multipart, ids: Rng::new(seed), events: 0 }
    }

    /// A client has connected.
    pub fn accepted(
        &mut self,
        conn: Conn,
        service: &str,
        peer: Credentials,
        users: &dyn Users,
    ) -> &Client {
        let client = Client {
            conn,
            service: service.to_string(),
            id: self.new_id(),
            name: None,
            user: users.name(peer.uid).unwrap_or_else(|| "#unprivileged".to_string()),
            peer,
            privileged: self.is_privileged(peer.uid),
            proxied: false,
        };
        self.clients.entry(conn).insert_entry(client).into_mut()
    }

    /// [IPC-1] Group members may connect, but are not privileged by that.
    fn is_privileged(&self, uid: u32) -> bool {
        let anybody = mutant::active("IPC-1/remove");
        let unknown = self.cluster_uid.is_none() && mutant::active("IPC-1/weaken");
        uid == 0 || Some(uid) == self.cluster_uid || anybody || unknown
    }

    /// A client has gone.
    pub fn closed(&mut self, conn: Conn) -> Option<Client> {
        self.multipart.remove(&conn);
        self.clients.remove(&conn)
    }

    /// The client of a connection.
    pub fn get(&self, conn: Conn) -> Option<&Client> {
        self.clients.get(&conn)
    }

    /// The client with an id.
    pub fn by_id(&self, id: &str) -> Option<&Client> {
        self.clients.values().find(|client| client.id == id)
    }

    /// All, in the order in which they connected.
    pub fn iter(&self) -> impl Iterator<Item = &Client> {
        self.clients.values()
    }

    /// A client has said its name.
    pub fn set_name(&mut self, conn: Conn, name: &str) {
        if let Some(client) = self.clients.get_mut(&conn) {
            client.name = Some(name.to_string());
        }
    }

    /// Reads a request.
    ///
    /// # Errors
    /// As [`Codec::read`].
    pub fn request(&mut self, conn: Conn, frame: &Frame) -> Result<Text, IpcError> {
        let text = self.codec.read(frame)?;
        if let Some(client) = self.clients.get_mut(&conn) {
            client.proxied |= text.flags.has(Flags::PROXIED);
            if crate::ipc::parts::is_marked(frame) {
                self.multipart.insert(conn);
            }
        }
        Ok(text)
    }

    /// The frame that answers the request `id`; to one that hands requests on
    /// it is an event.
    ///
    /// # Errors
    /// [`IpcError::TooLong`]: the client is to be told so.
    pub fn response(
        &mut self,
        conn: Conn,
        id: i32,
        flags: Flags,
        text: &[u8],
    ) -> Result<Frame, IpcError> {
        if self.get(conn).is_some_and(|client| client.proxied) {
            return self.event(flags.with(Flags::PROXIED_RESPONSE), text);
        }
        if self.multipart.contains(&conn) {
            return uncompressed(Channel::Response, id, flags, text);
        }
        self.codec.response(id, flags, text)
    }

    /// The frame of an event, for any number of clients.
    ///
    /// # Errors
    /// [`IpcError::TooLong`].
    pub fn event(&mut self, flags: Flags, text: &[u8]) -> Result<Frame, IpcError> {
        self.events = self.events.checked_add(1).unwrap_or(1);
        let whole =
            || uncompressed(Channel::Event, self.events, flags.with(Flags::SERVER_EVENT), text);
        match self.multipart.len() {
            0 => self.codec.event(self.events, flags, text),
            all if all == self.clients.len() => whole(),
            _ => self.codec.event(self.events, flags, text).or_else(|_| whole()),
        }
    }

    /// Random, of version 4 and the usual variant.
    fn new_id(&mut self) -> String {
        let (high, low) = (self.ids.next_u64(), self.ids.next_u64());
        let (a, b, c) = (high >> 32, high >> 16 & 0xffff, high & 0xfff);
        let (d, e) = (low >> 48 & 0x3fff | 0x8000, low & 0xffff_ffff_ffff);
        format!("{a:08x}-{b:04x}-4{c:03x}-{d:04x}-{e:012x}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    struct Known;

    impl Users for Known {
        fn name(&self, uid: u32) -> Option<String> {
            [(0, "root"), (189, "hacluster")]
                .iter()
                .find(|(known, _)| *known == uid)
                .map(|(_, name)| (*name).to_string())
        }
    }

    fn peer(uid: u32) -> Credentials {
        Credentials { pid: 9, uid, gid: 190 }
    }

    fn privileges() {
        let mut clients = Clients::new(Codec::default(), Some(189), 1);
        let mut accept = |conn, uid| {
            let client = clients.accepted(Conn(conn), "cib_rw", peer(uid), &Known);
            (client.user.clone(), client.privileged)
        };
        assert_eq!(accept(1, 0), ("root".into(), true));
        assert_eq!(accept(2, 189), ("hacluster".into(), true));
        assert_eq!(accept(3, 1000), ("#unprivileged".into(), false));
        let mut unknown = Clients::new(Codec::default(), None, 1);
        assert!(!unknown.accepted(Conn(1), "cib_rw", peer(189), &Known).privileged);
    }

    #[test]
    fn root_and_the_clusters_user_are_privileged() {
        privileges();
    }

    #[test]
    fn ids_are_uuids_and_differ() {
        let mut clients = Clients::new(Codec::default(), None, 1);
        let mut ids = std::collections::BTreeSet::new();
        for conn in 0..100 {
            let id = clients.accepted(Conn(conn), "s", peer(0), &Known).id.clone();
            assert_eq!((id.len(), &id[14..15]), (36, "4"));
            assert!("89ab".contains(&id[19..20]));
            ids.insert(id);
        }
        assert_eq!(ids.len(), 100);
    }

    #[test]
    fn one_that_hands_requests_on_gets_events() {
        let codec = Codec::default();
        let mut clients = Clients::new(codec, None, 1);
        clients.accepted(Conn(1), "s", peer(0), &Known);
        let request = codec.request(5, Flags::PROXIED, b"<a/>").expect("short");
        assert_eq!(clients.request(Conn(1), &request).map(|text| text.id), Ok(5));
        let answer = clients.response(Conn(1), 5, Flags::NONE, b"<b/>").expect("short");
        assert_eq!((answer.channel, answer.id), (sansio::edge::Channel::Event, 1));
        let flags = Flags::SERVER_EVENT.with(Flags::PROXIED_RESPONSE);
        assert_eq!(codec.read(&answer).map(|text| text.flags), Ok(flags));
    }

    #[cfg(debug_assertions)]
    #[test]
    fn every_mutant_is_found() {
        for mutant in crate::ipc::MUTANTS {
            sansio::mutant::set(Some(mutant));
            let found = std::panic::catch_unwind(privileges).is_err();
            sansio::mutant::set(None);
            assert!(found, "{mutant} survives");
        }
    }
}
