//! A new configuration for a daemon that runs.

use services::cmap::Value;

use crate::link::{Link, Member};
use crate::secrets::KeySource;
use crate::totem::Transport;
use crate::{Config, Keys};

/// A change of the map.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Change {
    /// The key goes.
    Delete(String),
    /// The key gets this value.
    Set(String, Value),
}

/// What a reload does.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Plan {
    /// Changes of the map, deletions first, each group in the order of the keys.
    pub changes: Vec<Change>,
    /// Keys that the file changes and that stay as they are, with what is logged.
    pub ignored: Vec<String>,
    /// Members that are new, by link.
    pub joined: Vec<(u8, Member)>,
    /// Members that are gone, by link.
    pub left: Vec<(u8, Member)>,
    /// Whether the key, the cipher or the hash is another.
    pub changes_protection: bool,
}

/// Why a reload changes nothing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RefusedReload {
    /// Keys or algorithms of udp and udpu differ.
    RestartNeeded {
        /// What is logged.
        reason: String,
    },
    /// A node's address differs, or the transport of a link.
    LinkChanged {
        /// What is logged before, one line each.
        details: Vec<String>,
        /// What is logged.
        reason: String,
    },
    /// This node is not in the new file, or has another id.
    LocalNodeChanged {
        /// What is logged.
        reason: String,
    },
}

const FIXED: [&str; 13] = [
    "quorum.provider",
    "system.allow_knet_handle_fallback",
    "system.move_to_root_cgroup",
    "system.priority",
    "system.qb_ipc_type",
    "system.sched_rr",
    "system.state_dir",
    "totem.cluster_name",
    "totem.ip_version",
    "totem.netmtu",
    "totem.rrp_mode",
    "totem.threads",
    "totem.transport",
];
const ALSO_FIXED: [&str; 1] = ["totem.version"];
/// The options from which udp and udpu make their sockets at startup.
const SOCKET_OPTIONS: [&str; 4] = [
    "totem.interface.0.broadcast",
    "totem.interface.0.mcastaddr",
    "totem.interface.0.mcastport",
    "totem.interface.0.ttl",
];

/// Sections whose keys go when the file no longer has them.
const REPLACED: [&str; 6] =
    ["logging.", "totem.", "nodelist.", "nozzle.", "quorum.", "uidgid.config."];

/// Keys of these sections that the daemon keeps whatever the file says.
const KEPT: [&str; 2] = ["nodelist.local_node_pos", "quorum.cancel_wait_for_all"];

/// What turns the running configuration into the new one [CONF-12]. `running`
/// is the map as it stands, which tools may have changed since the start.
/// `keys_differ` says whether the key that the new configuration names has other
/// bytes than the one in use.
pub fn plan(
    old: &Config,
    running: &Keys,
    new: &Config,
    keys_differ: bool,
) -> Result<Plan, RefusedReload> {
    let changes_protection = check_protection(old, new, keys_differ)?;
    check_local(old, new)?;
    check_links(old, new)?;
    let (wanted, ignored) = without_fixed(running, new, &fixed_keys(old, new));
    let mut changes: Vec<Change> = deleted(running, &wanted).map(Change::Delete).collect();
    let set = wanted.iter().filter(|(key, value)| running.value(key) != Some(value));
    changes.extend(set.map(|(key, value)| Change::Set(key.to_owned(), value.clone())));
    Ok(Plan {
        changes,
        ignored,
        joined: only_in(&new.links, &old.links),
        left: only_in(&old.links, &new.links),
        changes_protection,
    })
}

/// Gives `new` the addresses and the port that the daemon is bound to. The sockets of udp and udpu
/// are made once, so a node that sent to a new port or multicast group would lose its peers. A knet
/// link keeps its port as long as it exists.
pub fn keep_sockets(old: &Config, new: &mut Config) {
    new.totem.net_mtu = old.totem.net_mtu;
    if old.totem.transport == Transport::Knet {
        for link in &mut new.links {
            let bound = old.links.iter().find(|bound| bound.number == link.number);
            link.port = bound.map_or(link.port, |bound| bound.port);
        }
        return;
    }
    new.local.address = old.local.address;
    if let (Some(bound), Some(link)) = (old.links.first(), new.links.first_mut()) {
        let members = std::mem::take(&mut link.members);
        *link = Link { members, ..bound.clone() };
    }
}

