//! How the flight recorder stores the supervisor's inputs.

use sansio::edge;
use sansio::{Elided, Record, RecordError, Recorded, Secrets};

use crate::Supervisor;

impl Recorded for Supervisor {
    fn redact(input: &Self::Input, _: &mut Secrets) -> Record {
        edge::record(input, |outcome| match *outcome {})
    }

    fn restore(
        kind: &str,
        body: &[u8],
        elided: Option<Elided>,
    ) -> Result<Self::Input, RecordError> {
        edge::restore_whole(kind, body, elided)
    }
}
