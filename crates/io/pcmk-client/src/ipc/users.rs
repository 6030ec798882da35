//! Lookups in the system's user database: the cluster user, and the names and groups of clients.

use std::collections::BTreeMap;
use std::ffi::CString;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use nix::unistd::{Group, Uid, User, getgrouplist};

/// The user of the daemons that need no privileges.
pub const CLUSTER_USER: &str = "hacluster";
/// The group whose members may connect to the daemons.
pub const CLUSTER_GROUP: &str = "haclient";

/// The IDs of [`CLUSTER_USER`] and [`CLUSTER_GROUP`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClusterUser {
    pub uid: u32,
    pub gid: u32,
}

/// The cluster user or group is missing from the user database, or could not be looked up.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ClusterUserError {
    #[error("cluster user '{CLUSTER_USER}' does not exist; create it with systemd-sysusers")]
    NoUser,
    #[error("cluster group '{CLUSTER_GROUP}' does not exist; create it with systemd-sysusers")]
    NoGroup,
}

impl ClusterUser {
    /// Looks up both IDs.
    ///
    /// # Errors
    /// The user or the group does not exist.
    pub fn find() -> Result<Self, ClusterUserError> {
        let user = User::from_name(CLUSTER_USER).ok().flatten();
        let group = Group::from_name(CLUSTER_GROUP).ok().flatten();
        let user = user.ok_or(ClusterUserError::NoUser)?;
        let group = group.ok_or(ClusterUserError::NoGroup)?;
        Ok(Self { uid: user.uid.as_raw(), gid: group.gid.as_raw() })
    }
}

/// The system's user database.
///
/// A client's name selects its ACL role, and a uid can be given to another user at any time, so
/// the name is looked up for each connection, as upstream does. Only root and the cluster user are
/// cached: connections between the daemons must not wait for a directory server.
#[derive(Debug)]
pub struct SystemUsers {
    find_name: fn(u32) -> Option<String>,
    find_groups: fn(&str) -> Vec<String>,
    /// The cached names of root and the cluster user, by uid.
    privileged: Mutex<BTreeMap<u32, String>>,
    /// The cached groups of each user, with the time of the lookup.
    groups: Mutex<BTreeMap<String, (Instant, Vec<String>)>>,
}

/// How long a user's groups are cached. This spares a burst of CIB changes one lookup per change
/// and listener. A new connection of the user always causes a new lookup.
const GROUP_CACHE_TTL: Duration = Duration::from_secs(1);
/// How many users' groups are cached. The cache is cleared when it is full.
const MAX_CACHED_USERS: usize = 1000;

impl Default for SystemUsers {
    fn default() -> Self {
        Self {
            find_name: |uid| {
                User::from_uid(Uid::from_raw(uid)).ok().flatten().map(|user| user.name)
            },
            find_groups: groups_of,
            privileged: Mutex::default(),
            groups: Mutex::default(),
        }
    }
}

impl messaging::ipc::Users for SystemUsers {
    fn name(&self, uid: u32) -> Option<String> {
        if let Some(name) = locked(&self.privileged).get(&uid) {
            return Some(name.clone());
        }
        let name = (self.find_name)(uid)?;
        if uid == 0 || name == CLUSTER_USER {
            locked(&self.privileged).insert(uid, name.clone());
        }
        locked(&self.groups).remove(&name);
        Some(name)
    }

    fn groups(&self, user: &str) -> Vec<String> {
        let mut cache = locked(&self.groups);
        if let Some((cached_at, groups)) = cache.get(user)
            && cached_at.elapsed() < GROUP_CACHE_TTL
        {
            return groups.clone();
        }
        if cache.len() >= MAX_CACHED_USERS {
            cache.clear();
        }
        let groups = (self.find_groups)(user);
        cache.insert(user.to_owned(), (Instant::now(), groups.clone()));
        groups
    }
}

fn locked<T>(cache: &Mutex<T>) -> MutexGuard<'_, T> {
    cache.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The groups that list a user as a member, which need not include the primary group. An unknown
/// user has none.
fn groups_of(user: &str) -> Vec<String> {
    let Some(account) = User::from_name(user).ok().flatten() else { return Vec::new() };
    let Ok(name) = CString::new(user) else { return Vec::new() };
    let ids = getgrouplist(&name, account.gid).unwrap_or_default();
    let groups = ids.into_iter().filter_map(|id| Group::from_gid(id).ok().flatten());
    let listed = groups.filter(|group| group.mem.iter().any(|member| member == user));
    listed.map(|group| group.name).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use messaging::ipc::Users;

    #[test]
    fn a_new_connection_sees_a_reused_uid_and_changed_groups() {
        static DATABASE: Mutex<(Option<&str>, &str)> = Mutex::new((None, "admins"));
        let users = SystemUsers {
            find_name: |_| locked(&DATABASE).0.map(str::to_owned),
            find_groups: |_| vec![locked(&DATABASE).1.to_owned()],
            ..SystemUsers::default()
        };
        assert_eq!(users.name(4242), None);
        for (name, group) in [("writer", "admins"), ("reader", "admins"), ("reader", "guests")] {
            *locked(&DATABASE) = (Some(name), group);
            assert_eq!(users.name(4242).as_deref(), Some(name));
            assert_eq!(users.groups(name), [group]);
        }
    }

    #[test]
    fn users_have_names() {
        let users = SystemUsers::default();
        assert_eq!(users.name(0).as_deref(), Some("root"));
        assert_eq!(users.name(0).as_deref(), Some("root"));
        assert_eq!(users.name(4_000_000_000), None);
        assert_eq!(users.groups("nobody at all"), [""; 0]);
        // A primary group does not count unless it lists the user as a member.
        assert!(!users.groups("daemon").contains(&"daemon".to_owned()));
    }
}
