//! Compares `crm_shadow` with Debian's, on CIB files.

use crate::beside::{Sandbox, SandboxPair, Side, words};
use crate::cibadmin::CIB;

/// The active shadow CIB and the command line. They run in order, on the files that earlier ones
/// have left.
const LINES: &[(&str, &str)] = &[
    ("", ""),
    ("", "-w"),
    ("d", "-w"),
    ("d", "--which"),
    ("d", "-d"),
    ("e", "-d"),
    ("same", "-d"),
    ("missing", "-d"),
    ("d", "-F"),
    ("missing", "-F"),
    ("d", "-p"),
    ("missing", "-p"),
    ("", "-p"),
    ("d", "-E"),
    ("", "-b -c n1"),
    ("", "-b -c n1"),
    ("", "-b -c n1 -f"),
    ("d", "-b -c n3"),
    ("", "-b -e n2"),
    ("", "-b -e n2"),
    ("", "-b -e n2 -f -v pacemaker-1.2"),
    ("", "-b -s n1"),
    ("d", "-b -s n1"),
    ("", "-b -s missing"),
    ("", "-b -r missing"),
    ("", "-b -r d"),
    ("n1", "-b -r d"),
    ("d", "-d"),
    ("", "-C n1"),
    ("", "-C missing -f"),
    ("", "-D n2"),
    ("d", "-D n2"),
    ("d", "-D n2 -f"),
    ("", "-D n2 -f"),
    ("D", "-D d -f"),
    ("", "a b"),
    ("", "-x"),
    ("", "-C"),
    ("", "--cre"),
    ("", "--help"),
    ("", "-?"),
    ("n1", "-V -w"),
];

fn both() -> SandboxPair {
    let mut both = SandboxPair::new();
    both.put("cib.xml", CIB);
    both.put(
        "shadow.d",
        &CIB.replace("uname=\"b\"", "uname=\"z\"").replace("epoch=\"7\"", "epoch=\"8\""),
    );
    let more = "<constraints><rsc_location id=\"l2\" rsc=\"p1\"><rule id=\"l2-r\" score=\"1\">\
        <expression id=\"l2-e\" attribute=\"x\" operation=\"defined\"/></rule></rsc_location>";
    let fewer = CIB.replace("<constraints>", more).replace(" interval=\"10s\"", "");
    both.put("shadow.e", &fewer.replace("<node id=\"2\" uname=\"b\"/>", ""));
    both.put("shadow.same", CIB);
    both.set("CIB_file", "cib.xml");
    both.set("CIB_shadow_dir", ".");
    both
}

#[test]
fn every_option() {
    let mut both = both();
    let mut different = Vec::new();
    for (active, line) in LINES {
        if !active.is_empty() {
            both.set("CIB_shadow", active);
        }
        different.extend(both.differ("crm_shadow", &words(line), ""));
        both.unset("CIB_shadow");
    }
    assert!(different.is_empty(), "{} differ:\n{}", different.len(), different.join("\n"));
}

#[test]
fn prompts_shells_and_editors() {
    let mut both = both();
    both.set("CIB_shadow", "d");
    for (name, value, line) in [
        ("PS1", "shadow[d] # ", "-b -D d -f"),
        ("PS1", "SHADOW[e] # ", "-s e -f"),
        ("PS1", "shadow[d] # ", "-D same -f"),
        ("EDITOR", "/bin/cat", "-E"),
        ("EDITOR", "/bin/nothing", "-E"),
    ] {
        both.put("shadow.d", CIB);
        both.put("shadow.same", CIB);
        both.set(name, value);
        let difference = both.differ("crm_shadow", &words(line), "");
        assert_eq!(difference, None, "{name}");
        both.unset(name);
    }
}

#[test]
fn a_shell_knows_the_copy_in_use() {
    let both = both();
    both.put("sh", "#!/bin/sh\necho \"in $CIB_shadow, $PS1, $*\"\n");
    for place in &both.0 {
        use std::os::unix::fs::PermissionsExt;
        let shell = place.path().join("sh");
        std::fs::set_permissions(&shell, std::fs::Permissions::from_mode(0o755)).expect("set");
    }
    let mut both = both;
    both.set("SHELL", "./sh");
    let [ours, theirs] =
        [&both.0[0], &both.0[1]].map(|place| place.run("crm_shadow", &words("-c n"), ""));
    // Debian's tool does not flush a piped stdout before it executes the shell, so only the last
    // line is compared.
    let last = |text: &str| text.lines().last().map(str::to_string);
    assert_eq!((ours.code, last(&ours.out)), (theirs.code, last(&theirs.out)));
    assert!(ours.out.starts_with("Setting up shadow instance\nPress Ctrl+D"), "{ours:?}");
    assert_eq!(ours.files, theirs.files);
}

