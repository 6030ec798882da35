//! Compares `crm_mon` and `crm_resource` on CIB files with Pacemaker 2.1.5, and validates their XML
//! output against the API schemas of both versions.
//!
//! `cargo xtask beside` does the comparison on the recorded scheduler inputs.

use crate::beside::{
    RunResult, Sandbox, SandboxPair, Side, assert_valid_xml, normalize_xml, words,
};

const CIB: &str = include_str!("simulate.xml");
const UPSTREAM_SCHEMA: &str = "/usr/share/pacemaker/api/api-result.rng";

/// Command lines that only read the CIB.
const QUERIES: &[&str] = &[
    "crm_mon -1",
    "crm_mon -1 -r -R -A -f -o -t -c -L",
    "crm_mon -1 -n",
    "crm_mon -1 -n -b -r",
    "crm_mon -1 --include=all --exclude=times,stack",
    "crm_mon -1 --include=none,nodes",
    "crm_mon -1 --exclude=all --include=resources",
    "crm_mon -1 --node=n1 -r",
    "crm_mon -1 --node=nobody",
    "crm_mon -1 --resource=p1",
    "crm_mon -1 --resource=nobody",
    "crm_mon -1 -D",
    "crm_mon -1 -Q",
    "crm_mon -s",
    "crm_mon --output-as=xml",
    "crm_mon --output-as=xml --include=none",
    "crm_mon --output-as=html -r -A",
    "crm_mon --output-as=html --html-title=t --html-stylesheet=s.css",
    "crm_mon --output-as=html --html-cgi",
    "crm_mon --output-as=text --output-to=file",
    "crm_mon --output-as=xml --output-to=file",
    "crm_mon -1 --nonsense",
    "crm_resource -L",
    "crm_resource -l",
    "crm_resource -O",
    "crm_resource -O -r p1 -N n1",
    "crm_resource -o --timeout 5",
    "crm_resource -W -r p1",
    "crm_resource -W -r nobody",
    "crm_resource -W",
    "crm_resource -q -r p1",
    "crm_resource -q -r c",
    "crm_mon -s --node=n1",
    "crm_mon --output-as=html -o -t",
    "crm_mon --output-as=html -f",
    "crm_resource -a -r p1",
    "crm_resource -A -r p2 --force",
    "crm_resource -Y",
    "crm_resource -Y -r p2 -N n1",
    "crm_resource -Y -N nobody",
    "crm_resource -g nothing -r p1",
    "crm_resource -m -g target-role -r p2",
    "crm_resource -z -g memory -r p2",
    "crm_resource -G type -r p2",
    "crm_resource --digests -r p1 -N n1",
    "crm_resource --digests -r p1",
    "crm_resource --digests -r p1 -N n1 a=b",
];

/// Command lines that change the file, to be run in this order. Pacemaker 2.1.5 crashes on
/// `--cleanup` with a file.
const CHANGES: &[&str] = &[
    "crm_resource -r p1 -p some -v value",
    "crm_resource -r p1 -g some",
    "crm_resource -r p1 -p some -v other",
    "crm_resource -r p1 -d some",
    "crm_resource -r p1 -d some",
    "crm_resource -r p1 -m -p target-role -v Stopped",
    "crm_resource -r p2 -m -p is-managed",
    "crm_resource -r p1 -z -p memory -v 1",
    "crm_resource -r p1 -S -t primitive -v mine -p description",
    "crm_resource -r p1 -M -N n2",
    "crm_resource -r p1 -M -N n2",
    "crm_resource -r p1 -M -N nobody",
    "crm_resource -r p1 -M",
    "crm_resource -r p1 -B -N n3",
    "crm_resource -r p1 -B -N n1 -Q",
    "crm_resource -r p1 -U -N n1",
    "crm_resource -r p1 -U",
    "crm_resource -r p1 -U --expired",
    "crm_resource -r nobody -B -N n1",
    "crm_resource -r p2 -D -t primitive",
    "crm_resource -r p2 -D",
    "crm_resource -C -r nobody",
];

fn both() -> SandboxPair {
    let mut both = SandboxPair::new();
    both.put("cib.xml", CIB);
    both.set("CIB_file", "cib.xml");
    both.set("LC_ALL", "C");
    both
}

/// Removes the current time and the details of validation errors from an output.
fn normalize(text: &str) -> String {
    let is_compared = |line: &str| {
        let marks = ["Last updated:", "<last_update ", "validity error"];
        let is_listing = line.trim_start().starts_with(|c: char| c.is_ascii_digit());
        !is_listing && !marks.iter().any(|mark| line.contains(mark))
    };
    let lines = text.lines().filter(|line| is_compared(line));
    // Systole formats tickets as 2.1.9 does.
    let lines = lines.map(|line| normalize_xml(line).replace("t\trevoked", "t: revoked"));
    // 2.1.9 ends this sentence of the warning about a ban with a period.
    lines.map(|line| line.replace("appropriate tool.", "appropriate tool") + "\n").collect()
}