/// Knet changes its keys in two phases; udp and udpu cannot: each node would
/// drop the others' datagrams until it has read its own file.
fn check_protection(old: &Config, new: &Config, keys_differ: bool) -> Result<bool, RefusedReload> {
    let (before, after) = (&old.totem.protection, &new.totem.protection);
    let is_inline_change = match (&before.key, &after.key) {
        (Some(KeySource::Inline(a)), Some(KeySource::Inline(b))) => a != b,
        _ => false,
    };
    let differs = before.cipher != after.cipher
        || before.hash != after.hash
        || is_inline_change
        || after.key.is_some() && keys_differ;
    if differs && old.totem.transport != Transport::Knet {
        let reason = "crypto keys cannot be changed while running on udp and udpu: restart needed";
        return Err(RefusedReload::RestartNeeded { reason: reason.to_owned() });
    }
    Ok(differs)
}

fn check_local(old: &Config, new: &Config) -> Result<(), RefusedReload> {
    let (before, after) = (old.local.node, new.local.node);
    if before == after {
        return Ok(());
    }
    let reason = format!(
        "the ID of this node cannot be changed while running (from {} to {})",
        before.0, after.0
    );
    Err(RefusedReload::LocalNodeChanged { reason })
}

fn check_links(old: &Config, new: &Config) -> Result<(), RefusedReload> {
    let mut details = Vec::new();
    for link in &new.links {
        let Some(was) = old.links.iter().find(|l| l.number == link.number) else { continue };
        let number = link.number;
        if was.knet.over_sctp != link.knet.over_sctp {
            details.push(format!(
                "New config has different knet transport for link {number}. Internal value was NOT changed."
            ));
        }
        for member in &link.members {
            let before = was.address_of(member.node);
            if let Some(before) = before.filter(|before| *before != member.address) {
                details.push(format!(
                    "new config has different address for link {number} (addr changed from {before} \
                     to {}). Internal value was NOT changed.",
                    member.address
                ));
            }
        }
    }
    if details.is_empty() {
        return Ok(());
    }
    let reason = "To reconfigure an interface it must be deleted and recreated. A working interface \
                  needs to be available to corosync at all times";
    Err(RefusedReload::LinkChanged { details, reason: reason.to_owned() })
}

/// The keys that a reload cannot change in a daemon that runs on `old`.
fn fixed_keys(old: &Config, new: &Config) -> Vec<String> {
    let mut keys: Vec<String> = FIXED.into_iter().chain(ALSO_FIXED).map(str::to_owned).collect();
    if old.totem.transport == Transport::Knet {
        let kept = old.links.iter().filter(|link| {
            new.links.iter().any(|new| new.number == link.number && new.port != link.port)
        });
        keys.extend(kept.map(|link| format!("totem.interface.{}.mcastport", link.number)));
    } else {
        keys.extend(SOCKET_OPTIONS.map(str::to_owned));
        // With a nodelist this key is derived from ring0_addr.
        keys.extend((!old.document.has_nodelist).then(|| "totem.interface.0.bindnetaddr".into()));
    }
    keys
}

/// The new keys with the fixed ones at their running values, and a log line for each fixed key
/// that the file tries to change.
fn without_fixed(running: &Keys, new: &Config, fixed: &[String]) -> (Keys, Vec<String>) {
    let mut wanted = new.keys.clone();
    let mut ignored = Vec::new();
    for key in fixed.iter().map(String::as_str) {
        let before = running.value(key);
        if before == new.keys.value(key) {
            continue;
        }
        if new.document.keys.value(key).is_some() {
            ignored.push(self::ignored(key));
        }
        // What the daemon runs on is what tools are shown.
        match before {
            Some(value) => wanted.compute(key, value.clone()),
            None => {
                wanted.remove(key);
            }
        }
    }
    (wanted, ignored)
}

pub(crate) fn ignored(key: &str) -> String {
    format!("Modified entry '{key}' in corosync.conf cannot be changed at run-time")
}

fn deleted<'a>(running: &'a Keys, wanted: &'a Keys) -> impl Iterator<Item = String> + 'a {
    let is_replaced =
        |key: &str| REPLACED.iter().any(|p| key.starts_with(p)) && !KEPT.contains(&key);
    let gone = running.iter().filter(move |(key, _)| is_replaced(key));
    gone.filter(|(key, _)| wanted.value(key).is_none()).map(|(key, _)| key.to_owned())
}

fn only_in(links: &[Link], others: &[Link]) -> Vec<(u8, Member)> {
    let has = |number: u8, member: &Member| {
        others.iter().any(|link| link.number == number && link.members.contains(member))
    };
    let members = links.iter().flat_map(|l| l.members.iter().map(|m| (l.number, *m)));
    members.filter(|(number, member)| !has(*number, member)).collect()
}

#[cfg(test)]
mod tests;
