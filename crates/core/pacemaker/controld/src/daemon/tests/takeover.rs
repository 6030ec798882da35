//! The first join round of a new DC.

use ha_xml::Document;

use super::kit::{Kit, join_request};

/// [CTRL-78] n2 has the better CIB, but reports its version before it applies the DC's options.
#[test]
fn versions_are_compared_again_after_the_dc_has_changed_its_options() {
    let mut kit = Kit::new();
    kit.load_options(&Document::parse(b"<crm_config/>").expect("XML"));
    kit.silent.extend([2, 3]);
    kit.cib_hangs = true;
    kit.win_election();
    let report = |kit: &mut Kit, epoch_of_n2: u32| {
        let round = kit.core.round.id().to_string();
        for (node, epoch) in [(2, epoch_of_n2), (3, 0)] {
            let version = format!("0\" epoch=\"{epoch}\" num_updates=\"0");
            kit.receive(node, &join_request(&round, &version));
        }
    };
    report(&mut kit, 0);
    assert_eq!(kit.count("cib_shm", &["cib_sync"]), 0);
    let first_round = kit.core.round.id();
    kit.release_cib_replies();
    assert_ne!(kit.core.round.id(), first_round);
    report(&mut kit, 90);
    assert_eq!(kit.count("cib_shm", &["cib_sync", "cib_host=\"n2\""]), 1);
}

#[test]
fn unchanged_options_need_no_second_round() {
    assert_eq!(Kit::idle_dc().core.round.id(), 1);
}
