//! Passes the `logging` section from cmap to the driver, which owns the log files.

use corosync_conf::Keys;
use corosync_conf::logging::{Logging, LoggingError};
use sansio::edge::{Level, Output};
use sansio::wire::{Malformed, Reader, Writer};
use services::cmap::{Store, Value};

use crate::outbox::Outbox;

/// The longest key or value that is decoded.
const MAX_FIELD_LEN: usize = 1 << 16;

/// The text keys below `logging.` with their values. [`Output::SetLogs`] carries their encoding.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogSettings {
    pub keys: Vec<(String, String)>,
}

impl LogSettings {
    /// # Errors
    /// An option has an invalid value.
    pub fn logging(&self) -> Result<Logging, LoggingError> {
        let keys = self.keys.iter().map(|(key, value)| (key.clone(), Value::text(value)));
        Logging::of_keys(&keys.collect::<Keys>())
    }

    pub fn encode(&self) -> Vec<u8> {
        let mut w = Writer::new();
        for (key, value) in &self.keys {
            w.text(key).text(value);
        }
        w.finish()
    }

    /// # Errors
    /// The bytes were not written by [`LogSettings::encode`].
    pub fn decode(bytes: &[u8]) -> Result<Self, Malformed> {
        let mut r = Reader::new(bytes);
        let mut keys = Vec::new();
        while r.remaining() > 0 {
            let key = r.text(MAX_FIELD_LEN, "a key")?.to_owned();
            keys.push((key, r.text(MAX_FIELD_LEN, "a value")?.to_owned()));
        }
        Ok(Self { keys })
    }
}

/// Makes the driver log as cmap specifies. If a value is invalid, nothing changes [CONF-14].
pub(crate) fn apply(store: &Store, out: &mut Outbox) {
    let keys = store.iter().filter(|(key, _)| key.starts_with("logging."));
    let keys = keys.filter_map(|(key, value)| Some((key.into(), value.as_text()?.into())));
    let settings = LogSettings { keys: keys.collect() };
    match settings.logging() {
        Ok(_) => out.push(Output::SetLogs(settings.encode())),
        Err(error) => {
            let text = format!("Keeping the previous logging settings: {error}");
            out.log("MAIN", Level::Error, text);
        }
    }
}
