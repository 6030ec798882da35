//! What the flight recorder keeps: all inputs. Secrets of resources are none of
//! them: the driver hands them to agents itself.

use sansio::edge::{self, Input};
use sansio::{Core, Elided, NoJob, Record, RecordError, Recorded, Secrets};

use super::Executor;

impl Recorded for Executor {
    fn redact(input: &<Self as Core>::Input, _: &mut Secrets) -> Record {
        edge::record(input, |never: &NoJob| match *never {})
    }

    fn restore(
        kind: &str,
        body: &[u8],
        elided: Option<Elided>,
    ) -> Result<Input<NoJob>, RecordError> {
        edge::restore_whole(kind, body, elided)
    }
}
