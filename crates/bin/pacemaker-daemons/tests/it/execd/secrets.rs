//! A secret is known to the agent that needs it and to nobody else.

use std::path::Path;

use compare::execd::Talk;

use crate::execd::sandbox::{OURS, isolated};

const SECRET: &str = "hush-8f3b9d";
const RECORDING: &str = "/tmp/recording";

fn search_for_the_secret() {
    // With a recording, which the executor keeps where its environment says so.
    let recorded = "/tmp/recorded";
    let script = format!("#!/bin/sh\nSYSTOLE_RECORDING={RECORDING} exec {OURS}\n");
    std::fs::write(recorded, script).expect("written");
    let mode = std::os::unix::fs::PermissionsExt::from_mode(0o755);
    std::fs::set_permissions(recorded, mode).expect("mode");
    let mut talk = Talk::start(recorded);
    talk.run(&format!("secret o passwd {SECRET}"));
    let heard = talk.run(
        "register o ocf:testing:script\nawait 1\n\
         exec o monitor interval=60000 passwd=lrm:// says=well\nawait 1\n\
         exec o start passwd=lrm:// sleeps=7777\nthere sleep 7777\n\
         info o\nrecurring o",
    );
    let processes = processes();
    let knows = |what: &str| {
        let found = processes.iter().filter(|(_, file)| file.ends_with(what));
        found.filter(|(text, _)| text.contains(SECRET)).map(|(_, file)| file).collect::<Vec<_>>()
    };
    // The shell and its sleep; this shows that the search finds something.
    assert!(knows("environ").len() >= 2, "the agent does not know the secret");
    let agents = ["sleep", "script"];
    for file in knows("environ") {
        let command = std::fs::read_to_string(file.replace("environ", "comm")).unwrap_or_default();
        assert!(agents.contains(&command.trim()), "{file} of {command} knows the secret");
    }
    assert_eq!(knows("cmdline"), [""; 0]);
    let more = talk.run("unregister o\nregister o ocf:testing:script");
    drop(talk);
    assert!(!heard.contains(SECRET) && !more.contains(SECRET), "{heard}{more}");
    assert!(heard.contains("lrm://") && heard.contains("well"), "{heard}");
    for place in ["/tmp/execd.log", RECORDING, "/run", "/dev/shm"] {
        let found = files_with_secret(Path::new(place));
        assert_eq!(found, [""; 0]);
    }
    assert!(Path::new(RECORDING).is_dir(), "nothing was recorded");
}

/// What the kernel shows of each process: arguments and environment.
fn processes() -> Vec<(String, String)> {
    let folder = std::fs::read_dir("/proc").expect("processes");
    let all = folder.flatten().flat_map(|entry| {
        ["cmdline", "environ"].map(|file| entry.path().join(file).display().to_string())
    });
    all.filter_map(|file| {
        let text = std::fs::read(&file).ok()?;
        Some((String::from_utf8_lossy(&text).into_owned(), file))
    })
    .collect()
}

fn files_with_secret(place: &Path) -> Vec<String> {
    if place.is_dir() {
        let entries = std::fs::read_dir(place).into_iter().flatten().flatten();
        return entries.flat_map(|entry| files_with_secret(&entry.path())).collect();
    }
    let is_plain = std::fs::symlink_metadata(place).is_ok_and(|meta| meta.is_file());
    let content = if is_plain { std::fs::read(place).unwrap_or_default() } else { Vec::new() };
    let knows = content.windows(SECRET.len()).any(|bytes| bytes == SECRET.as_bytes());
    if knows { vec![place.display().to_string()] } else { Vec::new() }
}

#[test]
fn a_secret_is_in_no_argument_log_recording_or_notification() {
    isolated(search_for_the_secret);
}
