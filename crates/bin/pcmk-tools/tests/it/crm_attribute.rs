//! Compares `crm_attribute` with Debian's, on CIB files.

use compare::xml::random::Rng;

use crate::beside::{Sandbox, SandboxPair, Side, words};

pub(crate) const CIB: &str = include_str!("values.xml");

const LINES: &[&str] = &[
    "",
    "-n stonith-enabled",
    "-n stonith-enabled -G -q",
    "-Gq -n dup",
    "-n dup --output-as=xml",
    "-n dup -v 5",
    "-n dup -v 5 --output-as=xml",
    "-n dup -i o-3 -v 5",
    "-i o-3 -v 5 -n other",
    "-i o-3",
    "-i o-3 -n dup -D",
    "-i o-3 -n x -D",
    "-n dup -s other",
    "-n dup -s other -D",
    "-n new -s other -v 1",
    "-n new -s third -i my-id -v 1",
    "-n stonith-enabled -v true",
    "-n new -v 'a b <c>'",
    "-n a&b",
    "-n it's",
    "-n it's -v 1",
    "-n new:1#2 -v ''",
    "-n new -D",
    "-n new -d 5",
    "-n new -d 5 --output-as=xml",
    "-n new -d 5 -q",
    "-n new --output-as=xml",
    "-t crm_config -n new -v 1",
    "-t CRM_CONFIG -n new -v 1",
    "-t rsc_defaults -N n1",
    "-t rsc_defaults -N n1 -n resource-stickiness -v 5",
    "-t rsc_defaults -N n1 -n new -v 5",
    "-t rsc_defaults -N n1 -n new",
    "-t op_defaults -N n1 -n timeout -v 5s",
    "-t op_defaults -N n1 -n timeout -v 5s -s set",
    "-t tickets",
    "-t tickets -n site -v b",
    "-t tickets -n new -v b",
    "-t tickets -n new -v b -s old-tickets",
    "-t tickets -n site -D",
    "-t resources -N n1 -n x",
    "-t resources -N n1 -n x -v 1",
    "-t cib -N n1 -n x",
    "-t all -N n1 -n x",
    "-t nonsense -N n1 -n x",
    "-t nonsense -N n1 -n x -v 1",
    "-t nonsense -N n1 -n x -D",
    "-N n1",
    "-N N1 -n a",
    "-N n1 -n b",
    "-N n1 -n b -q",
    "-N n1 -n none",
    "-N n1 -n none -q",
    "-N n1 -n none --output-as=xml",
    "-N n1 -n a -v z",
    "-N n1 -n new -v z",
    "-N n1 -n new -v z -s set",
    "-N n1 -n a -D",
    "-N n1 -n a -D --output-as=xml",
    "-N n1 -n a -D -q",
    "-N n1 -l forever -n a",
    "-N n1 -l reboot",
    "-N n1 -l reboot -n probe_complete",
    "-N n1 -l reboot -n probe_complete -v false",
    "-N n1 -l reboot -n new -v 1",
    "-N n1 -l REBOOT -n new -v 1",
    "-N n1 -t status -n new -v 1 -s named",
    "-N n1 -t status -n probe_complete -D",
    "-N n2",
    "-N n2 -n new:x -v 1",
    "-N n2 -l reboot -n new -v 1",
    "-U n2 -n new -v 1",
    "-N far -n new -v 1",
    "-N guest -n new -v 1",
    "-N guest -l reboot -n new -v 1",
    "-N remote1 -n new -v 1",
    "-N inside -n new -v 1",
    "-N orphan -n new -v 1",
    "-N orphan-name -n new -v 1",
    "-N 1 -n a",
    "-N nobody -n a",
    "-N nobody -n a --output-as=xml",
    "-N it's -n a",
    "-N n1 -z",
    "-N n1 -z -n cpu",
    "-N n1 -z -n cpu -v 8",
    "-N n1 -z -n mem -v 8",
    "-N n2 -z -n mem -v 8",
    "-N n1 -z -n cpu -D",
    "-N n1 -n cpu -z -l reboot -v 1",
    "-N n1 -P ^[ab]$",
    "-N n1 -P ^[ab]$ -q",
    "-N n1 -P ^[ab]$ --output-as=xml",
    "-N n1 -P nothing",
    "-N n1 -P nothing -d 1",
    "-N n1 -P (",
    "-N n2 -P a -d 1",
    "-N n1 -t status -P ^fail-count-",
    "-N n1 -t status -P ^fail-count- -v 0",
    "-N n1 -t status -P ^fail-count- -D",
    "-N n1 -t status -P nothing -D",
    "-N n2 -t status -P . -D",
    "-P . -n x",
    "-N n1 -p db",
    "-N n1 -p db -v 5",
    "-N n1 -p new -v 5",
    "-N n1 -p db -D",
    "-N n1 -pdb -l forever -v 1",
    "-N n1 --promotion=db -G",
    "-N n1 -p",
    "-N n1 -n x -p -v 5",
    "-D",
    "-D -N n1",
    "-v 1 -G -n stonith-enabled",
    "-D -v 1 -n stonith-enabled",
    "--attr-name stonith-enabled --get-value",
    "--attr-name new --attr-value 1",
    "--attr-name stonith-enabled --delete-attr",
    "--attr-name stonith-enabled --delete-attr x",
    "--attr-id o-3 --attr-name dup",
    "-n stonith-enabled -Q",
    "-n new -v 1 -!",
    "-n new -v -5",
    "-n new --update=-5 --output-as=xml",
    "-n x more",
    "--nonsense",
    "-n",
    "-k",
    "--output-as=html",
    "-n stonith-enabled --output-as=none",
    "-n new --output-as=none",
];

