//! How the flight recorder stores the CIB manager's inputs.

use cib_store::BaseText;
use sansio::edge::{self, Input, Output};
use sansio::{Elided, Record, RecordError, Recorded, Secrets};

use crate::Based;

impl Recorded for Based {
    fn redact(input: &Input<BaseText>, _: &mut Secrets) -> Record {
        edge::record(input, BaseText::encode)
    }

    fn restore(
        kind: &str,
        body: &[u8],
        elided: Option<Elided>,
    ) -> Result<Input<BaseText>, RecordError> {
        if elided.is_some() {
            return Err(RecordError::Elided);
        }
        edge::restore(kind, body, |base| BaseText::decode(base).map_err(RecordError::Malformed))
    }

    /// A job's CIB is too large to format on the event loop. Replies and notifications show it.
    fn summarize(&self, output: &Self::Output) -> Option<String> {
        let Output::Job { id, .. } = output else { return None };
        Some(format!("{id:?}"))
    }
}
