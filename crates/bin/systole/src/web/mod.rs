//! `systole web` and `systole metrics`

mod checker;
mod collect;
pub(crate) mod incidents;
mod routes;
mod server;

use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::sync::Arc;

use host::privileges::{Capabilities, Privileges};
use inspect::dashboard::{History, MetricsFormat};
use nix::unistd::{User, geteuid};
use pcmk_client::ipc::{CLUSTER_GROUP, CLUSTER_USER};

use crate::arguments::Args;
use crate::inspect::{InspectError, output, stack};
use collect::Collectors;
use routes::Site;

const DEFAULT_PORT: u16 = 9665;
const SERVICE_USER: &str = "systole-web";
/// How long `systole metrics` waits for the check.
const CHECK_WAIT_MS: u64 = 10_000;

pub(crate) fn run(args: &Args) -> Result<(), InspectError> {
    let address = args.listen.unwrap_or(SocketAddr::from((Ipv4Addr::LOCALHOST, DEFAULT_PORT)));
    let listener = TcpListener::bind(address)
        .map_err(|reason| InspectError::CannotServe(format!("{address}: {reason}")))?;
    let child = incidents::spawn_child()?;
    let user = drop_privileges(args.user.as_deref())?;
    let url = format!("http://{}/", listener.local_addr()?);
    let collectors = Collectors::start(Some(History::default()))?;
    checker::start(&collectors)?;
    child.map(|child| incidents::follow(&collectors, child)).transpose()?;
    output::print(args.json, &serde_json::json!({ "url": url, "user": user }), |_| {
        vec![format!("Listening on {url} as user {user}")]
    })?;
    let site = Arc::new(Site { collectors, allowed_hosts: args.allowed_hosts.clone() });
    // Capabilities belong to a thread, so no thread may start before they have been dropped.
    stack::run(|| {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        Ok(runtime.block_on(server::serve(listener, site))?)
    })
}

/// Prints the metrics once. Counters and durations are left out, because they need more than one
/// sample.
pub(crate) fn print_metrics(args: &Args) -> Result<(), InspectError> {
    let collectors = Collectors::start(None)?;
    checker::start(&collectors)?;
    collectors.wait_while(CHECK_WAIT_MS, |it| {
        it.check.is_none() && it.cib.result.is_ok() && it.ring.result.is_ok()
    });
    let metrics = collectors.dashboard().metrics(collect::monotonic_ms());
    output::print(args.json, &metrics, |metrics| {
        metrics.to_text(MetricsFormat::OpenMetrics).lines().map(String::from).collect()
    })
}

/// Switches to an unprivileged user if the process runs as root, and returns the name of the user
/// whose ACL applies. Fails if that user is exempt from ACLs.
fn drop_privileges(wanted: Option<&str>) -> Result<String, InspectError> {
    let refuse = |reason: String| Err(InspectError::CannotServe(reason));
    if geteuid().is_root() {
        // A tree that was only copied into place has no service user.
        let has_service_user = matches!(User::from_name(SERVICE_USER), Ok(Some(_)));
        let privileges = Privileges {
            user: Some(
                wanted.unwrap_or(if has_service_user { SERVICE_USER } else { "nobody" }).to_owned(),
            ),
            group: Some(CLUSTER_GROUP.to_owned()),
            supplementary_groups: Vec::new(),
            capabilities: Capabilities::Keep(Vec::new()),
            no_new_privs: true,
            dumpable: false,
        };
        privileges.apply().map_err(|reason| InspectError::CannotServe(reason.to_string()))?;
    }
    // The process holds the CIB, which must not reach a core dump.
    nix::sys::prctl::set_dumpable(false).map_err(std::io::Error::from)?;
    let name = User::from_uid(geteuid())
        .ok()
        .flatten()
        .map_or_else(|| geteuid().to_string(), |user| user.name);
    if geteuid().is_root() || name == CLUSTER_USER {
        return refuse(format!(
            "no ACL applies to {name}; use an unprivileged user such as {SERVICE_USER}"
        ));
    }
    match wanted {
        Some(wanted) if wanted != name => {
            refuse(format!("only root can switch to the user {wanted}"))
        }
        _ => Ok(name),
    }
}
