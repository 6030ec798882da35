//! How the flight recorder stores the controller's inputs.

use sansio::edge::{self, Input};
use sansio::{Elided, NoJob, Record, RecordError, Recorded, Secrets};

use crate::Controller;

impl Recorded for Controller {
    fn redact(input: &Input<NoJob>, _: &mut Secrets) -> Record {
        edge::record(input, |nothing| match *nothing {})
    }

    fn restore(
        kind: &str,
        body: &[u8],
        elided: Option<Elided>,
    ) -> Result<Input<NoJob>, RecordError> {
        edge::restore_whole(kind, body, elided)
    }
}
