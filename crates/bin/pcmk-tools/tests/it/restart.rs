//! `crm_resource --restart` reverts its temporary changes to the configuration, and nothing else.
//!
//! With a CIB file no resource ever stops, so each restart times out. It then cleans up in the same
//! way as after a success.

use std::io::{BufRead, BufReader};
use std::os::unix::process::ExitStatusExt;
use std::process::Stdio;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::beside::{Sandbox, Side, words};

pub(crate) fn place() -> Sandbox {
    let role = |id: &str, role: &str| {
        format!(
            "<meta_attributes id='{id}-m'><nvpair id='{id}-r' name='target-role' value='{role}'/></meta_attributes>"
        )
    };
    let dummy = |id: &str, wanted: Option<&str>| {
        let inside = wanted.map(|wanted| role(id, wanted)).unwrap_or_default();
        format!(
            "<primitive id='{id}' class='ocf' provider='pacemaker' type='Dummy'>{inside}</primitive>"
        )
    };
    let pair =
        |id: &str, second| dummy(&format!("{id}1"), None) + &dummy(&format!("{id}2"), second);
    let (g, h, y) = (pair("g", Some("Stopped")), pair("h", Some("Stopped")), pair("y", None));
    let (started, k) = (role("h", "Started"), dummy("k1", Some("Started")));
    let cib = format!(
        "<cib validate-with='pacemaker-3.9' epoch='1' num_updates='0' admin_epoch='0' \
         have-quorum='1'><configuration><crm_config><cluster_property_set id='o'>\
         <nvpair id='s' name='stonith-enabled' value='false'/></cluster_property_set></crm_config>\
         <nodes><node id='1' uname='n1'/><node id='2' uname='n2'/></nodes><resources>\
         <group id='g'>{g}</group><group id='h'>{started}{h}</group><clone id='k'>{k}</clone>\
         <clone id='c'><group id='y'>{y}</group></clone></resources><constraints>\
         <rsc_location id='cli-ban-k-on-n2' rsc='k' role='Promoted' node='n2' score='-INFINITY'/>\
         <rsc_location id='cli-prefer-k' rsc='k' role='Started' node='n1' score='INFINITY'/>\
         </constraints></configuration><status/></cib>"
    );
    let mut place = Sandbox::new(Side::Ours);
    place.put("down.xml", &cib);
    let did = place.run("crm_simulate", &words("-x down.xml -u n1 -u n2 -S -O cib.xml"), "");
    assert_eq!(did.code, Some(0), "{did:?}");
    place.set("CIB_file", "cib.xml");
    place
}

#[test]
fn roles_and_constraints_are_as_before() {
    for (line, code) in [
        ("--restart -r g", 124),
        ("--restart -r h", 124),
        ("--restart -r k1", 124),
        ("--restart -r y2", 124),
        ("--restart -r k -N n1", 124),
        ("--restart -r k -N n2", 124),
        ("--move -r k -N n2 --lifetime 1h", 64),
    ] {
        let place = place();
        let configuration =
            || place.run("cibadmin", &words("-Q -A //resources//nvpair|//rsc_location"), "").out;
        let before = configuration();
        assert!(before.contains("g2-r") && before.contains("cli-prefer-k"), "{before}");
        let did = place.run("crm_resource", &words(&format!("-T 100ms {line}")), "");
        assert_eq!(
            (did.code, configuration()),
            (Some(code), before),
            "{line}: {}{}",
            did.out,
            did.err
        );
    }
}

#[test]
fn a_resource_that_would_not_stop_is_not_reported_as_restarted() {
    let place = place();
    let resource = |line: &str| place.run("crm_resource", &words(line), "");
    assert_eq!(resource("-r y2 --meta -p is-managed -v false").code, Some(0));
    let did = resource("-T 100ms --restart -r y1");
    assert!(did.code != Some(0) && did.err.contains("would not stop it"), "{did:?}");
    assert!(!place.run("cibadmin", &words("-Q -o resources"), "").out.contains("stopped"));
}

#[test]
fn a_clone_with_a_node_in_maintenance_waits_for_its_other_instances() {
    let place = place();
    assert_eq!(
        place.run("crm_attribute", &words("-N n2 -n maintenance -v true"), "").code,
        Some(0)
    );
    let restart = |line: &str| place.run("crm_resource", &words(line), "").code;
    assert_eq!(restart("-T 100ms --restart -r c"), Some(124));
    assert_eq!(restart("-T 100ms --restart -r c -N n2"), Some(113));
}

