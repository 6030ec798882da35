//! An adapter that lets the simulator drive a core that does not implement [`Inspect`].

use sansio::edge::{Daemon, Input, Output};
use sansio::{Core, Elided, Inspect, Job, Mono, Now, Record, RecordError, Recorded, Secrets};

/// Reports the single state `running`, and no timers.
pub(crate) struct Opaque<D>(pub(crate) D);

impl<D: Daemon> Core for Opaque<D> {
    type Input = Input<<D::Jobs as Job>::Outcome>;
    type Output = Output<D::Jobs>;

    fn handle(&mut self, now: Now, input: Self::Input) {
        self.0.handle(now, input);
    }

    fn handle_timeout(&mut self, now: Now) {
        self.0.handle_timeout(now);
    }

    fn poll_output(&mut self) -> Option<Self::Output> {
        self.0.poll_output()
    }

    fn poll_timeout(&self) -> Option<Mono> {
        self.0.poll_timeout()
    }
}

impl<D: Daemon> Recorded for Opaque<D> {
    fn redact(input: &Self::Input, secrets: &mut Secrets) -> Record {
        D::redact(input, secrets)
    }

    fn restore(
        kind: &str,
        body: &[u8],
        elided: Option<Elided>,
    ) -> Result<Self::Input, RecordError> {
        D::restore(kind, body, elided)
    }

    fn snapshot(&self) -> Option<Vec<u8>> {
        None
    }

    fn resume(_: &[u8]) -> Result<Self, RecordError> {
        Err(RecordError::UnknownKind("snapshot".into()))
    }
}

impl<D: Daemon> Daemon for Opaque<D> {
    type Jobs = D::Jobs;
}

impl<D> Inspect for Opaque<D> {
    fn states() -> &'static [&'static str] {
        &["running"]
    }

    fn timers() -> Vec<&'static str> {
        Vec::new()
    }

    fn state(&self) -> &'static str {
        "running"
    }

    fn last_timer(&self) -> Option<&'static str> {
        None
    }
}
