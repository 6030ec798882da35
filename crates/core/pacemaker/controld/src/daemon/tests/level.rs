//! The cluster's feature set.

use super::kit::{Kit, message};
use crate::nodes::JoinPhase;

#[test]
fn the_feature_set_is_raised_when_all_nodes_can_follow() {
    let wish = message("raise_feature_set", "crm_sys_to=\"dc\" crm_sys_from=\"client\"", "");
    let written = ["cib_modify", "crm_feature_set=\"3.19.6\""];
    let refused = |kit: &Kit, why: &str| kit.count("peer", &["raise_feature_set", "refused=", why]);

    let mut kit = Kit::idle_dc();
    kit.core.fsm.set_feature_set(pcmk_types::FeatureSet::PACEMAKER_2_1_5);
    let writes = kit.count("cib_shm", &written);
    kit.lose_node(3);
    kit.receive(2, &wish);
    assert_eq!(refused(&kit, "n3 has not joined the cluster"), 1, "{:?}", kit.sent.last());

    kit.add_node(3);
    kit.receive(3, &message("join_announce", "crm_sys_to=\"dc\" crm_sys_from=\"crmd\"", ""));
    assert_eq!(kit.join_of(3), JoinPhase::Confirmed);
    kit.core
        .nodes
        .roster_mut()
        .set_max_feature_set(3, Some(pcmk_types::FeatureSet::PACEMAKER_2_1_5));
    kit.receive(2, &wish);
    assert_eq!(refused(&kit, "n3 supports only feature set 3.16.1"), 1);
    assert_eq!(kit.count("cib_shm", &written), writes);

    kit.core.nodes.roster_mut().set_max_feature_set(3, Some(pcmk_types::FeatureSet::HIGHEST));
    kit.receive(2, &wish);
    assert_eq!(kit.count("cib_shm", &written), writes + 1);
    assert_eq!(kit.count("peer", &["raise_feature_set", "level=\"3.19.6\""]), 1);
}

#[test]
fn the_log_names_a_node_that_is_too_old_to_join() {
    let mut kit = Kit::idle_dc();
    let announce = message("join_announce", "crm_sys_to=\"dc\" crm_sys_from=\"crmd\"", "");
    kit.receive(3, &announce);
    assert_eq!(kit.count("log", &["cannot join"]), 0);
    kit.receive(3, &announce.replace("version=\"3.19.6\"", "version=\"3.16.1\""));
    assert_eq!(kit.count("log", &["n3 cannot join", "3.16.1", "Upgrade the node"]), 1);
}

#[test]
fn all_follow_the_cib_to_a_higher_feature_set() {
    let diff = "<notify t=\"cib_notify\" subt=\"cib_diff_notify\" cib_op=\"cib_modify\" cib_rc=\"0\">\
         <cib_update_result><diff format=\"2\"><change operation=\"modify\" path=\"/cib\">\
         <change-list><change-attr name=\"crm_feature_set\" operation=\"set\" value=\"3.19.6\"/>\
         </change-list><change-result><cib crm_feature_set=\"3.19.6\"/></change-result></change>\
         </diff></cib_update_result></notify>";
    for mut kit in [Kit::idle_dc(), Kit::member()] {
        let offers = kit.count("peer", &["join_offer"]);
        kit.event("cib_shm", diff);
        assert_eq!(kit.count("peer", &["join_offer"]), offers, "nothing is new");
        kit.core.fsm.set_feature_set(pcmk_types::FeatureSet::PACEMAKER_2_1_5);
        kit.event("cib_shm", diff);
        assert_eq!(kit.core.fsm.feature_set(), pcmk_types::FeatureSet::DEFAULT);
        let asked = if kit.core.fsm.is_dc() { 3 } else { 0 };
        assert_eq!(kit.count("peer", &["join_offer"]), offers + asked);
    }
    // [FL-5] The empty CIB of a new node has had that feature set all along.
    let mut kit = Kit::member();
    kit.core.fsm.set_feature_set(pcmk_types::FeatureSet::PACEMAKER_2_1_5);
    kit.event("cib_shm", &diff.replace("name=\"crm_feature_set", "name=\"num_updates"));
    assert_eq!(kit.core.fsm.feature_set(), pcmk_types::FeatureSet::PACEMAKER_2_1_5);
    // An administrator has raised it manually, which would lock out one node.
    let mut kit = Kit::idle_dc();
    kit.core.fsm.set_feature_set(pcmk_types::FeatureSet::PACEMAKER_2_1_5);
    kit.core
        .nodes
        .roster_mut()
        .set_max_feature_set(3, Some(pcmk_types::FeatureSet::PACEMAKER_2_1_5));
    kit.event("cib_shm", diff);
    assert_eq!(kit.core.fsm.feature_set(), pcmk_types::FeatureSet::PACEMAKER_2_1_5);
    assert_eq!(kit.count("cib_shm", &["cib_modify", "crm_feature_set=\"3.16.1\""]), 1);
}

#[test]
fn a_named_feature_set_must_be_supported_by_every_node() {
    let raise = |kit: &mut Kit, level: &str| {
        let attributes = format!("crm_sys_to=\"dc\" crm_sys_from=\"client\" level=\"{level}\"");
        kit.receive(2, &message("raise_feature_set_to", &attributes, ""));
    };
    let mut kit = Kit::idle_dc();
    for (level, reason) in [
        ("3.16.1", "cannot be lowered"),
        ("3.21.0", "not a supported feature set"),
        ("3.20.0", "n3 supports only feature set 3.19.6"),
    ] {
        raise(&mut kit, level);
        assert_eq!(kit.count("peer", &["refused=", reason]), 1, "{level}");
    }
    for node in 1..=3 {
        let roster = kit.core.nodes.roster_mut();
        roster.set_max_feature_set(node, Some(pcmk_types::FeatureSet::HIGHEST));
    }
    raise(&mut kit, "3.20.0");
    assert_eq!(kit.count("cib_shm", &["cib_modify", "crm_feature_set=\"3.20.0\""]), 1);
}

/// [FL-8]
#[test]
fn a_dc_is_joined_from_pacemaker_2_0_5_on() {
    let offer = |feature_set: &str| {
        let head =
            "crm_sys_to=\"crmd\" crm_sys_from=\"dc\" join_id=\"7\" crm_feature_set=\"3.19.6\"";
        message("join_offer", head, "").replace("3.19.6", feature_set)
    };
    let mut kit = Kit::new();
    kit.receive(2, &offer("3.6.1"));
    assert_eq!(kit.count("peer", &["join_request", "crm_feature_set=\"3.6.1\""]), 1);
    assert_eq!((kit.core.fsm.feature_set(), kit.exit), (pcmk_types::FeatureSet::LOWEST, None));

    for offer in [offer("3.2.0"), offer("3.0.14").replace("crm_feature_set", "unknown")] {
        let mut kit = Kit::new();
        kit.receive(2, &offer);
        assert_eq!(kit.count("log", &["Upgrade Pacemaker on the other nodes"]), 1, "{offer}");
        assert_eq!((kit.count("peer", &["join_request"]), kit.exit), (0, Some(100)));
    }
}
