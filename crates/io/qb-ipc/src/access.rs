//! Access control: which clients a server accepts, and which servers a client trusts.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::{Arc, Mutex, PoisonError};

use sansio::edge::Credentials;

/// The identity of a connecting client, as the kernel reports it.
///
/// libqb uses only the credentials in the control message that accompanies the connection request.
/// Here, user or group 0 counts only if the socket was also created with it (`SO_PEERCRED`), so
/// passing a socket to a privileged process gains nothing. The supplementary groups
/// (`SO_PEERGROUPS`) admit a group's members that have another primary group, as file permissions
/// do with libqb.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Peer {
    pub credentials: Credentials,
    /// Supplementary groups.
    pub groups: Vec<u32>,
}

impl Peer {
    /// Whether its primary or a supplementary group is `gid`.
    pub fn is_member_of(&self, gid: u32) -> bool {
        self.credentials.gid == gid || self.groups.contains(&gid)
    }
}

impl fmt::Display for Peer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Credentials { pid, uid, gid } = self.credentials;
        write!(f, "pid {pid} uid {uid} gid {gid}")
    }
}

/// The owner and mode of an accepted client's files, like libqb's `qb_ipcs_connection_auth_set`.
/// `None` keeps the ID with which the server creates files.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FileAccess {
    pub uid: Option<u32>,
    pub gid: Option<u32>,
    pub mode: u32,
}

impl FileAccess {
    /// libqb's default: the files belong to the client, and no other user has access.
    pub fn client_only(peer: &Peer) -> Self {
        let Credentials { uid, gid, .. } = peer.credentials;
        Self { uid: Some(uid), gid: Some(gid), mode: 0o600 }
    }
}

/// The positive error number that a refused client receives.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Refusal(pub i32);

impl Refusal {
    /// The client may not connect.
    pub const DENIED: Self = Self(libc::EACCES);
    /// The service is not ready yet. Corosync's client libraries retry.
    pub const NOT_READY: Self = Self(libc::EAGAIN);
    /// The service is shutting down.
    pub const SHUTTING_DOWN: Self = Self(libc::ECONNREFUSED);
    /// This is a Pacemaker Remote node, and the service is not available on it.
    pub const REMOTE_NODE: Self = Self(libc::EREMOTEIO);
}

/// Accepts or refuses each client, before any file is created for it.
pub type AccessRule = Box<dyn FnMut(&Peer) -> Result<FileAccess, Refusal> + Send>;

/// Accepts every client, and gives it sole access to its files.
pub fn allow_all() -> AccessRule {
    Box::new(|peer| Ok(FileAccess::client_only(peer)))
}

/// Corosync's rule: accepts user 0, group 0, and the users and groups in `table`.
pub fn corosync_rule(table: UidGidTable) -> AccessRule {
    Box::new(move |peer| {
        let Credentials { uid, gid, .. } = peer.credentials;
        let allowed = uid == 0 || gid == 0 || table.allows(uid, gid);
        if allowed { Ok(FileAccess::client_only(peer)) } else { Err(Refusal::DENIED) }
    })
}

/// Pacemaker's rule: accepts user 0, the cluster user, and the members of the cluster group.
///
/// Upstream's daemons accept every client and rely on file permissions to keep unauthorized users
/// out. This rule refuses them in the handshake. The files of user 0 are its own, and those of a
/// group member belong to the server and the cluster group, with mode 0660. Unlike upstream's, the
/// files of the cluster user are closed to the group, because the connections between the daemons
/// carry the whole CIB regardless of ACLs.
pub fn pacemaker_rule(cluster_uid: u32, cluster_gid: u32) -> AccessRule {
    Box::new(move |peer| match peer.credentials.uid {
        0 => Ok(FileAccess::client_only(peer)),
        uid if uid == cluster_uid => {
            Ok(FileAccess { uid: Some(uid), gid: Some(cluster_gid), mode: 0o600 })
        }
        _ if peer.is_member_of(cluster_gid) => {
            Ok(FileAccess { uid: None, gid: Some(cluster_gid), mode: 0o660 })
        }
        _ => Err(Refusal::DENIED),
    })
}

/// The users and groups that may connect to Corosync's services, from the cmap keys `uidgid.*`.
/// Clones share one table, which may change at any time.
#[derive(Clone, Debug, Default)]
pub struct UidGidTable(Arc<Mutex<AllowedIds>>);

