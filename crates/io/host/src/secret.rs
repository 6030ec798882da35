//! Secrets of resources: values that stand in files of this node and not in the
//! CIB, each beside a file with its MD5 digest (`cibsecret` writes both).
//!
//! Source: `lib/common/cib_secrets.c` of Pacemaker 2.1.9.

mod child;
mod private;

use std::fmt::Write;
use std::io::{BufRead, BufReader, Read};
use std::path::Path;

use md5::{Digest, Md5};

pub(crate) use self::child::of_child;
pub use self::private::is_private;

pub(crate) type Masker = pcmk_types::secret::Masker<fn(&str) -> bool>;

pub(crate) fn masker() -> Masker {
    Masker::new(is_private)
}

/// The size limit of a value, in bytes. Linux limits an environment variable to 128 KiB.
const VALUE_MAX: usize = 64 << 10;

/// The secret in `file`, if its digest in `file.sign` says that it is whole.
///
/// # Errors
/// What is missing or wrong, without the secret.
pub fn read(file: &str) -> Result<Vec<u8>, String> {
    let value = first_line(file)?;
    let sign = format!("{file}.sign");
    let wanted = first_line(&sign)?;
    if !hex(&Md5::digest(&value)).as_bytes().eq_ignore_ascii_case(&wanted) {
        return Err(format!("the checksum in {sign} does not match {file}: set the secret again"));
    }
    Ok(value)
}

fn first_line(file: &str) -> Result<Vec<u8>, String> {
    let failed = |error| format!("{file}: {error}");
    let opened = std::fs::File::open(Path::new(file)).map_err(failed)?;
    let mut line = Vec::new();
    let limited = opened.take(VALUE_MAX as u64 + 1);
    BufReader::new(limited).read_until(b'\n', &mut line).map_err(failed)?;
    if line.strip_suffix(b"\n").unwrap_or(&line).len() > VALUE_MAX {
        return Err(format!("{file} exceeds the limit of {} KiB for a secret", VALUE_MAX >> 10));
    }
    if line.is_empty() {
        return Err(format!("{file} is empty"));
    }
    line.truncate(line.trim_ascii_end().len());
    Ok(line)
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().fold(String::new(), |mut text, byte| {
        let _ = write!(text, "{byte:02x}");
        text
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_whole_secrets_are_used() {
        let folder = std::env::temp_dir().join(format!("systole-secret-{}", std::process::id()));
        std::fs::create_dir_all(&folder).expect("a folder");
        let file = folder.join("password");
        let path = file.to_str().expect("a plain path");
        let sign = format!("{path}.sign");
        assert!(read(path).expect_err("no file").contains("No such file"));
        std::fs::write(path, "geheim \n\n").expect("written");
        assert!(read(path).expect_err("no digest").contains(".sign"));
        // md5sum of "geheim"
        std::fs::write(&sign, "E8636EA013E682FAF61F56CE1CB1AB5C\n").expect("written");
        assert_eq!(read(path).as_deref(), Ok(&b"geheim"[..]));
        std::fs::write(path, "anders").expect("written");
        let why = read(path).expect_err("another digest");
        assert!(why.contains("set the secret again") && !why.contains("anders"), "{why}");
        let token = vec![b't'; VALUE_MAX];
        std::fs::write(path, [&token[..], b"\n"].concat()).expect("written");
        std::fs::write(&sign, hex(&Md5::digest(&token))).expect("written");
        assert_eq!(read(path), Ok(token));
        std::fs::write(path, vec![b't'; VALUE_MAX + 1]).expect("written");
        assert!(read(path).expect_err("too long").contains("limit of 64 KiB"));
        std::fs::write(path, "").expect("written");
        assert!(read(path).expect_err("empty").contains("empty"));
        std::fs::remove_dir_all(folder).expect("removed");
    }
}
