//! Builds each daemon's core from a recorded setup, as the daemon's program does.
//!
//! [`Machine`] answers from the recording during a replay, and never queries this machine.

use std::error::Error;
use std::sync::Arc;
use std::time::Duration;

use attrd::AttributeManager;
use based::Based;
use controld::Controller;
use execd::Executor;
use execd::remoted::Remoted;
use fenced::Fencer;
use membership::Membership;
use miniature::keeper::{self, Keeper};
use miniature::ring::{self, Ring};
use pcmk_daemon::{Machine, patterns};
use sansio::setup::SetupError;
use sansio::{Now, RecordError};
use schedulerd::Schedulerd;
use supervisor::Supervisor;

use crate::Verdict;
use crate::play::Replay;

/// Replays a recording on one daemon's core.
type Play = fn(&Replay) -> Verdict;

/// The daemons by the name in the headers of their recordings.
pub(crate) const CORES: [(&str, Play); 11] = [
    ("corosync", |replay| replay.play(corosync)),
    ("pacemakerd", |replay| replay.play(pacemakerd)),
    ("pacemaker-attrd", |replay| replay.play(attrd)),
    ("pacemaker-based", |replay| replay.play(based)),
    ("pacemaker-controld", |replay| replay.play(controld)),
    ("pacemaker-execd", |replay| replay.play(execd)),
    ("pacemaker-fenced", |replay| replay.play(fenced)),
    ("pacemaker-remoted", |replay| replay.play(remoted)),
    ("pacemaker-schedulerd", |replay| replay.play(schedulerd)),
    ("mini-ring", |replay| replay.play(mini_ring)),
    ("mini-keeper", |replay| replay.play(mini_keeper)),
];

fn corosync(now: Now, setup: &[u8]) -> Result<Membership, Box<dyn Error>> {
    Ok(Membership::new(now, membership::Setup::decode(setup)?)?)
}

fn pacemakerd(now: Now, setup: &[u8]) -> Result<Supervisor, SetupError> {
    Ok(Supervisor::new(now, supervisor::Config::decode(setup)?))
}

fn attrd(_: Now, setup: &[u8]) -> Result<AttributeManager, SetupError> {
    let (config, respawned) =
        attrd::Config::decode(setup, machine(), Arc::new(patterns::match_each))?;
    Ok(AttributeManager::new(config).respawned(respawned).with_zone_name(Machine::zone_name))
}

fn based(now: Now, setup: &[u8]) -> Result<Based, SetupError> {
    Ok(Based::new(now, based::Config::decode(setup)?, machine()))
}

fn controld(_: Now, setup: &[u8]) -> Result<Controller, SetupError> {
    let (config, inherited) = controld::Config::decode(setup)?;
    let core = Controller::new(config, Arc::new(ControllerMachine(Machine::default())), machine());
    Ok(core.with_agent_environment(inherited))
}

fn execd(now: Now, setup: &[u8]) -> Result<Executor, SetupError> {
    Ok(Executor::new(now, execd::Config::decode(setup)?))
}

fn fenced(now: Now, setup: &[u8]) -> Result<Fencer, SetupError> {
    let config = fenced::Config::decode(setup, patterns::matches)?;
    Ok(Fencer::new(now, config, machine()).with_patterns(&system_libs::regex::PosixMatcher))
}

fn remoted(now: Now, setup: &[u8]) -> Result<Remoted, SetupError> {
    Ok(Remoted::new(now, execd::remoted::Config::decode(setup)?))
}

fn schedulerd(_: Now, setup: &[u8]) -> Result<Schedulerd, SetupError> {
    Ok(Schedulerd::new(schedulerd::Config::decode(setup)?, &system_libs::regex::PosixMatcher))
}

fn mini_ring(now: Now, setup: &[u8]) -> Result<Ring, RecordError> {
    Ok(Ring::new(now, ring::Config::decode(setup)?))
}

fn mini_keeper(now: Now, setup: &[u8]) -> Result<Keeper, RecordError> {
    Ok(Keeper::new(now, keeper::Config::decode(setup)?))
}

fn machine() -> Arc<Machine> {
    Arc::default()
}

/// Presents the daemons' common [`Machine`] to the controller.
struct ControllerMachine(Machine);

impl messaging::election::CpuTime for ControllerMachine {
    fn user_time(&self) -> Duration {
        self.0.user_time()
    }
}

impl controld::Machine for ControllerMachine {
    fn zone_name(&self) -> Option<fn(i64) -> Option<String>> {
        Some(Machine::zone_name)
    }

    fn processors(&self) -> u32 {
        self.0.processors()
    }

    fn load(&self) -> Option<f64> {
        self.0.load()
    }

    fn time_of(&self, daemon: &str) -> Option<Duration> {
        self.0.cpu_time_of(daemon)
    }

    fn has_sbd(&self) -> bool {
        self.0.has_sbd()
    }

    fn patterns(&self) -> Option<&'static dyn controld::RegexMatcher> {
        Some(&system_libs::regex::PosixMatcher)
    }

    fn remote_port(&self) -> u16 {
        Machine::remote_port(None).unwrap_or(controld::REMOTE_PORT)
    }
}
