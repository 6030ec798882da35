//! Compares a new configuration with the running one, and plans the changes of a reload [CONF-12].

use std::collections::BTreeSet;

use services::cmap::Value;

use crate::config::Config;
use crate::document::Document;
use crate::keys::Keys;
use crate::legacy::Legacy;
use crate::link::{Link, Member};
use crate::options::{self, ReloadRule};
use crate::secrets::KeySource;
use crate::totem::{Totem, Transport};

/// A change of one cmap key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Change {
    Delete(String),
    Set(String, Value),
}

/// What a reload changes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReloadPlan {
    /// The deletions and then the new values, each sorted by key.
    pub changes: Vec<Change>,
    /// A log line for each option that the file changes and that keeps its running value.
    pub ignored: Vec<String>,
    /// The members that are added, each with its link number.
    pub joined: Vec<(u8, Member)>,
    /// The members that are removed, each with its link number.
    pub left: Vec<(u8, Member)>,
    /// Whether the key, the cipher or the hash changes.
    pub changes_protection: bool,
}

/// Why a valid configuration cannot be applied to a running daemon.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ReloadError {
    /// The key, cipher or hash changes with udp or udpu, or a knet node gets a Corosync 2 file.
    #[error("Unable to reload config file: {reason}")]
    RestartNeeded { reason: String },
    /// A node's address or a link's `knet_transport` changes. `details` has a log line for each
    /// change, to be logged before the error.
    #[error("Cannot configure new interface definitions: {reason}")]
    LinkChanged { details: Vec<String>, reason: String },
    /// The local node's ID changes.
    #[error("Unable to reload config file: {reason}")]
    LocalNodeChanged { reason: String },
}

/// A reload deletes the keys in these sections that the new files do not have.
const REPLACED_SECTIONS: [&str; 6] =
    ["logging.", "totem.", "nodelist.", "nozzle.", "quorum.", "uidgid.config."];

/// Plans the changes that turn `old` into `new`.
///
/// `cmap` has the current keys, which clients may have changed since `old` was loaded.
/// `keys_differ` is whether the crypto key of `new` differs from the one in use.
pub fn plan(
    old: &Config,
    cmap: &Keys,
    new: &Config,
    keys_differ: bool,
) -> Result<ReloadPlan, ReloadError> {
    let changes_protection = check_protection(old, new, keys_differ)?;
    check_local_node(old, new)?;
    check_rings(old, new)?;
    check_links(old, new)?;
    let (target, ignored) = restore_fixed_keys(cmap, new, &fixed_keys(old, new));
    let mut changes: Vec<Change> = deleted_keys(cmap, &target).map(Change::Delete).collect();
    let changed = target.iter().filter(|(key, value)| cmap.value(key) != Some(value));
    changes.extend(changed.map(|(key, value)| Change::Set(key.to_owned(), value.clone())));
    Ok(ReloadPlan {
        changes,
        ignored,
        joined: members_only_in(&new.links, &old.links),
        left: members_only_in(&old.links, &new.links),
        changes_protection,
    })
}

/// Replaces the transport of a parsed file by the running one, so that the rest of the file is
/// validated for that transport. Returns a log line if the file selects another one.
pub fn keep_transport(running: &Totem, new: &mut Document) -> Option<String> {
    let key = options::TRANSPORT.key();
    let configured = new.keys.text(&key).map(str::to_owned);
    let name = running.transport.name();
    new.running_transport = Some(running.transport);
    if configured.as_deref() == Some(name) {
        return None;
    }
    if configured.is_none() && running.transport_is_implied {
        let implied = Legacy::of(new).default_transport().name();
        return (implied != name).then(|| {
            format!(
                "corosync.conf now implies {implied}, but '{key}' cannot be changed at run-time. \
                 Set 'transport: {name}' to keep {name} after a restart"
            )
        });
    }
    if running.transport_is_implied {
        new.keys.remove(&key);
    } else {
        new.keys.set_computed(&key, Value::text(name));
    }
    configured.map(|_| fixed_key_notice(&key))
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

/// Returns whether the protection changes. Knet changes its key in two phases. Udp and udpu cannot,
/// so each node would drop the others' datagrams until it had read its own file.
fn check_protection(old: &Config, new: &Config, keys_differ: bool) -> Result<bool, ReloadError> {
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
        return Err(ReloadError::RestartNeeded { reason: reason.to_owned() });
    }
    Ok(differs)
}

fn check_local_node(old: &Config, new: &Config) -> Result<(), ReloadError> {
    let (before, after) = (old.local.node, new.local.node);
    if before == after {
        return Ok(());
    }
    let reason = format!(
        "the ID of this node cannot be changed while running (from {} to {})",
        before.0, after.0
    );
    Err(ReloadError::LocalNodeChanged { reason })
}

