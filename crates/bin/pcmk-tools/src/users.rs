//! Looks up system users and groups, for ACLs.

use std::ffi::CString;

use nix::unistd::{Group, Uid, User, getgrouplist};

pub(crate) fn name(uid: Uid) -> Option<String> {
    User::from_uid(uid).ok().flatten().map(|user| user.name)
}

/// Whether the user is exempt from ACLs.
pub(crate) fn is_privileged(user: &str) -> bool {
    user.is_empty() || user == "root" || user == "hacluster"
}

/// The groups that list the user as a member. A user that the system does not know has none.
pub(crate) fn groups(user: &str) -> Vec<String> {
    let Some(known) = User::from_name(user).ok().flatten() else { return Vec::new() };
    let Ok(name) = CString::new(user) else { return Vec::new() };
    let ids = getgrouplist(&name, known.gid).unwrap_or_default();
    let groups = ids.into_iter().filter_map(|id| Group::from_gid(id).ok().flatten());
    groups.filter(|group| group.mem.iter().any(|member| member == user)).map(|g| g.name).collect()
}
