//! How the flight recorder stores the membership daemon's inputs.

use sansio::edge::{self, Input};
use sansio::{Elided, NoJob, Record, RecordError, Recorded, Secrets};

use crate::daemon::Membership;

impl Recorded for Membership {
    /// A configuration may contain the crypto key, so only its length and hash are recorded.
    fn redact(input: &Input<NoJob>, _: &mut Secrets) -> Record {
        let mut record = edge::record(input, |none| match *none {});
        if let Input::ConfigRead(Ok(bytes)) = input {
            record.elided = Some(Elided::of(bytes));
            record.body.clear();
        }
        record
    }

    fn restore(
        kind: &str,
        body: &[u8],
        elided: Option<Elided>,
    ) -> Result<Input<NoJob>, RecordError> {
        edge::restore_without_jobs(kind, body, elided)
    }
}
