//! A CIB manager that tells the checkers what its copy is.

use std::collections::VecDeque;

use based::Based;
use sansio::edge::{Daemon, Input, Output};
use sansio::observe::Event;
use sansio::{Core, Elided, Inspect, Job, Mono, Now, Record, RecordError, Recorded, Secrets};

type Jobs = <Based as Daemon>::Jobs;

/// What its log says when another CIB took the place of its own, perhaps one of the same
/// version.
const WHOLE: &str = "Completed cib_replace operation for section 'all': OK";

/// See the module's header.
pub(crate) struct Telling {
    core: Based,
    reports_digests: bool,
    told: Option<(u64, u64, u64)>,
    out: VecDeque<Output<Jobs>>,
}

impl Telling {
    pub(crate) fn new(core: Based, reports_digests: bool) -> Self {
        Self { core, reports_digests, told: None, out: VecDeque::new() }
    }

    /// The digest of the current CIB, which includes its version.
    pub(crate) fn digest(&self) -> String {
        self.core.cib().digest(pcmk_types::FeatureSet::HIGHEST)
    }

    fn look(&mut self) {
        let [admin, epoch, updates] = self.core.cib().version().0;
        let number = |part: i32| u64::try_from(part).unwrap_or(0);
        let version = (number(admin), number(epoch), number(updates));
        if self.told.replace(version) != Some(version) {
            let digest = if self.reports_digests { self.digest() } else { String::new() };
            self.out.push_back(Output::Observe(Event::State { version, digest }));
        }
    }
}

impl Core for Telling {
    type Input = Input<<Jobs as Job>::Outcome>;
    type Output = Output<Jobs>;

    fn handle(&mut self, now: Now, input: Self::Input) {
        self.core.handle(now, input);
        self.look();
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
            && text.starts_with(WHOLE)
        {
            self.told = None;
            self.look();
        }
        output
    }

    fn poll_timeout(&self) -> Option<Mono> {
        self.core.poll_timeout()
    }
}

impl Recorded for Telling {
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

impl Daemon for Telling {
    type Jobs = Jobs;
}

impl Inspect for Telling {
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
