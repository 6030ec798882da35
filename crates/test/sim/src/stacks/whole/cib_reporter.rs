//! A wrapper that reports each new version of a CIB manager's CIB to the checkers.

use std::collections::VecDeque;

use based::Based;
use sansio::edge::{Daemon, Input, Output};
use sansio::observe::Event;
use sansio::{Core, Elided, Inspect, Job, Mono, Now, Record, RecordError, Recorded, Secrets};

type Jobs = <Based as Daemon>::Jobs;

/// The log message for a replacement of the whole CIB, which may keep the same version.
const REPLACED_MESSAGE: &str = "Completed cib_replace operation for section 'all': OK";

pub(crate) struct CibReporter {
    core: Based,
    reports_digests: bool,
    reported_version: Option<(u64, u64, u64)>,
    out: VecDeque<Output<Jobs>>,
}

impl CibReporter {
    pub(crate) fn new(core: Based, reports_digests: bool) -> Self {
        Self { core, reports_digests, reported_version: None, out: VecDeque::new() }
    }

    /// The digest of the current CIB, which includes its version.
    pub(crate) fn digest(&self) -> String {
        self.core.cib().digest(pcmk_types::FeatureSet::HIGHEST)
    }

    fn report_version(&mut self) {
        let [admin, epoch, updates] = self.core.cib().version().0;
        let number = |part: i32| u64::try_from(part).unwrap_or(0);
        let version = (number(admin), number(epoch), number(updates));
        if self.reported_version.replace(version) != Some(version) {
            let digest = if self.reports_digests { self.digest() } else { String::new() };
            self.out.push_back(Output::Observe(Event::State { version, digest }));
        }
    }
}

impl Core for CibReporter {
    type Input = Input<<Jobs as Job>::Outcome>;
    type Output = Output<Jobs>;

    fn handle(&mut self, now: Now, input: Self::Input) {
        self.core.handle(now, input);
        self.report_version();
    }

    fn handle_timeout(&mut self, now: Now) {
        self.core.handle_timeout(now);
    }

    fn poll_output(&mut self) -> Option<Self::Output> {
        if let Some(output) = self.out.pop_front() {
            return Some(output);
        }
        let output = self.core.poll_output();
        if let Some(Output::Log { text, .. }) = &output
            && text.starts_with(REPLACED_MESSAGE)
        {
            self.reported_version = None;
            self.report_version();
        }
        output
    }

    fn poll_timeout(&self) -> Option<Mono> {
        self.core.poll_timeout()
    }
}

impl Recorded for CibReporter {
    fn redact(input: &Self::Input, secrets: &mut Secrets) -> Record {
        Based::redact(input, secrets)
    }

    fn restore(
        kind: &str,
        body: &[u8],
        elided: Option<Elided>,
    ) -> Result<Self::Input, RecordError> {
        Based::restore(kind, body, elided)
    }
}

impl Daemon for CibReporter {
    type Jobs = Jobs;
}

impl Inspect for CibReporter {
    fn states() -> &'static [&'static str] {
        Based::states()
    }

    fn timers() -> Vec<&'static str> {
        Based::timers()
    }

    fn state(&self) -> &'static str {
        self.core.state()
    }

    fn last_timer(&self) -> Option<&'static str> {
        self.core.last_timer()
    }
}
