//! How the flight recorder stores the CIB manager's inputs.

use cib_store::BaseText;
use sansio::edge::{self, Input};
use sansio::{Elided, Record, RecordError, Recorded, Secrets};

use crate::Based;

impl Recorded for Based {
    fn redact(input: &Input<BaseText>, _: &mut Secrets) -> Record {
        edge::record(input, BaseText::encode)
    }

    fn restore(kind: &str, body: &[u8], _: Option<Elided>) -> Result<Input<BaseText>, RecordError> {
        edge::restore(kind, body, |base| BaseText::decode(base).map_err(RecordError::Malformed))
    }
}
