//! `pacemaker-fenced`: runs the fencer of the `fenced` crate.
//!
//! Its command line, exit statuses, files, environment and log messages match upstream's wherever
//! tools, agents or administrators depend on them.

mod arguments;

use std::fs::File;
use std::io::Read;
use std::process::ExitCode;
use std::sync::Arc;

use arguments::RunOptions;
use fenced::Fencer;
use fenced::engine::Settings;
use host::InitialCore;
use host::privileges::Role;
use messaging::cluster::DaemonType;
use messaging::cpg;
use pcmk_daemon::{Arguments, Environment, Machine, ProcessSetup};
use pcmk_proto::fencer::SERVICE;
use supervisor::PanicAction;

use crate::startup;

const DAEMON: &str = "pacemaker-fenced";

/// Runs the daemon and returns its exit status.
pub fn main() -> ExitCode {
    arguments::PROGRAM.run(std::env::args_os(), serve)
}

fn serve(args: &Arguments) -> ExitCode {
    let environment = Environment::from_process();
    let run = RunOptions::new(args);
    let ProcessSetup { config: mut process, warnings } =
        pcmk_daemon::prepare_process(Role::Fenced, &environment, &args.logs);
    process.state_dir = Some("/var/lib/pacemaker".into());
    let user = match startup::prepare_clustered(&mut process, DAEMON, SERVICE) {
        Ok(user) => user,
        Err(status) => return status,
    };
    let seed = match random_seed() {
        Ok(seed) => seed,
        Err(error) => {
            return startup::cannot_serve(&process, &format!("cannot read /dev/urandom: {error}"));
        }
    };
    let panic_action = PanicAction::parse(environment.option("panic_action"));
    let config = fenced::Config {
        cluster: (!run.stand_alone).then(|| cpg_config(run)),
        with_cib: !run.stand_alone && !run.without_cib,
        codec: pcmk_client::ipc::codec(),
        cluster_uid: Some(user.uid),
        settings: Settings {
            node_name: String::new(),
            pid: std::process::id(),
            stand_alone: run.stand_alone,
            environment: agent_environment(),
            seed,
            pattern_matcher: pcmk_daemon::patterns::matches,
            sbd_timeout_ms: pcmk_daemon::sbd::configured_timeout_ms(),
        },
        reset: panic_action.reset,
        flush: panic_action.flush,
    };
    host::run(process, move |now, _| {
        startup::log_start(&warnings, "fencer");
        let setup = config.encode();
        let core = Fencer::new(now, config, Arc::new(Machine::default()));
        let core = core.with_patterns(&system_libs::regex::PosixMatcher);
        Ok(InitialCore { core, setup })
    })
}

/// The environment of agents: that of this process, without the service manager's socket.
///
/// The fence agents' library looks for `PCMK_service=pacemaker-fenced`. It then turns off its own
/// login, shell and power timeouts, so that only the cluster's timeout applies.
fn agent_environment() -> Vec<(String, String)> {
    let kept = startup::child_environment().into_iter().filter(|(name, _)| name != "PCMK_service");
    kept.chain([("PCMK_service".to_owned(), DAEMON.to_owned())]).collect()
}

/// Reads a random seed. The IDs of fencing operations must be unique across all nodes and restarts.
fn random_seed() -> std::io::Result<u64> {
    let mut random = [0; 8];
    File::open("/dev/urandom")?.read_exact(&mut random)?;
    Ok(u64::from_le_bytes(random))
}

fn cpg_config(run: RunOptions) -> cpg::Config {
    // Only watchdog fencing needs quorum, and only the CIB can enable it.
    cpg::Config { track_quorum: !run.without_cib, ..startup::cpg_config(DaemonType::STONITH_NG) }
}
