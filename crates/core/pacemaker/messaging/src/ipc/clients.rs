//! The table of an IPC server's clients, with their identities and privileges.

use std::collections::{BTreeMap, BTreeSet};

use sansio::edge::{Channel, Conn, Credentials, Frame};
use sansio::{Rng, mutant};

use crate::ipc::codec::{Codec, Flags, IpcError, IpcMessage, uncompressed};

/// The system's user database. The driver provides it, because a core cannot make system calls.
pub trait Users {
    fn name(&self, uid: u32) -> Option<String>;

    /// The groups that list a user as a member, for the CIB's ACLs.
    fn groups(&self, _user: &str) -> Vec<String> {
        Vec::new()
    }
}

/// A connected IPC client.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Client {
    pub conn: Conn,
    /// The IPC service that it connected to.
    pub service: String,
    /// A UUID that is unique on this node.
    pub id: String,
    /// The name that the client has given itself. It is not authenticated.
    pub name: Option<String>,
    /// The name of its user, or `#unprivileged` if the user has none. No ACL can match that name.
    pub user: String,
    /// The credentials reported by the kernel.
    pub peer: Credentials,
    /// Whether it runs as root or as the cluster user.
    pub privileged: bool,
    /// Whether it relays requests for other clients. It then receives its responses as events.
    pub proxied: bool,
}

impl Client {
    /// Its name or else its ID, for log messages.
    pub fn label(&self) -> &str {
        self.name.as_deref().unwrap_or(&self.id)
    }
}

/// The clients of a daemon.
#[derive(Clone, Debug)]
pub struct Clients {
    codec: Codec,
    /// The user ID of `hacluster`, if that user exists.
    cluster_uid: Option<u32>,
    clients: BTreeMap<Conn, Client>,
    /// The clients that accept multipart messages.
    multipart: BTreeSet<Conn>,
    ids: Rng,
    /// The ID of the last event that was sent.
    last_event_id: i32,
}

impl Clients {
    /// Creates an empty table. `seed` is used to generate client IDs, which grant no rights and so
    /// need not be secret.
    pub fn new(codec: Codec, cluster_uid: Option<u32>, seed: u64) -> Self {
        let (clients, multipart) = (BTreeMap::new(), BTreeSet::new());
        Self { codec, cluster_uid, clients, multipart, ids: Rng::new(seed), last_event_id: 0 }
    }

    /// Registers a client that has connected.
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

    /// [IPC-1] Only root and the cluster user are privileged. Members of the cluster group may
    /// connect, but gain no privileges from that.
    fn is_privileged(&self, uid: u32) -> bool {
        let trusts_all = mutant::active("IPC-1/remove");
        let trusts_unknown = self.cluster_uid.is_none() && mutant::active("IPC-1/weaken");
        uid == 0 || Some(uid) == self.cluster_uid || trusts_all || trusts_unknown
    }

    pub fn closed(&mut self, conn: Conn) -> Option<Client> {
        self.multipart.remove(&conn);
        self.clients.remove(&conn)
    }

    pub fn get(&self, conn: Conn) -> Option<&Client> {
        self.clients.get(&conn)
    }

    pub fn by_id(&self, id: &str) -> Option<&Client> {
        self.clients.values().find(|client| client.id == id)
    }

    /// All clients, in the order in which they connected.
    pub fn iter(&self) -> impl Iterator<Item = &Client> {
        self.clients.values()
    }

    /// Records the name that a client has given itself.
    pub fn set_name(&mut self, conn: Conn, name: &str) {
        if let Some(client) = self.clients.get_mut(&conn) {
            client.name = Some(name.to_string());
        }
    }

    /// Decodes a request, and records whether the client is a proxy and accepts multipart messages.
    ///
    /// # Errors
    /// The same as [`Codec::read`].
    pub fn request(&mut self, conn: Conn, frame: &Frame) -> Result<IpcMessage, IpcError> {
        let message = self.codec.read(frame)?;
        if let Some(client) = self.clients.get_mut(&conn) {
            client.proxied |= message.flags.contains(Flags::PROXIED);
            if crate::ipc::parts::sender_accepts_parts(frame) {
                self.multipart.insert(conn);
            }
        }
        Ok(message)
    }

