//! How the flight recorder stores the daemon's inputs: as it stores the executor's. The TLS key
//! stays in the driver and is never recorded.

use crate::Executor;
use sansio::{Elided, Record, RecordError, Recorded, Secrets};

use crate::remoted::Remoted;

impl Recorded for Remoted {
    fn redact(input: &Self::Input, secrets: &mut Secrets) -> Record {
        Executor::redact(input, secrets)
    }

    fn restore(
        kind: &str,
        body: &[u8],
        elided: Option<Elided>,
    ) -> Result<Self::Input, RecordError> {
        Executor::restore(kind, body, elided)
    }

    fn summarize(&self, output: &Self::Output) -> Option<String> {
        self.executor().summarize(output)
    }
}