/// Debian's tool reports success but does not write `CIB_file`.
#[test]
fn a_copy_is_committed_to_a_file() {
    let both = both();
    let ours = both.0[0].run("crm_shadow", &words("-f -C d"), "");
    assert_eq!(ours.code, Some(0));
    assert!(ours.files["cib.xml"].contains("uname=\"z\""));
}

/// As in 2.1.9. Debian's tool has no `--output-as`.
#[test]
fn programs_get_xml() {
    let mut both = both();
    both.set("CIB_shadow", "d");
    for (line, code, part) in [
        ("-w", 0, "<shadow instance=\"d\"/>"),
        ("-F", 0, "shadow.d\"/>"),
        ("-p", 0, "<content><![CDATA[<cib "),
        ("-d", 1, "<xml-patchset><![CDATA[<diff format=\"2\">"),
        ("-c new", 0, "export CIB_shadow=new</instruction>"),
        ("-c new", 73, "<error>crm_shadow: A shadow instance 'new' already exists."),
        ("-f -D d", 0, "unset CIB_shadow</instruction>"),
    ] {
        let did = both.0[0].run("crm_shadow", &words(&format!("{line} --output-as=xml")), "");
        assert_eq!((did.code, did.err.as_str()), (Some(code), ""), "{line}");
        assert!(did.out.starts_with("<pacemaker-result") && did.out.contains(part), "{}", did.out);
    }
}

/// Where Pacemaker 2.1.9 differs from Debian's 2.1.5.
#[test]
fn messages_and_statuses_of_2_1_9() {
    let mut both = both();
    both.set("CIB_shadow", "d");
    let created = "To begin using it, enter the following into your shell:\n\texport CIB_shadow=";
    for (line, code, part) in [
        ("-b -e other", 0, created),
        ("-b -r missing -f", 0, created),
        ("-b -r same", 64, "crm_shadow: The supplied shadow instance (same) is not the same as"),
        ("-C same", 64, "configuration.\nAdditionally, the supplied shadow instance (same) is"),
        ("-D d", 64, "shadow file.\nTo prevent accidental destruction of the shadow file, the"),
        ("-C nothing -f", 105, "crm_shadow: Could not access shadow instance 'nothing': No such"),
        ("-a", 64, "crm_shadow: Must specify a query or command option"),
        ("-D d -f", 0, "Remember to unset the CIB_shadow variable"),
    ] {
        let did = both.0[0].run("crm_shadow", &words(line), "");
        assert_eq!(did.code, Some(code), "{line}: {did:?}");
        assert!(format!("{}{}", did.out, did.err).contains(part), "{line}: {did:?}");
    }
    assert_eq!(both.0[0].run("crm_shadow", &words("-C same -f"), "").out, "");
}

#[test]
fn a_reset_on_a_full_disk_fails_and_keeps_the_shadow() {
    let place = Sandbox::new(Side::Ours);
    place.put("small.xml", CIB);
    let description = format!("<primitive description=\"{}\" ", "x".repeat(100_000));
    place.put("large.xml", &CIB.replacen("<primitive ", &description, 1));
    let script =
        "mkdir disk && mount -t tmpfs -o size=64k room disk && cp small.xml disk/shadow.x || exit
        (exec -a crm_shadow $0 --batch --force --reset x); echo status $?
        cmp small.xml disk/shadow.x && echo unchanged";
    let mut command = std::process::Command::new("unshare");
    command.args(["--mount", "bash", "-c", script, crate::OURS]).current_dir(place.path());
    let output =
        command.env("CIB_file", "large.xml").env("CIB_shadow_dir", "disk").output().unwrap();
    let [stdout, stderr] = [&output.stdout, &output.stderr].map(|it| String::from_utf8_lossy(it));
    assert!(stderr.contains("No space left"), "{stderr}");
    assert!(stdout.ends_with("unchanged\n") && !stdout.contains("status 0"), "{stdout}");
}

#[test]
fn a_cleanup_warns_that_it_ignores_the_shadow() {
    let mut place = Sandbox::new(Side::Ours);
    place.put("shadow.x", CIB);
    place.set("CIB_shadow_dir", ".");
    place.set("CIB_shadow", "x");
    place.unset("CIB_file");
    let did = place.run("crm_resource", &words("--cleanup"), "");
    assert!(did.err.contains("acts on the live cluster, not on the shadow"), "{did:?}");
}