fn both(text: &str) -> SandboxPair {
    let mut both = SandboxPair::new();
    both.put("cib.xml", text);
    both.set("CIB_file", "cib.xml");
    both
}

/// Runs each command line on a fresh copy of the CIB, and describes the differences.
pub(crate) fn on_fresh_files(
    both: &SandboxPair,
    tool: &str,
    text: &str,
    lines: &[String],
) -> String {
    let mut different = String::new();
    for line in lines {
        both.put("cib.xml", text);
        if let Some(difference) = both.differ_exactly(tool, &words(line)) {
            different.push_str(&difference);
        }
    }
    different
}

#[test]
fn every_option() {
    let both = both(CIB);
    let lines: Vec<String> = LINES.iter().map(|line| (*line).to_owned()).collect();
    let different = on_fresh_files(&both, "crm_attribute", CIB, &lines);
    assert!(different.is_empty(), "{different}");
}

#[test]
fn agent_environment_variables_are_used_like_upstream() {
    let mut both = both(CIB);
    let env = [
        ("OCF_RESOURCE_INSTANCE", "db"),
        ("OCF_RESKEY_CRM_meta_on_node", "n1"),
        ("CRM_meta_physical_host", "n2"),
        ("CRM_meta_container_attribute_target", "host"),
    ];
    let lines = ["-p", "-p -v 7", "-p -D", "-l reboot -n x -v 1"];
    let lines: Vec<String> = lines.iter().map(|line| (*line).to_owned()).collect();
    for (name, value) in env {
        both.set(name, value);
        let different = on_fresh_files(&both, "crm_attribute", CIB, &lines);
        assert!(different.is_empty(), "with {name}: {different}");
    }
}

/// As in 2.1.9, which reads the variables under the names that agents receive.
#[test]
fn the_container_attribute_target_selects_the_node() {
    for (target, node) in [("host", "n2"), ("container", "n1")] {
        let mut both = both(CIB);
        both.set("OCF_RESKEY_CRM_meta_on_node", "n1");
        both.set("OCF_RESKEY_CRM_meta_physical_host", "n2");
        both.set("OCF_RESKEY_CRM_meta_container_attribute_target", target);
        let run = |line: &str| both.0[0].run("crm_attribute", &words(line), "");
        assert_eq!(run("-l forever -n inside -v 7").code, Some(0));
        assert_eq!(run(&format!("-l forever -n inside -Gq -N {node}")).out, "7\n");
    }
}

/// As in 2.1.9, where a pattern also applies to permanent attributes.
#[test]
fn deleting_by_both_name_and_pattern_is_a_usage_error() {
    let did = both(CIB).0[0].run("crm_attribute", &words("-n foo -P .* -D"), "");
    assert_eq!(did.code, Some(64), "{did:?}");
    assert!(did.files.values().any(|file| file == CIB));
}

fn line(rng: &mut Rng) -> String {
    let mut parts: Vec<&str> = Vec::new();
    let mut add = |rng: &mut Rng, often: usize, of: &[&'static str]| {
        if !rng.once_in(often) {
            parts.push(rng.one(of));
        }
    };
    add(rng, 3, &["-N n1", "-N n1", "-N N2", "-N guest", "-N nobody", "-N far"]);
    add(
        rng,
        3,
        &[
            "-n a",
            "-n dup",
            "-n new",
            "-n probe_complete",
            "-n stonith-enabled",
            "-n cpu",
            "-P ^f",
            "-P a",
        ],
    );
    add(
        rng,
        2,
        &[
            "-l reboot",
            "-l forever",
            "-t crm_config",
            "-t tickets",
            "-t status",
            "-z",
            "-t op_defaults",
        ],
    );
    add(rng, 4, &["-G", "-v 7", "-v 7", "-D", "-D", "--query"]);
    if rng.once_in(4) {
        parts.push(rng.one(&["-s other", "-s status-1", "-i o-3", "-i s-1", "-d 9", "-p db"]));
    }
    if rng.once_in(3) {
        parts.push(rng.one(&["-q", "--output-as=xml", "--output-as xml"]));
    }
    parts.join(" ")
}

#[test]
fn lines_from_seeds() {
    let both = both(CIB);
    let lines: Vec<String> =
        crate::cibadmin::seeds(24).map(|seed| line(&mut Rng::new(seed))).collect();
    let different = on_fresh_files(&both, "crm_attribute", CIB, &lines);
    assert!(different.is_empty(), "{different}");
}

#[test]
fn a_value_in_a_set_that_does_not_apply_gets_a_warning() {
    for (year, is_warned) in [(2001, true), (2999, false)] {
        let set = format!(
            "<crm_config><cluster_property_set id='window'><rule id='window-rule' score='0'>\
             <date_expression id='window-date' operation='lt' end='{year}-01-01'/></rule>\
             <nvpair id='window-on' name='maintenance-mode' value='false'/></cluster_property_set>"
        );
        let mut place = Sandbox::new(Side::Ours);
        place.put("cib.xml", &CIB.replacen("<crm_config>", &set, 1));
        place.set("CIB_file", "cib.xml");
        for line in ["-n maintenance-mode -v true", "-n maintenance-mode -G"] {
            let result = place.run("crm_attribute", &words(line), "");
            assert_eq!(result.code, Some(0), "{line}");
            assert_eq!(result.err.contains("its set window"), is_warned, "{line} {year}");
        }
    }
}
