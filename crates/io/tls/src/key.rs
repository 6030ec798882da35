//! Finds and reads the pre-shared key, which is the whole content of a file.

use std::fs::OpenOptions;
use std::io::{self, Read};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use zeroize::Zeroizing;

use crate::error::{Error, list_problems};

/// A key with fewer bytes than this causes a warning. It is still used, because upstream accepts
/// it.
const MIN_SAFE_BYTES: usize = 32;

/// The size limit of a key file. The file is read into memory for every connection.
const MAX_BYTES: usize = 1 << 20;

/// A key and where it came from. It has no `Debug`, so that it cannot reach a log.
pub(crate) struct Key {
    pub(crate) bytes: Zeroizing<Vec<u8>>,
    pub(crate) file: PathBuf,
    pub(crate) warnings: Vec<String>,
}

/// Reads the first usable file (RTP-5).
pub(crate) fn find(files: &[PathBuf]) -> Result<Key, Error> {
    let mut skipped = Vec::new();
    for file in files {
        match read(file) {
            Ok(bytes) => {
                let warnings = warnings(file, bytes.len(), &skipped);
                return Ok(Key { bytes, file: file.clone(), warnings });
            }
            // A temporary lack of descriptors or memory must neither select another key nor look
            // like a missing one.
            Err(error) if is_resource_exhaustion(&error) => return Err(Error::Io(error)),
            Err(error) => skipped.push((file.clone(), error)),
        }
    }
    Err(Error::NoKey(skipped))
}

pub(crate) fn read(path: &Path) -> io::Result<Zeroizing<Vec<u8>>> {
    // Without O_NONBLOCK, opening a named pipe would hang.
    let mut file = OpenOptions::new().read(true).custom_flags(libc::O_NONBLOCK).open(path)?;
    let metadata = file.metadata()?;
    let problem = match usize::try_from(metadata.len()) {
        _ if !metadata.is_file() => "not a regular file",
        Ok(0) => "the file is empty",
        Ok(size @ ..=MAX_BYTES) => {
            // A buffer that grows would leave unwiped copies behind.
            let mut bytes = Zeroizing::new(vec![0; size]);
            file.read_exact(&mut bytes)?;
            return Ok(bytes);
        }
        _ => "the file is larger than 1 MiB",
    };
    Err(io::Error::other(problem))
}

fn is_resource_exhaustion(error: &io::Error) -> bool {
    matches!(error.raw_os_error(), Some(libc::EMFILE | libc::ENFILE | libc::ENOMEM))
}

fn warnings(file: &Path, size: usize, skipped: &[(PathBuf, io::Error)]) -> Vec<String> {
    let file = file.display();
    let mut warnings = Vec::new();
    if !skipped.is_empty() {
        warnings.push(format!(
            "using the fallback key {file} ({}); install the key in its intended location",
            list_problems(skipped)
        ));
    }
    if size < MIN_SAFE_BYTES {
        warnings.push(format!(
            "the key in {file} has only {size} bytes and may be guessed; replace it on all nodes \
             with 4096 random bytes"
        ));
    }
    warnings
}
