//! Commands that are given the ID of a group or clone, and act on the resources in it.

use std::os::unix::process::CommandExt;
use std::process::Command;

use compare::based::ScratchDir;

/// The clone `c` of the group `g` has the members `a` and `b`. `a` has its own target role, and the
/// stop of `b` has failed.
const CIB: &str = "<cib validate-with='pacemaker-3.7' crm_feature_set='3.16.1' have-quorum='1' \
    admin_epoch='0' epoch='1' num_updates='0' dc-uuid='1'><configuration><crm_config>\
    <cluster_property_set id='o'><nvpair id='f' name='stonith-enabled' value='false'/>\
    </cluster_property_set></crm_config><nodes><node id='1' uname='n1'/></nodes><resources>\
    <clone id='c'><group id='g'><primitive id='a' class='lsb' type='a'><meta_attributes id='m'>\
    <nvpair id='r' name='target-role' value='Started'/></meta_attributes></primitive>\
    <primitive id='b' class='lsb' type='b'/></group></clone><primitive id='d' class='lsb' type='d'/>\
    </resources><constraints/></configuration><status><node_state id='1' uname='n1' in_ccm='true' \
    crmd='online' join='member' expected='member'><transient_attributes id='1'>\
    <instance_attributes id='s'><nvpair id='fa' name='fail-count-a#monitor_1000' value='2'/>\
    <nvpair id='fb' name='fail-count-b#stop_0' value='3'/><nvpair id='fd' \
    name='fail-count-d#stop_0' value='7'/></instance_attributes></transient_attributes><lrm id='1'>\
    <lrm_resources><lrm_resource id='b' class='lsb' type='b'><lrm_rsc_op id='b_last_failure_0' \
    operation_key='b_stop_0' operation='stop' interval='0' call-id='2' rc-code='1' op-status='0' \
    transition-key='1:1:0:x'/></lrm_resource></lrm_resources></lrm></node_state></status></cib>";

/// Runs the command lines on one copy of the CIB. Returns the stdout and stderr of the last.
fn run(lines: &[&str]) -> (String, String) {
    run_on(CIB, lines, true)
}

fn run_on(cib: &str, lines: &[&str], succeeds: bool) -> (String, String) {
    let directory = ScratchDir::new().expect("a directory");
    let file = directory.path().join("cib.xml");
    std::fs::write(&file, cib).expect("a file");
    let outputs = lines.iter().map(|line| {
        let (tool, args) = line.split_once(' ').expect("arguments");
        let mut command = Command::new(crate::OURS);
        let output = command.arg0(tool).args(args.split(' ')).env("CIB_file", &file).output();
        let output = output.expect("it runs");
        assert_eq!(output.status.success(), succeeds, "{line}: {output:?}");
        [output.stdout, output.stderr].map(|it| String::from_utf8(it).expect("text")).into()
    });
    Vec::from_iter(outputs).pop().expect("a command")
}

#[test]
fn the_fail_count_of_a_group_or_clone_is_that_of_its_members() {
    for (selection, count) in [("c", "5"), ("g", "5"), ("g -n stop", "3"), ("a", "2"), ("d", "7")] {
        let (stdout, _) = run(&[&format!("crm_failcount -G -q -N n1 -r {selection}")]);
        assert_eq!(stdout.trim(), count, "{selection}");
    }
}

#[test]
fn the_operations_of_a_group_or_clone_are_those_of_its_members() {
    for (id, is_listed) in [("c", true), ("g", true), ("b", true), ("a", false), ("d", false)] {
        let (stdout, _) = run(&[&format!("crm_resource --list-all-operations -r {id}")]);
        assert_eq!(stdout.contains("b_stop_0"), is_listed, "{id}: {stdout}");
    }
}

#[test]
fn a_ban_is_cleared_under_the_id_of_the_clone_or_of_its_child() {
    for (banned, cleared, is_removed) in [("g", "c", true), ("c", "g", true), ("b", "c", false)] {
        let ban = format!("crm_resource --ban -N n1 -r {banned}");
        let (stdout, _) = run(&[&ban, &format!("crm_resource --clear -r {cleared}")]);
        assert_eq!(stdout.contains("Removing constraint"), is_removed, "{banned} {cleared}");
    }
}

#[test]
fn a_role_that_a_member_overrides_draws_a_warning() {
    let disable = |id| run(&[&format!("crm_resource -r {id} --meta -p target-role -v Stopped")]).1;
    let warnings = disable("c");
    assert!(warnings.contains("not apply to a ") && !warnings.contains("to b "), "{warnings}");
    assert_eq!(disable("d"), "");
}

#[test]
fn a_refresh_keeps_the_record_of_a_member_that_was_left_running() {
    let state = "in_ccm='true' crmd='online' join='member' expected='member'";
    let cib = CIB.replace(state, "in_ccm='false' crmd='offline' join='down' expected='down'");
    let maintenance = "<instance_attributes id='n'><nvpair id='v' name='maintenance' value='true'/>\
                       </instance_attributes></node></nodes>";
    let cib = cib.replace("uname='n1'/></nodes>", &format!("uname='n1'>{maintenance}"));
    let (_, stderr) = run_on(&cib, &["crm_resource --refresh -N n1 -r c"], false);
    assert!(stderr.contains("b because it may be running on n1"), "{stderr}");
    let others = ["crm_resource --refresh -N n1 -r c --force", "crm_resource --refresh -N n1 -r d"];
    run_on(&cib, &others, true);
}