/// Restarts g1, calls `meanwhile` during the wait for its stop, and then terminates the tool. Returns
/// the `target-role` of g1 afterwards.
fn role_after_interruption(signal: Signal, meanwhile: impl Fn(&Sandbox)) -> String {
    let place = place();
    let mut command = place.command_of("crm_resource");
    command.args(words("-T 1h --restart -r g1")).stdout(Stdio::piped());
    let mut child = command.spawn().unwrap();
    let mut lines = BufReader::new(child.stdout.take().unwrap()).lines().map_while(Result::ok);
    assert!(lines.any(|line| line.starts_with("Waiting for")));
    meanwhile(&place);
    kill(Pid::from_raw(child.id().cast_signed()), signal).unwrap();
    assert_eq!(child.wait().unwrap().signal(), Some(signal as i32));
    place.run("crm_resource", &words("-r g1 --meta -g target-role"), "").out
}

#[test]
fn an_interrupted_restart_restores_the_target_role() {
    for signal in [Signal::SIGTERM, Signal::SIGQUIT] {
        assert_eq!(role_after_interruption(signal, |_| {}), "", "{signal}");
    }
}

#[test]
fn a_restart_keeps_a_target_role_that_was_set_meanwhile() {
    let disable = |place: &Sandbox| {
        let line = words("-r g1 --meta -p target-role -v Stopped");
        assert_eq!(place.run("crm_resource", &line, "").code, Some(0));
    };
    assert_eq!(role_after_interruption(Signal::SIGTERM, disable), "Stopped\n");
}

#[test]
fn a_resource_that_is_being_stopped_is_not_restarted() {
    let place = place();
    let resource = |line: &str| place.run("crm_resource", &words(line), "");
    assert_eq!(resource("-r g1 --meta -p target-role -v stopped").code, Some(0));
    let did = resource("-T 100ms --restart -r g1");
    assert!(did.code != Some(0) && did.err.contains("already being stopped"), "{did:?}");
}

#[test]
fn the_restart_of_a_cloned_group_overrides_the_roles_of_its_members() {
    for name in ["c", "y"] {
        let place = place();
        let resource = |line: &str| place.run("crm_resource", &words(line), "");
        assert_eq!(resource("-r y1 --meta -p target-role -v Started").code, Some(0));
        let restart = resource(&format!("-T 100ms --restart -r {name}"));
        assert!(
            restart
                .out
                .contains("id=y1-meta_attributes-target-role name=target-role value=stopped"),
            "{restart:?}"
        );
        assert_eq!(resource("-r y1 --meta -g target-role").out, "Started\n");
        assert!(!place.run("cibadmin", &words("-Q -o resources"), "").out.contains("stopped"));
    }
}

#[test]
fn enabling_a_cloned_group_leaves_a_disabled_member_disabled() {
    let place = place();
    let resource = |line: &str| place.run("crm_resource", &words(line), "");
    assert_eq!(resource("-r y2 --meta -p target-role -v Stopped").code, Some(0));
    assert_eq!(resource("-r c --meta -p target-role -v Started").code, Some(0));
    assert_eq!(resource("-r y2 --meta -g target-role").out, "Stopped\n");
}

#[test]
fn a_cloned_primitive_is_not_banned_from_an_arbitrary_node() {
    let did = place().run("crm_resource", &words("--ban -r k1"), "");
    assert!(did.code == Some(64) && did.err.contains("active in 2 locations"), "{did:?}");
}

#[test]
fn a_cloned_primitive_runs_on_the_node_of_each_instance() {
    let place = place();
    for node in ["n1", "n2"] {
        let did = place.run("crm_resource", &words(&format!("--why -r k1 -N {node}")), "");
        assert!(did.out.contains(&format!(" is running on host {node}")), "{did:?}");
    }
}

#[test]
fn a_second_promotion_by_hand_needs_force() {
    let place = place();
    for (tool, line) in [
        ("crm_resource", "-r k --meta -p promotable -v true"),
        ("crm_attribute", "-N n1 -n master-k1 -v 5"),
        ("crm_simulate", "-x cib.xml -S -O cib.xml"),
    ] {
        assert_eq!(place.run(tool, &words(line), "").code, Some(0), "{line}");
    }
    for name in ["k", "k1"] {
        let did = place.run("crm_resource", &words(&format!("--force-promote -r {name}")), "");
        assert_eq!(did.code, Some(107), "{did:?}");
    }
}
