//! Chooses how a stream is authenticated, and reads the keys for it.

use std::collections::BTreeMap;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use zeroize::Zeroizing;

use crate::{Certificates, Error, Role, Security, Settings, key};

/// A key for each identity. It has no `Debug`, so that it cannot reach a log.
pub(crate) type UserKeys = BTreeMap<String, Zeroizing<Vec<u8>>>;

/// How the ends of a TLS stream authenticate each other.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Method<'a> {
    Certificates(&'a Certificates),
    /// The key of Pacemaker Remote.
    ClusterKey,
    /// A key for each user of the CIB port, from this file.
    UserKey(&'a Path),
    Anonymous,
}

impl<'a> Method<'a> {
    /// Chooses the method for one end of a stream. Certificates replace the other methods wherever
    /// they are configured [RTP-10, RTP-11].
    pub(crate) fn choose(role: Role, security: Security, settings: &'a Settings) -> Self {
        if let Some(files) = &settings.certificates {
            return Self::Certificates(files);
        }
        let file = match role {
            _ if security == Security::Psk => return Self::ClusterKey,
            Role::Client => settings.user_key.as_ref().map(|(_, file)| file),
            // Fall back to anonymous TLS only if the file is certainly absent. A file that cannot
            // be examined must not open the port to everyone.
            Role::Server => Some(&settings.user_keys_file).filter(|file| {
                !file.symlink_metadata().is_err_and(|error| error.kind() == io::ErrorKind::NotFound)
            }),
        };
        file.map_or(Self::Anonymous, |file| Self::UserKey(file))
    }

    /// The key exchanges that this method needs, as a suffix for the administrator's priority
    /// string.
    pub(crate) fn key_exchanges(self) -> &'static str {
        match self {
            Self::Certificates(_) => "",
            Self::ClusterKey | Self::UserKey(_) => ":+DHE-PSK:+PSK",
            Self::Anonymous => ":+ANON-DH",
        }
    }
}

/// Reads a server's file, which has a line `USER:HEXADECIMAL-KEY` for each user.
pub(crate) fn read_user_keys(file: &Path) -> Result<UserKeys, Error> {
    let content = read_private(file)?;
    let lines = content.split(|byte| *byte == b'\n').map(<[u8]>::trim_ascii).enumerate();
    let mut keys = UserKeys::new();
    for (index, line) in lines.filter(|(_, line)| !line.is_empty()) {
        let entry = line.iter().position(|byte| *byte == b':').and_then(|colon| {
            Some((String::from_utf8(line[..colon].to_vec()).ok()?, decode(&line[colon + 1..])?))
        });
        let malformed =
            || unusable(file, format!("line {} is not USER:HEXADECIMAL-KEY", index + 1));
        let (user, key) = entry.ok_or_else(malformed)?;
        keys.entry(user).or_insert(key);
    }
    Ok(keys)
}

/// Reads a client's file, which has only the hexadecimal key.
pub(crate) fn read_user_key(file: &Path) -> Result<Zeroizing<Vec<u8>>, Error> {
    let key = decode(read_private(file)?.trim_ascii());
    key.ok_or_else(|| unusable(file, "it must contain only a key in hexadecimal digits".into()))
}

fn read_private(file: &Path) -> Result<Zeroizing<Vec<u8>>, Error> {
    let failed = |error: io::Error| unusable(file, error.to_string());
    let metadata = file.metadata().map_err(failed)?;
    let user = nix::unistd::geteuid().as_raw();
    if metadata.uid() != user || metadata.mode() & 0o077 != 0 {
        return Err(unusable(file, format!("it must belong to user ID {user} and have mode 0600")));
    }
    key::read(file).map_err(failed)
}

fn unusable(file: &Path, reason: String) -> Error {
    Error::UserKey { file: file.into(), reason }
}

fn decode(digits: &[u8]) -> Option<Zeroizing<Vec<u8>>> {
    if digits.is_empty() || !digits.len().is_multiple_of(2) {
        return None;
    }
    // A buffer that grows would leave unwiped copies behind.
    let mut key = Zeroizing::new(Vec::with_capacity(digits.len() / 2));
    for pair in digits.chunks(2) {
        let value = |digit: u8| char::from(digit).to_digit(16);
        key.push(u8::try_from(value(pair[0])? << 4 | value(pair[1])?).ok()?);
    }
    Some(key)
}