/// The parser drops the redundant rings of a Corosync 2 file [CONF-16], so applying such a file
/// would remove knet links that it still lists.
fn check_rings(old: &Config, new: &Config) -> Result<(), ReloadError> {
    if old.totem.transport == Transport::Knet && new.document.has_corosync_2_rings {
        let reason = "the file selects the redundant rings of Corosync 2: restart needed. To keep \
                      knet, set 'transport: knet' and a name for every node";
        return Err(ReloadError::RestartNeeded { reason: reason.to_owned() });
    }
    Ok(())
}

fn check_links(old: &Config, new: &Config) -> Result<(), ReloadError> {
    let mut details = Vec::new();
    for link in &new.links {
        let number = link.number;
        let Some(old_link) = old.links.iter().find(|old| old.number == number) else { continue };
        if old_link.is_sctp != link.is_sctp {
            details.push(format!(
                "New config has different knet transport for link {number}. Internal value was NOT changed."
            ));
        }
        for member in &link.members {
            let before = old_link.address_of(member.node);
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
    Err(ReloadError::LinkChanged { details, reason: reason.to_owned() })
}

/// The keys that must keep their values in a daemon that runs on `old`, in the order in which their
/// changes are logged.
fn fixed_keys(old: &Config, new: &Config) -> Vec<String> {
    let with_rule = |rule| options::ALL.iter().filter(move |option| option.reload == rule);
    let mut keys: Vec<String> = with_rule(ReloadRule::Fixed).map(|option| option.key()).collect();
    keys.sort();
    if old.totem.transport == Transport::Knet {
        // The port is the only option that is fixed per link. A link that is added or removed is
        // not affected.
        let has_new_port = |link: &&Link| {
            new.links.iter().any(|new| new.number == link.number && new.port != link.port)
        };
        for link in old.links.iter().filter(has_new_port) {
            let per_link = with_rule(ReloadRule::FixedPerLink);
            keys.extend(per_link.map(|option| option.key_at(link.number.into())));
        }
        return keys;
    }
    let of_sockets = with_rule(ReloadRule::FixedWithUdp).chain(with_rule(ReloadRule::FixedPerLink));
    let of_sockets: BTreeSet<String> = of_sockets.map(|option| option.key_at(0)).collect();
    keys.extend(of_sockets);
    if !old.document.has_nodelist {
        keys.extend(with_rule(ReloadRule::FixedWithoutNodelist).map(|option| option.key_at(0)));
    }
    keys
}

/// The new keys with the fixed ones at their running values, so that cmap shows what the daemon
/// really uses. Also returns a log line for each fixed key that the file tries to change.
fn restore_fixed_keys(cmap: &Keys, new: &Config, fixed: &[String]) -> (Keys, Vec<String>) {
    let mut target = new.keys.clone();
    let mut ignored = Vec::new();
    for key in fixed.iter().map(String::as_str) {
        let running = cmap.value(key);
        if running == new.keys.value(key) {
            continue;
        }
        if new.document.keys.value(key).is_some() {
            ignored.push(fixed_key_notice(key));
        }
        match running {
            Some(value) => target.set_computed(key, value.clone()),
            None => {
                target.remove(key);
            }
        }
    }
    (target, ignored)
}

fn fixed_key_notice(key: &str) -> String {
    format!("Modified entry '{key}' in corosync.conf cannot be changed at run-time")
}

fn deleted_keys<'a>(cmap: &'a Keys, target: &'a Keys) -> impl Iterator<Item = String> + 'a {
    let is_replaced = |key: &&str| REPLACED_SECTIONS.iter().any(|section| key.starts_with(section));
    let keys = cmap.iter().map(|(key, _)| key).filter(is_replaced);
    keys.filter(|key| target.value(key).is_none() && !is_preserved(key)).map(str::to_owned)
}

fn is_preserved(key: &str) -> bool {
    let mut preserved = options::ALL.iter().filter(|option| option.reload == ReloadRule::Preserved);
    key == "nodelist.local_node_pos" || preserved.any(|option| option.key() == key)
}

fn members_only_in(links: &[Link], others: &[Link]) -> Vec<(u8, Member)> {
    let is_in_others = |number: u8, member: &Member| {
        others.iter().any(|link| link.number == number && link.members.contains(member))
    };
    let members = links.iter().flat_map(|link| link.members.iter().map(|it| (link.number, *it)));
    members.filter(|(number, member)| !is_in_others(*number, member)).collect()
}

#[cfg(test)]
mod tests;
