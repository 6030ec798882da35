//! Runs the tools without a CIB manager, and on the cluster's own `cib.xml`. The `compare-live`
//! crate tests them with running daemons.

use std::os::unix::fs::MetadataExt;
use std::time::{Duration, Instant};

use compare::based::{Mode, Setup};

use crate::beside::{Sandbox, SandboxPair, words};
use crate::cibadmin::CIB;

#[test]
fn a_missing_daemon_is_reported_like_upstream() {
    let mut both = SandboxPair::new();
    both.set("CIB_shadow_dir", ".");
    both.put("shadow.x", CIB);
    for line in [
        "cibadmin -Q",
        "cibadmin -s -Q",
        "crm_verify -L",
        "crm_shadow -b -c new",
        "crm_shadow -C x -f",
    ] {
        let words = words(line);
        if let Some(difference) = both.differ(&words[0], &words[1..], "") {
            panic!("{difference}");
        }
    }
}

/// The files in the CIB manager's directory, with their owners and modes. For a digest, only
/// whether it matches its file.
fn files(both: &SandboxPair) -> [Vec<String>; 2] {
    both.each(|place| {
        let mut files: Vec<String> = std::fs::read_dir(place.cib_files())
            .expect("there")
            .map(|entry| {
                let path = entry.expect("there").path();
                let text = std::fs::read_to_string(&path).expect("text");
                let meta = std::fs::metadata(&path).expect("there");
                let name = path.file_name().expect("a name").to_string_lossy().into_owned();
                let text = match name.strip_suffix(".sig") {
                    Some(file) => {
                        let file = place.cib_files().join(file);
                        let sum =
                            place.run("cibadmin", &words(&format!("-5 -x {}", file.display())), "");
                        format!("digest matches: {}", sum.out.trim_end() == text)
                    }
                    None => crate::beside::normalize_xml(&text),
                };
                format!("{name} {:o} {} {} {text}", meta.mode() & 0o7777, meta.uid(), meta.gid())
            })
            .collect();
        files.sort();
        files
    })
}

/// A CIB manager accepts clients while a child process is still writing the initial CIB. The digest
/// is the last file to be renamed into place.
fn wait_for_the_first_write(place: &Sandbox) {
    let end = Instant::now() + Duration::from_secs(60);
    while !place.cib_files().join("cib.xml.sig").exists() {
        assert!(Instant::now() < end, "the daemon writes no CIB: {}", place.based().stderr());
        std::thread::sleep(Duration::from_millis(5));
    }
}

#[test]
fn the_file_of_the_live_cib_keeps_its_digest_and_archives() {
    let mut both = SandboxPair::live(|files| {
        std::fs::write(files.join("cib.xml"), CIB).expect("written");
        Setup::reference(Mode::StandAlone, files)
    });
    both.0.iter().for_each(wait_for_the_first_write);
    both.set("CIB_file", "/var/lib/pacemaker/cib/cib.xml");
    for line in ["-B", "-M -X '<nvpair id=\"o-2\" value=\"5\"/>'", "-Q", "-D -X '<node id=\"2\"/>'"]
    {
        assert_eq!(both.differ("cibadmin", &words(line), ""), None, "{line}");
        let [ours, theirs] = files(&both);
        assert_eq!(ours, theirs, "after {line}");
        assert!(line == "-Q" || ours.iter().any(|file| file.contains(".sig ")), "{ours:?}");
    }
    for place in &both.0 {
        let file = place.cib_files().join("cib.xml");
        let text = std::fs::read_to_string(&file).expect("text");
        std::fs::write(&file, text.replace("uname=\"a\"", "uname=\"by-hand\"")).expect("written");
    }
    assert_eq!(both.differ("cibadmin", &words("-B"), ""), None, "changed by hand");
    let [ours, theirs] = files(&both);
    assert_eq!(ours, theirs, "a file that was changed by hand is left alone");
}
