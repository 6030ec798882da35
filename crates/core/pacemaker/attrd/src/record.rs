//! The flight recorder stores all inputs without redaction, because anyone who may read the CIB's
//! status section can read the attributes.

use sansio::edge::{self, Input};
use sansio::{Core, Elided, NoJob, Record, RecordError, Recorded, Secrets};

use crate::AttributeManager;

impl Recorded for AttributeManager {
    fn redact(input: &<Self as Core>::Input, _: &mut Secrets) -> Record {
        edge::record(input, |never: &NoJob| match *never {})
    }

    fn restore(
        kind: &str,
        body: &[u8],
        elided: Option<Elided>,
    ) -> Result<Input<NoJob>, RecordError> {
        edge::restore_without_jobs(kind, body, elided)
    }
}
