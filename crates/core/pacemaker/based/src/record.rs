//! How the flight recorder stores the CIB manager's inputs.

use cib_store::BaseText;
use sansio::edge::{self, Channel, Frame, Input, Output};
use sansio::{Elided, Record, RecordError, Recorded, Secrets};

use crate::daemon::Based;
use crate::remote::Message;

/// The first number that the driver gives to an accepted connection.
const FIRST_ACCEPTED: u64 = 1 << 32;

impl Recorded for Based {
    fn redact(input: &Input<BaseText>, secrets: &mut Secrets) -> Record {
        // Local clients send on the request channel, so a frame on the event channel of an accepted
        // connection is from a remote client.
        if let Input::Frame { conn, frame } = input
            && conn.0 >= FIRST_ACCEPTED
            && frame.channel == Channel::Event
            && let Some(text) = Message::parse(&frame.body).substitute()
        {
            // Numbering a fixed text marks the record as redacted. Numbering the real password
            // would keep it in memory, and show which attempts used the same one.
            secrets.number(b"remote login");
            let frame = Frame::stream(frame.id, text);
            return edge::record(&Input::Frame { conn: *conn, frame }, BaseText::encode);
        }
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

    /// Summarizes a job or a login check by its ID alone. A job's CIB is too large to format on the
    /// event loop, and replies and notifications show it anyway. A login check contains the
    /// password, and even a digest of that could be cracked.
    fn summarize(&self, output: &Self::Output) -> Option<String> {
        match output {
            Output::Job { id, .. } => Some(format!("{id:?}")),
            Output::Spawn(spawn) => Some(format!("{:?}", spawn.child)),
            _ => None,
        }
    }
}
