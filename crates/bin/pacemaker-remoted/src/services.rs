//! The IPC services through which local clients reach the cluster's daemons, under those daemons'
//! names.

use execd::remoted::{PROXIED_SERVICES, PROXY_GATE, SBD_SERVICE};
use host::Service;
use pcmk_client::ipc::ClusterUserError;
use qb_ipc::{AccessRule, Peer, Refusal, UidGidTable};
use sansio::edge::{Level, Principal};

/// Adds the proxied services, and the one for sbd.
///
/// # Errors
/// The cluster user cannot be looked up.
pub(crate) fn add(process: &mut host::Config) -> Result<(), ClusterUserError> {
    for (name, _) in PROXIED_SERVICES {
        let (config, rule) = pcmk_client::ipc::server_config(name)?;
        let rule = while_connected(name, rule, process.allowed.clone());
        process.services.push(Service { config, rule, waits_for_ready: false });
    }
    let (config, mut general) = pcmk_client::ipc::server_config(SBD_SERVICE)?;
    let rule: AccessRule =
        Box::new(move |peer| if is_sbd(peer) { general(peer) } else { Err(Refusal::REMOTE_NODE) });
    process.services.push(Service { config, rule, waits_for_ready: false });
    Ok(())
}

/// Whether a client is one of sbd's processes. The process name is compared, because sbd rewrites
/// its command line.
fn is_sbd(peer: &Peer) -> bool {
    let name = || std::fs::read(format!("/proc/{}/comm", peer.credentials.pid));
    peer.credentials.uid == 0 && name().is_ok_and(|name| name == b"sbd\n")
}

/// Extends a rule to refuse all clients while no controller is connected.
fn while_connected(
    service: &'static str,
    mut rule: AccessRule,
    allowed: UidGidTable,
) -> AccessRule {
    Box::new(move |peer| {
        let grant = rule(peer)?;
        if matches!(PROXY_GATE, Principal::User(uid) if allowed.has_uid(uid)) {
            return Ok(grant);
        }
        let text = format!(
            "Cannot proxy the connection of {peer} to {service}: this node is not connected to \
             the cluster"
        );
        // sbd tries every second until the cluster connects.
        host::log::emit("remoted", if is_sbd(peer) { Level::Debug } else { Level::Warning }, &text);
        Err(Refusal::REMOTE_NODE)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clients_are_refused_without_a_controller_and_other_users_always() {
        let allowed = UidGidTable::default();
        let mut rule = while_connected("attrd", qb_ipc::pacemaker_rule(189, 189), allowed.clone());
        let (root, mut other) = (Peer::default(), Peer::default());
        other.credentials.uid = 1000;
        assert_eq!(rule(&root), Err(Refusal(121)));
        allowed.set_uid(0, true);
        assert!(rule(&root).is_ok());
        assert_eq!(rule(&other), Err(Refusal::DENIED));
    }
}