    /// Encodes the response to request `id`. For a proxy, the response is an event [IPC-3].
    ///
    /// # Errors
    /// The response is too large, which the caller must report to the client.
    pub fn response(
        &mut self,
        conn: Conn,
        id: i32,
        flags: Flags,
        text: &[u8],
    ) -> Result<Frame, IpcError> {
        if self.get(conn).is_some_and(|client| client.proxied) {
            return self.event(flags | Flags::PROXIED_RESPONSE, text);
        }
        if self.multipart.contains(&conn) {
            return uncompressed(Channel::Response, id, flags, text);
        }
        self.codec.response(id, flags, text)
    }

    /// Encodes an event, which may be sent to any number of clients. It is left uncompressed if all
    /// clients accept multipart messages, or if some do and it does not fit the buffer otherwise.
    ///
    /// # Errors
    /// The event is too large.
    pub fn event(&mut self, flags: Flags, text: &[u8]) -> Result<Frame, IpcError> {
        self.last_event_id = crate::counter::next(self.last_event_id);
        let plain =
            || uncompressed(Channel::Event, self.last_event_id, flags | Flags::SERVER_EVENT, text);
        match self.multipart.len() {
            0 => self.codec.event(self.last_event_id, flags, text),
            all if all == self.clients.len() => plain(),
            _ => self.codec.event(self.last_event_id, flags, text).or_else(|_| plain()),
        }
    }

    /// Generates a random (version 4) UUID.
    fn new_id(&mut self) -> String {
        let (high, low) = (self.ids.next_u64(), self.ids.next_u64());
        let (a, b, c) = (high >> 32, high >> 16 & 0xffff, high & 0xfff);
        let (d, e) = (low >> 48 & 0x3fff | 0x8000, low & 0xffff_ffff_ffff);
        format!("{a:08x}-{b:04x}-4{c:03x}-{d:04x}-{e:012x}")
    }
}

/// Whether a client is one of sbd's processes, such as `sbd:pcmk`.
pub fn is_sbd_name(name: &str) -> bool {
    name.starts_with("sbd:")
}

#[cfg(test)]
mod tests {
    use super::*;

    struct TestUsers;

    impl Users for TestUsers {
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
            let client = clients.accepted(Conn(conn), "cib_rw", peer(uid), &TestUsers);
            (client.user.clone(), client.privileged)
        };
        assert_eq!(accept(1, 0), ("root".into(), true));
        assert_eq!(accept(2, 189), ("hacluster".into(), true));
        assert_eq!(accept(3, 1000), ("#unprivileged".into(), false));
        let mut trusts_unknown = Clients::new(Codec::default(), None, 1);
        assert!(!trusts_unknown.accepted(Conn(1), "cib_rw", peer(189), &TestUsers).privileged);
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
            let id = clients.accepted(Conn(conn), "s", peer(0), &TestUsers).id.clone();
            assert_eq!((id.len(), &id[14..15]), (36, "4"));
            assert!("89ab".contains(&id[19..20]));
            ids.insert(id);
        }
        assert_eq!(ids.len(), 100);
    }

    #[test]
    fn a_proxy_gets_its_responses_as_events() {
        let codec = Codec::default();
        let mut clients = Clients::new(codec, None, 1);
        clients.accepted(Conn(1), "s", peer(0), &TestUsers);
        let request = codec.request(5, Flags::PROXIED, b"<a/>").expect("short");
        assert_eq!(clients.request(Conn(1), &request).map(|text| text.id), Ok(5));
        let answer = clients.response(Conn(1), 5, Flags::NONE, b"<b/>").expect("short");
        assert_eq!((answer.channel, answer.id), (sansio::edge::Channel::Event, 1));
        let flags = Flags::SERVER_EVENT | Flags::PROXIED_RESPONSE;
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
