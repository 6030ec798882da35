//! One thread for each daemon keeps the dashboard current, so a frozen daemon delays no other.

use std::convert::Infallible;
use std::io;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::sleep;
use std::time::{Duration, Instant};

use corosync_client::CsError;
use ha_xml::Document;
use inspect::dashboard::{Dashboard, History, Overview, STALE_MS, SampleError, Sampled};
use inspect::diagnosis::Diagnosis;
use pcmk_proto::cib::{CallOptions, DIFF_NOTIFY};

use crate::inspect::corosync::CorosyncClient;
use crate::inspect::{CLIENT_NAME, InspectError, cib, stack, times};

const INTERVAL: Duration = Duration::from_secs(1);
/// How often the CIB is read again even if it has not changed, because time-based rules can change
/// the answers. It is also the timeout of calls to the fencer.
const REFRESH: Duration = Duration::from_secs(60);
/// After reading the CIB, the collector rests this many times as long as that took.
const REST_FACTOR: u32 = 4;

/// A collector returns only when its connection has failed.
type Failure = Result<Infallible, CollectorError>;
pub(super) type CollectorError = Box<dyn std::error::Error + Send + Sync>;

#[derive(Debug, thiserror::Error)]
#[error("{0}. Check that it runs, and that this user's primary group is haclient")]
struct CorosyncUnavailable(CsError);

pub(super) struct Collectors {
    dashboard: Mutex<Dashboard>,
    diagnosis: Mutex<Option<Diagnosis>>,
    unchecked_cib: Mutex<Option<Document>>,
}

pub(super) fn monotonic_ms() -> u64 {
    host::now().mono.0 / 1_000_000
}

impl Collectors {
    /// Starts the collector threads. Returns when each daemon has answered, or after half of
    /// [`STALE_MS`].
    pub(super) fn start(history: Option<History>) -> io::Result<Arc<Self>> {
        let dashboard = Mutex::new(Dashboard { history, ..Dashboard::default() });
        let this = Arc::new(Self {
            dashboard,
            diagnosis: Mutex::default(),
            unchecked_cib: Mutex::default(),
        });
        this.spawn(Self::follow_cib, |dashboard| &mut dashboard.cib)?;
        this.spawn(Self::follow_corosync, |dashboard| &mut dashboard.ring)?;
        this.spawn(Self::follow_fencer, |dashboard| &mut dashboard.fencing)?;
        this.spawn(Self::follow_controller, |dashboard| &mut dashboard.controller)?;
        this.wait_while(STALE_MS / 2, |it| {
            [
                it.cib.confirmed_ms,
                it.ring.confirmed_ms,
                it.fencing.confirmed_ms,
                it.controller.confirmed_ms,
            ]
            .contains(&0)
        });
        Ok(this)
    }

    pub(super) fn wait_while(&self, timeout_ms: u64, condition: impl Fn(&Dashboard) -> bool) {
        let deadline_ms = monotonic_ms() + timeout_ms;
        while condition(&self.dashboard()) && monotonic_ms() < deadline_ms {
            sleep(Duration::from_millis(2));
        }
    }

    pub(super) fn dashboard(&self) -> MutexGuard<'_, Dashboard> {
        self.dashboard.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn diagnosis(&self) -> MutexGuard<'_, Option<Diagnosis>> {
        self.diagnosis.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The latest CIB, until the check takes it.
    pub(super) fn unchecked_cib(&self) -> MutexGuard<'_, Option<Document>> {
        self.unchecked_cib.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn spawn<T: 'static>(
        self: &Arc<Self>,
        follow: fn(&Self) -> Failure,
        slot: fn(&mut Dashboard) -> &mut Sampled<T>,
    ) -> io::Result<()> {
        let this = Arc::clone(self);
        stack::builder().spawn(move || {
            loop {
                let Err(error) = follow(&this);
                *slot(&mut this.dashboard()) =
                    sampled(Err(SampleError::CollectorFailed(error.into())));
                sleep(INTERVAL);
            }
        })?;
        Ok(())
    }

    fn follow_corosync(&self) -> Failure {
        let mut corosync = CorosyncClient::connect().map_err(CorosyncUnavailable)?;
        loop {
            let sample = corosync.sample().map_err(CorosyncUnavailable)?;
            self.dashboard().ring = sampled(Ok(sample));
            sleep(INTERVAL);
        }
    }

    fn follow_fencer(&self) -> Failure {
        let mut fencer = pcmk_client::fencer::Client::connect(CLIENT_NAME, REFRESH)?;
        loop {
            let history = fencer.history()?;
            self.dashboard().fencing = sampled(Ok(history));
            sleep(INTERVAL);
        }
    }

    /// Connects to the controller repeatedly. An accepted connection shows that its event loop
    /// runs, as in pacemakerd's own check.
    fn follow_controller(&self) -> Failure {
        loop {
            pcmk_client::ipc::Client::connect("crmd")?;
            self.dashboard().controller = sampled(Ok(()));
            sleep(2 * INTERVAL);
        }
    }

    /// Queries the CIB again after each change. The patchset in a notification is not used, because
    /// upstream applies no ACL to it.
    fn follow_cib(&self) -> Failure {
        let mut client = cib::connect()?;
        client.set_subscription(DIFF_NOTIFY, true)?;
        loop {
            let began = Instant::now();
            let document = cib::as_scheduled(cib::query(&mut client, CallOptions::SYNC_CALL)?);
            self.publish(
                times::now_ms(),
                Diagnosis::new(&document, cib::unpack_options(None))?,
                document,
            );
            let rest = (began.elapsed() * REST_FACTOR).min(2 * INTERVAL);
            self.await_change(&mut client, Instant::now() + rest)?;
        }
    }

    /// Waits until the CIB has changed or `REFRESH` has passed, but at least until `earliest`.
    fn await_change(
        &self,
        client: &mut pcmk_client::cib::Client,
        earliest: Instant,
    ) -> Result<(), InspectError> {
        let mut deadline = earliest + REFRESH;
        while let Some(left) = deadline.checked_duration_since(Instant::now()) {
            match client.next_notification(left.min(INTERVAL)) {
                Ok(_) => {
                    deadline = earliest;
                    self.dashboard()
                        .history
                        .iter_mut()
                        .for_each(|history| history.cib_updates += 1);
                }
                // Silence could also mean a frozen daemon or a revoked permission.
                Err(pcmk_client::cib::Error::TimedOut) if deadline != earliest => {
                    cib::query(client, CallOptions::SYNC_CALL.union(CallOptions::NO_CHILDREN))?;
                    self.dashboard().cib.confirmed_ms = monotonic_ms();
                }
                Err(pcmk_client::cib::Error::TimedOut) => {}
                Err(error) => return Err(error.into()),
            }
        }
        Ok(())
    }

    fn publish(&self, time_ms: i64, diagnosis: Diagnosis, document: Document) {
        let overview = Overview::of(&diagnosis);
        let mut dashboard = self.dashboard();
        let Dashboard { cib, history, .. } = &mut *dashboard;
        if let Some(history) = history {
            history.observe(time_ms, cib.result.as_ref().ok(), &overview, &diagnosis);
        }
        *cib = sampled(Ok(overview));
        *self.diagnosis() = Some(diagnosis);
        *self.unchecked_cib() = Some(document);
    }
}

fn sampled<T>(result: Result<T, SampleError>) -> Sampled<T> {
    Sampled { result, confirmed_ms: monotonic_ms() }
}
