//! The name, users, groups and interfaces of this machine.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::path::Path;

use corosync_conf::host::ServiceManager;
use corosync_conf::{Host, Interface, Wanted};
use host::lookup::ip_of;
use nix::ifaddrs::{InterfaceAddress, getifaddrs};
use nix::unistd::{Group, User};

/// Looks up everything but host names, which [`crate::resolver`] adds. An unknown user or group
/// is left out, and the parser reports it with its line.
pub(crate) fn look_up(wanted: &Wanted) -> Host {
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
        users: wanted.users.iter().filter_map(user).collect(),
        groups: wanted.groups.iter().filter_map(group).collect::<BTreeMap<_, _>>(),
        service_manager: service_manager(),
    }
}

/// What starts and stops services here. invoke-rc.d comes late: a policy may
/// forbid it what the administrator's file asks for.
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
    all.filter_map(|found| interface(&found)).collect()
}

fn interface(found: &InterfaceAddress) -> Option<Interface> {
    let address = ip_of(found.address.as_ref()?)?;
    let mask = found.netmask.as_ref().and_then(ip_of);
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
    // Names from addresses are asked of no server: a resolver that hangs would
    // keep the node from starting, and the nodelist is found by addresses too.
    Some(Interface { address, prefix_len: u8::try_from(prefix_len).ok()?, name: None })
}
