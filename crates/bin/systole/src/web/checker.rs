//! Repeats `systole check` on a thread of its own, because one run can take seconds.

use std::io;
use std::sync::Arc;
use std::thread::sleep;
use std::time::{Duration, Instant};

use ha_xml::Document;
use inspect::audit::Report;
use inspect::dashboard::{CheckSample, CheckedState, SampleError};
use nix::time::{ClockId, clock_gettime};

use super::collect::{CollectorError, Collectors, monotonic_ms};
use crate::inspect::check::LocalChecker;
use crate::inspect::corosync::CorosyncClient;
use crate::inspect::stack;

const POLL: Duration = Duration::from_millis(250);
/// After a check, the thread rests this many times the CPU time that it has used. It therefore
/// takes at most a fifth of one core.
const REST_FACTOR: u32 = 4;
/// The same factor for an unchanged cluster, in which the check only looks for changed files.
const IDLE_FACTOR: u32 = 100;
const IDLE_MIN: Duration = Duration::from_secs(10);

pub(super) fn start(collectors: &Arc<Collectors>) -> io::Result<()> {
    let collectors = Arc::clone(collectors);
    stack::builder().name("check".into()).spawn(move || run(&collectors))?;
    Ok(())
}

fn run(collectors: &Collectors) -> ! {
    let (mut checker, mut cib, mut due) = (LocalChecker::default(), None, Instant::now());
    loop {
        let (cpu_before, began_ms) = (cpu_time(), monotonic_ms());
        // The lock keeps the CIB and the state consistent with each other.
        let dashboard = collectors.dashboard();
        if let Some(new) = collectors.unchecked_cib().take() {
            (cib, due) = (Some(new), Instant::now());
        }
        let state = dashboard.state_to_check(began_ms).filter(|state| {
            Instant::now() >= due || dashboard.check.as_ref().is_none_or(|it| it.state != *state)
        });
        drop(dashboard);
        if let Some((state, cib)) = state.zip(cib.as_ref()) {
            let result = check(&mut checker, cib, &state)
                .map_err(|error| SampleError::CollectorFailed(error.into()));
            collectors.dashboard().check = Some(CheckSample { state, began_ms, result });
            let used = cpu_time().saturating_sub(cpu_before);
            due = Instant::now() + (used * IDLE_FACTOR).max(IDLE_MIN);
            sleep(used * REST_FACTOR);
        }
        sleep(POLL);
    }
}

fn check(
    checker: &mut LocalChecker,
    cib: &Document,
    state: &CheckedState,
) -> Result<Report, CollectorError> {
    let mut report = checker.check(cib)?;
    state.mask_hidden_nodes(&mut report, &CorosyncClient::connect()?.node_names());
    Ok(report)
}

fn cpu_time() -> Duration {
    clock_gettime(ClockId::CLOCK_THREAD_CPUTIME_ID).map_or(Duration::ZERO, Duration::from)
}
