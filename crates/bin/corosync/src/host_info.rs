//! Looks up the name, users, groups and interfaces of this host.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::path::Path;

use corosync_conf::host::ServiceManager;
use corosync_conf::{AccountNames, Host, Interface};
use host::lookup::ip_of;
use nix::ifaddrs::{InterfaceAddress, getifaddrs};
use nix::unistd::{Group, User};

/// Looks up everything but host names, which [`crate::resolver`] adds. An unknown user or group
/// is left out, and the parser reports it with its line.
pub(crate) fn look_up(accounts: &AccountNames) -> Host {
    let user = |name: &String| {
        let user = User::from_name(name).ok().flatten()?;
        Some((name.clone(), user.uid.as_raw()))
    };
    let group = |name: &String| {
        let group = Group::from_name(name).ok().flatten()?;
        Some((name.clone(), group.gid.as_raw()))
    };
    Host {
        nodename: nix::sys::utsname::uname()
            .map(|names| names.nodename().to_string_lossy().into_owned())
            .unwrap_or_default(),
        interfaces: interfaces(),
        addresses: BTreeMap::new(),
        users: accounts.users.iter().filter_map(user).collect(),
        groups: accounts.groups.iter().filter_map(group).collect::<BTreeMap<_, _>>(),
        service_manager: service_manager(),
    }
}

/// Finds the program that starts and stops services. `service` is preferred to `invoke-rc.d`, whose
/// policy may forbid a start that corosync.conf asks for.
fn service_manager() -> Option<ServiceManager> {
    let has_systemd = Path::new("/run/systemd/system").is_dir();
    let systemd = ["/usr/bin/systemctl", "/bin/systemctl"].into_iter().filter(|_| has_systemd);
    let others = ["/usr/sbin/service", "/sbin/service", "/usr/sbin/invoke-rc.d"];
    let all = systemd.chain(others).chain(["/etc/init.d/pacemaker"]);
    let program = all.into_iter().find(|program| Path::new(program).exists())?;
    Some(ServiceManager { program: program.to_owned() })
}

fn interfaces() -> Vec<Interface> {
    let Ok(all) = getifaddrs() else { return Vec::new() };
    all.filter_map(|entry| interface(&entry)).collect()
}

fn interface(entry: &InterfaceAddress) -> Option<Interface> {
    let address = ip_of(entry.address.as_ref()?)?;
    let mask = entry.netmask.as_ref().and_then(ip_of);
    let prefix_len = match mask {
        Some(IpAddr::V4(mask)) => mask.to_bits().leading_ones(),
        Some(IpAddr::V6(mask)) => mask.to_bits().leading_ones(),
        None => {
            if address.is_ipv4() {
                32
            } else {
                128
            }
        }
    };
    // There is no reverse lookup, because a resolver that hangs would keep the node from starting.
    // The local node can be found by its addresses too [CONF-5].
    Some(Interface { address, prefix_len: u8::try_from(prefix_len).ok()?, name: None })
}