#[derive(Debug, Default)]
struct AllowedIds {
    uids: BTreeSet<u32>,
    gids: BTreeSet<u32>,
}

impl UidGidTable {
    /// Adds or removes a user.
    pub fn set_uid(&self, uid: u32, allowed: bool) {
        set_membership(&mut self.lock().uids, uid, allowed);
    }

    /// Adds or removes a group. Only a client's primary group is compared with it.
    pub fn set_gid(&self, gid: u32, allowed: bool) {
        set_membership(&mut self.lock().gids, gid, allowed);
    }

    pub fn has_uid(&self, uid: u32) -> bool {
        self.lock().uids.contains(&uid)
    }

    fn allows(&self, uid: u32, gid: u32) -> bool {
        let allowed = self.lock();
        allowed.uids.contains(&uid) || allowed.gids.contains(&gid)
    }

    fn lock(&self) -> std::sync::MutexGuard<'_, AllowedIds> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn set_membership(set: &mut BTreeSet<u32>, id: u32, present: bool) {
    if present {
        set.insert(id);
    } else {
        set.remove(&id);
    }
}

/// The credentials that a client requires of a server.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum TrustedServer {
    /// User or group 0.
    #[default]
    Root,
    /// User or group 0, or this user or group.
    RootOr { uid: u32, gid: u32 },
    /// Any process that listens on the service's name. This is for callers that check the
    /// credentials themselves before they send a request, and for tests.
    Anyone,
}

impl TrustedServer {
    pub fn accepts(self, server: Credentials) -> bool {
        let Credentials { uid, gid, .. } = server;
        match self {
            Self::Root => uid == 0 || gid == 0,
            Self::RootOr { uid: u, gid: g } => uid == 0 || gid == 0 || uid == u || gid == g,
            Self::Anyone => true,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn peer(uid: u32, gid: u32, groups: &[u32]) -> Peer {
        Peer { credentials: Credentials { pid: 1, uid, gid }, groups: groups.into() }
    }

    #[test]
    fn corosync_lets_root_and_the_named_in() {
        let table = UidGidTable::default();
        let mut rule = corosync_rule(table.clone());
        assert_eq!(
            rule(&peer(0, 7, &[])).unwrap(),
            FileAccess { uid: Some(0), gid: Some(7), mode: 0o600 }
        );
        assert!(rule(&peer(7, 0, &[])).is_ok());
        assert_eq!(rule(&peer(7, 8, &[0])), Err(Refusal::DENIED));
        table.set_gid(8, true);
        assert!(rule(&peer(7, 8, &[])).is_ok());
        assert_eq!(rule(&peer(7, 9, &[8])), Err(Refusal::DENIED));
        table.set_gid(8, false);
        table.set_uid(7, true);
        assert!(rule(&peer(7, 9, &[])).is_ok());
        table.set_uid(7, false);
        assert_eq!(rule(&peer(7, 8, &[])), Err(Refusal::DENIED));
    }

    #[test]
    fn pacemaker_lets_members_in_by_any_group() {
        let mut rule = pacemaker_rule(189, 190);
        let shared = FileAccess { uid: None, gid: Some(190), mode: 0o660 };
        assert_eq!(
            rule(&peer(0, 0, &[])).unwrap(),
            FileAccess { uid: Some(0), gid: Some(0), mode: 0o600 }
        );
        assert_eq!(
            rule(&peer(189, 190, &[])),
            Ok(FileAccess { uid: Some(189), gid: Some(190), mode: 0o600 })
        );
        assert_eq!(rule(&peer(1000, 190, &[])), Ok(shared));
        assert_eq!(rule(&peer(1000, 1000, &[4, 190])), Ok(shared));
        assert_eq!(rule(&peer(1000, 1000, &[4])), Err(Refusal::DENIED));
        assert_eq!(rule(&peer(1000, 0, &[])), Err(Refusal::DENIED));
    }

    #[test]
    fn clients_know_whom_they_expect() {
        let server = |uid, gid| Credentials { pid: 1, uid, gid };
        assert!(TrustedServer::Root.accepts(server(0, 5)));
        assert!(!TrustedServer::Root.accepts(server(5, 5)));
        assert!(TrustedServer::RootOr { uid: 5, gid: 6 }.accepts(server(5, 9)));
        assert!(!TrustedServer::RootOr { uid: 5, gid: 6 }.accepts(server(6, 5)));
        assert!(TrustedServer::Anyone.accepts(server(6, 5)));
    }
}
