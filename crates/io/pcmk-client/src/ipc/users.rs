//! The cluster's user, and the names of users.

use std::collections::BTreeMap;
use std::ffi::CString;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use nix::unistd::{Group, Uid, User, getgrouplist};

/// As whom daemons run that need no privileges.
pub const CLUSTER_USER: &str = "hacluster";
/// Whose members may talk to the daemons.
pub const CLUSTER_GROUP: &str = "haclient";

/// The cluster's user and group by number.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClusterUser {
    /// Of [`CLUSTER_USER`].
    pub uid: u32,
    /// Of [`CLUSTER_GROUP`].
    pub gid: u32,
}

impl ClusterUser {
    /// Looks them up.
    ///
    /// # Errors
    /// One of them does not exist, with the remedy.
    pub fn find() -> Result<Self, String> {
        let user = User::from_name(CLUSTER_USER).ok().flatten();
        let group = Group::from_name(CLUSTER_GROUP).ok().flatten();
        let missing = |what: &str, name: &str| {
            format!("cluster {what} '{name}' does not exist; create it with systemd-sysusers")
        };
        let user = user.ok_or_else(|| missing("user", CLUSTER_USER))?;
        let group = group.ok_or_else(|| missing("group", CLUSTER_GROUP))?;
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
    privileged: Mutex<BTreeMap<u32, String>>,
    groups: Mutex<BTreeMap<String, (Instant, Vec<String>)>>,
}

/// How long a user's groups are cached. This spares a burst of CIB changes one lookup per change
/// and listener. A new connection of the user always causes a new lookup.
const GROUPS_LAST: Duration = Duration::from_secs(1);
/// Users whose groups are remembered.
const MOST_REMEMBERED: usize = 1000;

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
        let mut known = locked(&self.groups);
        if let Some((since, groups)) = known.get(user)
            && since.elapsed() < GROUPS_LAST
        {
            return groups.clone();
        }
        if known.len() >= MOST_REMEMBERED {
            known.clear();
        }
        let groups = (self.find_groups)(user);
        known.insert(user.to_owned(), (Instant::now(), groups.clone()));
        groups
    }
}

fn locked<T>(cache: &Mutex<T>) -> MutexGuard<'_, T> {
    cache.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The groups that list a user; none where the system does not know him.
fn groups_of(user: &str) -> Vec<String> {
    let Some(known) = User::from_name(user).ok().flatten() else { return Vec::new() };
    let Ok(name) = CString::new(user) else { return Vec::new() };
    let ids = getgrouplist(&name, known.gid).unwrap_or_default();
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
        // By his own group alone nobody is listed.
        assert!(!users.groups("daemon").contains(&"daemon".to_owned()));
    }
}
