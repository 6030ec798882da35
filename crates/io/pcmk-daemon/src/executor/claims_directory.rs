//! [CLAIM-15] Prepares the directory in which the executor stores its claims.
//!
//! Another stack leaves these files unchanged while it starts, stops and deletes resources. It can
//! have run only if this program was installed again.

use std::fs;
use std::io::{self, Write};
use std::os::unix::fs::{DirBuilderExt, MetadataExt, OpenOptionsExt};
use std::path::Path;

use claims::State;
use ha_xml::Document;
use pcmk_proto::xml::XmlBuilder;

/// Identifies the installed program that has used the directory last.
const STAMP_FILE: &str = "program";
const TEMPORARY_FILE: &str = "new";

/// Creates the directory. If `program` was installed after the directory's last use, marks the
/// settled claims as refreshed, so that the next probes decide what is running.
pub(super) fn prepare(directory: &Path, program: &Path) -> io::Result<()> {
    fs::DirBuilder::new().recursive(true).mode(0o700).create(directory)?;
    let metadata = fs::metadata(program)?;
    let stamp = format!("{} {}.{}\n", metadata.ino(), metadata.ctime(), metadata.ctime_nsec());
    match fs::read_to_string(directory.join(STAMP_FILE)) {
        Ok(last) if last == stamp => return Ok(()),
        Ok(_) => refresh_claims(directory)?,
        // A full /run may have kept the previous executor from writing the file.
        Err(_) => {}
    }
    replace(directory, &directory.join(STAMP_FILE), stamp.as_bytes())
}

fn refresh_claims(directory: &Path) -> io::Result<()> {
    let entries: Vec<_> = fs::read_dir(directory)?.collect::<io::Result<_>>()?;
    for entry in entries.iter().filter(|entry| entry.file_name() != TEMPORARY_FILE) {
        if let Some(claim) = as_refreshed(&fs::read(entry.path())?) {
            replace(directory, &entry.path(), &claim)?;
        }
    }
    Ok(())
}

/// The refreshed form of a file, if it holds a settled claim.
fn as_refreshed(bytes: &[u8]) -> Option<Vec<u8>> {
    let document = Document::parse(bytes).ok().filter(|it| it.root().is(claims::xml::ELEMENT))?;
    let (rsc, mut claim) = claims::xml::read(document.root())
        .filter(|(_, claim)| matches!(claim.state, State::Settled | State::Rejected))?;
    claim.state = State::Refreshed;
    let mut xml = XmlBuilder::new(claims::xml::ELEMENT);
    let root = xml.root();
    claims::xml::write(&mut xml, root, &rsc, &claim);
    Some(xml.to_bytes())
}

fn replace(directory: &Path, path: &Path, bytes: &[u8]) -> io::Result<()> {
    let temporary = directory.join(TEMPORARY_FILE);
    let mut options = fs::OpenOptions::new();
    options.write(true).create(true).truncate(true).mode(0o600);
    options.open(&temporary)?.write_all(bytes)?;
    fs::rename(temporary, path)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_another_installation_refreshes_the_settled_claims() {
        let scratch = tempfile::tempdir().unwrap();
        let [directory, first, second] = ["claims", "a", "b"].map(|it| scratch.path().join(it));
        for program in [&first, &second] {
            fs::write(program, "").unwrap();
        }
        prepare(&directory, &first).unwrap();
        let files = [("claim", "settled"), ("claim", "unfinished"), ("arrival", "settled")];
        let path = |(element, state)| directory.join(format!("claim-{element}-{state}"));
        for (element, state) in files {
            let xml = format!("<{element} id='r' class='lsb' type='t' state='{state}'/>");
            fs::write(path((element, state)), xml).unwrap();
        }
        let refreshed_after = |program| {
            prepare(&directory, program).unwrap();
            files.map(|file| fs::read_to_string(path(file)).unwrap().contains("refreshed"))
        };
        assert_eq!(refreshed_after(&first), [false; 3]);
        assert_eq!(refreshed_after(&second), [true, false, false]);
    }
}