fn comparable(did: RunResult) -> RunResult {
    let files = did.files.into_iter().map(|(name, text)| (name, normalize(&text))).collect();
    RunResult { out: normalize(&did.out), err: normalize(&did.err), files, ..did }
}

fn compare(both: &SandboxPair, lines: &[&str], suffix: &str) {
    let mut different = String::new();
    for line in lines {
        let all = words(&format!("{line}{suffix}"));
        let (tool, args) = all.split_first().expect("a tool");
        let [ours, theirs] = both.each(|place| comparable(place.run(tool, args, "")));
        if ours != theirs {
            different
                .push_str(&format!("{line}{suffix}\n  ours   {ours:?}\n  theirs {theirs:?}\n"));
        }
    }
    assert!(different.is_empty(), "{different}");
}

#[test]
fn text_output_matches_upstream() {
    compare(&both(), QUERIES, "");
}

#[test]
fn xml_output_matches_upstream() {
    let lines: Vec<&str> =
        QUERIES.iter().copied().filter(|line| line.starts_with("crm_resource")).collect();
    compare(&both(), &lines, " --output-as=xml");
}

#[test]
fn changes_are_the_same() {
    compare(&both(), CHANGES, "");
}

#[test]
fn changes_are_the_same_as_xml() {
    compare(&both(), CHANGES, " --output-as=xml");
}

/// Command lines that Pacemaker 2.1.5 does not support, or not with XML output.
const NEWER: &[&str] = &[
    "crm_attribute --list-options=cluster",
    "crm_attribute --list-options=nothing",
    "crm_attribute -G -n stonith-enabled",
    "crm_attribute -t crm_config -i nothing",
    "crm_resource --list-options=primitive",
    "crm_resource --list-options=fencing --all",
    "crm_resource --version",
    "crm_ticket -l",
    "crm_ticket -L -t t",
    "crm_ticket -q",
    "crm_ticket -q -t nothing",
    "crm_ticket -c",
    "crm_ticket -t t -G granted",
    "crm_ticket -t t -G nothing -d x",
    "crm_ticket -t t -g",
    "crm_ticket -t t -g -f",
    "crm_ticket -t t -r",
    "crm_ticket -q -t t",
    "crm_ticket -t t -C -f",
    "crm_node -l",
    "crm_node -R n1",
    "crmadmin -N",
    "crmadmin -N guest",
    "crmadmin -D -t 1",
    "attrd_updater -n a -Q",
    "stonith_admin -V -R nothing",
    "stonith_admin -h n1",
    "stonith_admin -I",
    "stonith_admin --validate --agent=fence_nothing",
    "stonith_admin --validate --agent=fence_dummy --option mode=fail",
];

/// The test helper that runs a tool has already validated each output against Systole's schema.
#[test]
fn xml_output_validates_against_the_schemas() {
    let both = both();
    let lines = QUERIES.iter().chain(CHANGES).filter(|line| !line.contains("output"));
    for line in lines.chain(NEWER) {
        let all = words(&format!("{line} --output-as=xml"));
        let xml = both.0[0].run(&all[0], &all[1..], "").out;
        let is_new = NEWER.contains(line);
        assert!(!is_new || xml.starts_with("<pacemaker-result"), "{line}: {xml}");
        if !is_new && xml.starts_with("<pacemaker-result") {
            assert_valid_xml(line, UPSTREAM_SCHEMA, &xml);
        }
    }
}

#[test]
fn saved_cibs_are_private_and_pages_are_not() {
    use std::os::unix::fs::MetadataExt;

    for side in crate::beside::SIDES {
        let mut place = Sandbox::new(side);
        place.put("cib.xml", crate::cibadmin::CIB);
        place.set("CIB_file", "cib.xml");
        place.run("crm_verify", &words("-L -S saved"), "");
        place.run("crm_mon", &words("-1 --output-as=html --output-to=page"), "");
        let of_others = |file| place.path().join(file).metadata().expect("written").mode() & 0o7;
        assert_eq!((of_others("saved"), of_others("page")), (0, 4), "{side:?}");
    }
}

#[test]
fn this_cluster_is_not_shown_for_another_machines() {
    let mut place = Sandbox::new(Side::Ours);
    place.set("CIB_port", "1234");
    let did = place.run("crm_mon", &words("-1"), "");
    assert!(
        did.code == Some(76) && did.err.contains("CIB_port is set, but there is no password"),
        "{did:?}"
    );
}
