//! The encoding of a daemon's setup: what its core is built from.
//!
//! Each segment of a flight recording begins with the setup, so that a replay can build the same
//! core. A setup is a version byte followed by its [`Field`]s, in the order that the daemon's
//! `config.rs` gives them.

use std::time::Duration;

use crate::wire::{Malformed, Reader, Writer};

use crate::edge::{Account, Reset, User};

/// The first byte of a setup. Raise it when the fields of a released daemon change.
const VERSION: u8 = 1;

/// The only inherited variable whose value a core reads. It names directories.
const AGENT_PATH: &str = "OCF_RA_PATH";

/// Why a core cannot be built from a recording.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SetupError {
    #[error(
        "the release that made this recording did not store the daemon's setup, so the \
         recording can be printed but not replayed"
    )]
    Missing,
    #[error("it has the unknown format {0}; use the release that made the recording")]
    UnknownVersion(u8),
    /// The setup is corrupt, or belongs to another daemon.
    #[error(transparent)]
    Malformed(#[from] Malformed),
}

/// A value that can be part of a setup.
pub trait Field: Sized {
    /// Appends the value.
    fn put(&self, w: &mut SetupWriter);

    /// Reads what [`Field::put`] wrote.
    ///
    /// # Errors
    /// The bytes are not such a value.
    fn get(r: &mut SetupReader<'_>) -> Result<Self, SetupError>;
}

/// Appends the fields of a setup.
#[derive(Debug)]
pub struct SetupWriter(Writer);

impl SetupWriter {
    pub fn put(&mut self, field: &impl Field) -> &mut Self {
        field.put(self);
        self
    }

    /// Appends the environment that a daemon passes on to its children. It can contain
    /// credentials, so only the names are stored, and the value of `OCF_RA_PATH`.
    pub fn put_environment(&mut self, variables: &[(String, String)]) -> &mut Self {
        let withheld = |(name, value): &(String, String)| {
            (name.clone(), if name == AGENT_PATH { value.clone() } else { String::new() })
        };
        self.put(&variables.iter().map(withheld).collect::<Vec<_>>())
    }
}

/// Reads the fields of a setup.
#[derive(Debug)]
pub struct SetupReader<'a>(Reader<'a>);

impl SetupReader<'_> {
    /// Reads the next field.
    ///
    /// # Errors
    /// The bytes are not such a field.
    pub fn get<T: Field>(&mut self) -> Result<T, SetupError> {
        T::get(self)
    }

    /// Reads a field that a later release has appended. Older setups end before it.
    ///
    /// # Errors
    /// As [`SetupReader::get`].
    pub fn get_appended<T: Field + Default>(&mut self) -> Result<T, SetupError> {
        if self.0.remaining() == 0 { Ok(T::default()) } else { self.get() }
    }
}

/// Encodes a setup from the fields that `write` appends.
pub fn encode(write: impl FnOnce(&mut SetupWriter)) -> Vec<u8> {
    let mut w = SetupWriter(Writer::new());
    w.put(&VERSION);
    write(&mut w);
    w.0.finish()
}

