//! A node that cannot honor `stonith-watchdog-timeout`.

use sansio::edge::Input;

use super::kit::{Kit, message};
use crate::nodes::LocalNode;
use crate::runtime::Exit;

fn fail_check(mut kit: Kit) -> Kit {
    let core = &mut kit.core;
    core.options.watchdog_timeout = Some("10s".into());
    core.watchdog.on_reply(&mut core.rt, &core.options, "n1", Some(""));
    core.shut_down_if_watchdog_is_unsafe();
    kit.run();
    kit
}

fn awaits_approval(kit: &Kit) -> bool {
    kit.count("peer", &["req_shutdown"]) > 0 && kit.exit.is_none() && !kit.core.fsm.is_stopping()
}

#[test]
pub(super) fn a_dc_without_sbd_stays_until_its_resources_have_stopped() {
    assert!(awaits_approval(&fail_check(Kit::idle_dc())));
}

#[test]
fn a_member_without_sbd_stays_down_after_the_approval() {
    let mut kit = fail_check(Kit::member());
    kit.advance(3600);
    kit.input(Input::Stop);
    assert!(awaits_approval(&kit), "neither time nor the first SIGTERM escalates the shutdown");
    kit.receive(2, &message("do_shutdown", "crm_sys_to=\"crmd\" crm_sys_from=\"tengine\"", ""));
    kit.advance(30);
    assert_eq!(kit.exit, Some(Exit::Fatal as u8));
}

#[test]
fn a_starting_controller_without_sbd_asks_for_approval_too() {
    let mut kit = fail_check(Kit::starting());
    kit.core.on_joined(LocalNode { id: 1, name: "n1".into() });
    kit.add_node(1);
    kit.core.on_view(true, 1);
    kit.run();
    assert!(awaits_approval(&kit));
}