/// Checks the version of a setup, and calls `read` to decode its fields.
///
/// # Errors
/// The setup is missing, has another version, or does not end where `read` stops.
pub fn decode<T>(
    bytes: &[u8],
    read: impl FnOnce(&mut SetupReader<'_>) -> Result<T, SetupError>,
) -> Result<T, SetupError> {
    let mut r = SetupReader(Reader::new(bytes));
    match r.get::<u8>() {
        Ok(VERSION) => {}
        Ok(other) => return Err(SetupError::UnknownVersion(other)),
        Err(_) => return Err(SetupError::Missing),
    }
    let value = read(&mut r)?;
    r.0.end()?;
    Ok(value)
}

/// Returns a child's environment with the values of the `inherited` variables blanked. A recording
/// withholds those values (see [`SetupWriter::put_environment`]), so only this form is the same in
/// a daemon and in its replay.
pub fn without_inherited_values(
    variables: &[(String, String)],
    inherited: &[(String, String)],
) -> Vec<(String, String)> {
    let comparable = |(name, value): &(String, String)| {
        let is_inherited = inherited.iter().any(|(known, _)| known == name);
        (name.clone(), if is_inherited { String::new() } else { value.clone() })
    };
    variables.iter().map(comparable).collect()
}

macro_rules! integer_fields {
    ($($integer:ident),*) => {$(
        impl Field for $integer {
            fn put(&self, w: &mut SetupWriter) {
                w.0.$integer(*self);
            }

            fn get(r: &mut SetupReader<'_>) -> Result<Self, SetupError> {
                Ok(r.0.$integer("a number")?)
            }
        }
    )*};
}

integer_fields!(u8, u32, u64);

impl Field for usize {
    fn put(&self, w: &mut SetupWriter) {
        w.put(&(*self as u64));
    }

    fn get(r: &mut SetupReader<'_>) -> Result<Self, SetupError> {
        Ok(Self::try_from(r.get::<u64>()?).map_err(|_| r.0.refuse("a size"))?)
    }
}

impl Field for bool {
    fn put(&self, w: &mut SetupWriter) {
        w.put(&u8::from(*self));
    }

    fn get(r: &mut SetupReader<'_>) -> Result<Self, SetupError> {
        Ok(r.get::<u8>()? != 0)
    }
}

impl Field for String {
    fn put(&self, w: &mut SetupWriter) {
        w.0.text(self);
    }

    fn get(r: &mut SetupReader<'_>) -> Result<Self, SetupError> {
        Ok(r.0.text(r.0.remaining(), "a text")?.to_owned())
    }
}

impl Field for [u8; 16] {
    fn put(&self, w: &mut SetupWriter) {
        w.0.raw(self);
    }

    fn get(r: &mut SetupReader<'_>) -> Result<Self, SetupError> {
        let mut bytes = [0; 16];
        bytes.copy_from_slice(r.0.take(16, "16 bytes")?);
        Ok(bytes)
    }
}

impl Field for Duration {
    fn put(&self, w: &mut SetupWriter) {
        w.put(&u64::try_from(self.as_nanos()).unwrap_or(u64::MAX));
    }

    fn get(r: &mut SetupReader<'_>) -> Result<Self, SetupError> {
        r.get().map(Self::from_nanos)
    }
}

impl<T: Field> Field for Option<T> {
    fn put(&self, w: &mut SetupWriter) {
        w.put(&self.is_some());
        if let Some(value) = self {
            w.put(value);
        }
    }

    fn get(r: &mut SetupReader<'_>) -> Result<Self, SetupError> {
        r.get::<bool>()?.then(|| r.get()).transpose()
    }
}

impl<T: Field> Field for Vec<T> {
    fn put(&self, w: &mut SetupWriter) {
        w.put(&self.len());
        for item in self {
            w.put(item);
        }
    }

    fn get(r: &mut SetupReader<'_>) -> Result<Self, SetupError> {
        (0..r.get::<usize>()?).map(|_| r.get()).collect()
    }
}

impl<A: Field, B: Field> Field for (A, B) {
    fn put(&self, w: &mut SetupWriter) {
        w.put(&self.0).put(&self.1);
    }

    fn get(r: &mut SetupReader<'_>) -> Result<Self, SetupError> {
        Ok((r.get()?, r.get()?))
    }
}

impl Field for User {
    fn put(&self, w: &mut SetupWriter) {
        w.put(&self.uid).put(&self.gid);
    }

    fn get(r: &mut SetupReader<'_>) -> Result<Self, SetupError> {
        Ok(Self { uid: r.get()?, gid: r.get()? })
    }
}

impl Field for Account {
    fn put(&self, w: &mut SetupWriter) {
        w.put(&self.uid).put(&self.gid).put(&self.groups);
    }

    fn get(r: &mut SetupReader<'_>) -> Result<Self, SetupError> {
        Ok(Self { uid: r.get()?, gid: r.get()?, groups: r.get()? })
    }
}

impl Field for Reset {
    fn put(&self, w: &mut SetupWriter) {
        w.put(&match self {
            Self::Reboot => 0_u8,
            Self::PowerOff => 1,
            Self::RebootNow => 2,
            Self::PowerOffNow => 3,
            Self::CrashNow => 4,
        });
    }

    fn get(r: &mut SetupReader<'_>) -> Result<Self, SetupError> {
        match r.get::<u8>()? {
            0 => Ok(Self::Reboot),
            1 => Ok(Self::PowerOff),
            2 => Ok(Self::RebootNow),
            3 => Ok(Self::PowerOffNow),
            4 => Ok(Self::CrashNow),
            _ => Err(r.0.refuse("a kind of reset from 0 to 4").into()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn round_trip<T: Field + PartialEq + std::fmt::Debug>(value: &T) {
        let mut bytes = encode(|w| value.put(w));
        assert_eq!(decode(&bytes, T::get).as_ref(), Ok(value));
        for end in 0..bytes.len() {
            assert!(decode(&bytes[..end], T::get).is_err(), "{value:?} cut at {end}");
        }
        bytes.push(0);
        assert!(decode(&bytes, T::get).is_err(), "{value:?} with a trailing byte");
    }

    fn variables(pairs: &[(&str, &str)]) -> Vec<(String, String)> {
        pairs.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect()
    }

    #[test]
    fn fields_are_read_as_they_were_written() {
        round_trip(&(Some(Duration::from_millis(1500)), None::<bool>));
        round_trip(&(User { uid: 1, gid: 2 }, Account { uid: 3, gid: 4, groups: vec![5, 6] }));
        round_trip(&([7_u8; 16], variables(&[("a", "b")])));
        round_trip(&vec![
            Reset::Reboot,
            Reset::PowerOff,
            Reset::RebootNow,
            Reset::PowerOffNow,
            Reset::CrashNow,
        ]);
    }

    #[test]
    fn missing_newer_and_oversized_setups_are_refused() {
        assert_eq!(decode(&[], u8::get), Err(SetupError::Missing));
        assert_eq!(decode(&[9, 0], u8::get), Err(SetupError::UnknownVersion(9)));
        assert!(decode(&encode(|w| u64::MAX.put(w)), Vec::<u64>::get).is_err());
    }

    #[test]
    fn inherited_values_are_neither_stored_nor_compared() {
        let inherited = variables(&[("TOKEN", "hush"), (AGENT_PATH, "/agents")]);
        let bytes = encode(|w| {
            w.put_environment(&inherited);
        });
        let stored: Vec<(String, String)> = decode(&bytes, Field::get).unwrap();
        assert_eq!(stored, variables(&[("TOKEN", ""), (AGENT_PATH, "/agents")]));

        let compared = |inherited: &[(String, String)]| {
            let child = [inherited, &variables(&[("OCF_RESKEY_ip", "10.0.0.1")])].concat();
            without_inherited_values(&child, inherited)
        };
        assert_eq!(compared(&inherited), compared(&stored));
        assert_eq!(compared(&inherited)[2].1, "10.0.0.1");
    }
}
