//! [CTRL-82] Which CIB a join selects after both partitions have changed the configuration.

use super::kit::{Kit, join_request, message};

/// A node's `epoch`, `num_updates` and `update-origin`, and whether it has kept quorum.
type Report = (u32, u32, &'static str, bool);

/// Answers one round with each pair of reports, of n2 and n3. Returns the epochs that the DC sets, its syncs, and
/// whose configuration it says that it keeps.
fn requests(rounds: &[[Report; 2]]) -> Vec<String> {
    requests_with("", rounds)
}

/// `inquorate` has further XML attributes for the request of a node that has not kept quorum.
fn requests_with(inquorate: &str, rounds: &[[Report; 2]]) -> Vec<String> {
    let mut kit = Kit::new();
    kit.silent.extend([2, 3]);
    kit.win_election();
    for reports in rounds {
        let round = kit.core.round.id().to_string();
        for (node, (epoch, updates, origin, has_kept_quorum)) in (2..).zip(reports) {
            let version =
                format!("0\" epoch=\"{epoch}\" num_updates=\"{updates}\" update-origin=\"{origin}");
            let more = if *has_kept_quorum { "quorate_edit_epoch='75'" } else { inquorate };
            let flag = format!(" kept_quorum='{has_kept_quorum}' {more}><crm_xml>");
            kit.receive(node, &join_request(&round, &version).replace("><crm_xml>", &flag));
        }
    }
    let describe = |text: &str| {
        if let Some((_, rest)) = text.split_once("Keeping that of ") {
            return rest.split('.').next().map(str::to_owned);
        }
        if text.contains("Taking the configuration of n3, which had no quorum") {
            return Some("warning".to_owned());
        }
        let operation = match text.split_once("<cib epoch=\"") {
            Some((_, rest)) => rest.split('"').next()?,
            None => text.contains("cib_op=\"cib_sync\"").then_some("cib_sync")?,
        };
        let host = ["n2", "n3"].into_iter().find(|it| text.contains(&format!("cib_host=\"{it}\"")));
        Some(format!("{operation} {}", host.unwrap_or("all")))
    };
    kit.sent.iter().filter_map(|(_, text)| describe(text)).collect()
}

const MINORITY: Report = (80, 9, "n3", false);

#[test]
fn the_quorate_partition_wins_with_the_same_epoch() {
    let rounds = [[(80, 1, "n2", true), MINORITY], [(81, 0, "n2", true), MINORITY]];
    assert_eq!(requests(&rounds), ["81 n2", "n2, which had quorum", "cib_sync n2"]);
}

#[test]
fn a_raise_without_effect_is_not_repeated() {
    assert_eq!(
        requests(&[[(80, 1, "n2", true), MINORITY]; 2]),
        ["81 n2", "n3, which had no quorum", "cib_sync n3"]
    );
}

#[test]
fn otherwise_the_highest_version_wins() {
    for majority in [(80, 1, "n3", true), (80, 1, "n2", false)] {
        assert_eq!(requests(&[[majority, MINORITY]]), ["cib_sync n3"], "{majority:?}");
    }
    assert_eq!(requests(&[[(80, 1, "n2", true), (80, 9, "n3", true)]]), ["cib_sync n3"]);
}

#[test]
fn a_higher_epoch_without_quorum_wins_with_a_warning() {
    assert_eq!(requests(&[[(79, 1, "n2", true), MINORITY]]), ["warning", "cib_sync n3"]);
}

#[test]
fn more_changes_without_quorum_win_only_if_the_quorate_partition_has_made_none() {
    let rounds = [[(75, 1, "n2", true), MINORITY], [(81, 0, "n2", true), MINORITY]];
    assert_eq!(
        requests_with("inquorate_since_epoch='74'", &rounds),
        ["81 n2", "n2, which had quorum", "cib_sync n2"]
    );
    assert_eq!(
        requests_with("inquorate_since_epoch='75'", &rounds[..1]),
        ["warning", "cib_sync n3"]
    );
}

#[test]
fn a_node_reports_which_changes_had_quorum() {
    const EDIT: &str = "cib_op='cib_replace' cib_clientname='cibadmin'";
    const SYNC: &str = "cib_op='cib_replace' cib_clientname='crmd'";
    const NEW_DC: &str = "cib_op='cib_modify' cib_clientname='crmd'";
    for (changes, expected) in [
        (&[(false, EDIT, 7, 8), (false, EDIT, 8, 9)][..], [Some(7), None]),
        (&[(false, NEW_DC, 7, 8), (true, EDIT, 8, 9)], [Some(7), Some(9)]),
        (&[(false, EDIT, 7, 7), (true, NEW_DC, 7, 8), (true, SYNC, 8, 9)], [None, None]),
        (&[(false, SYNC, 7, 20), (false, EDIT, 20, 21)], [Some(20), None]),
        (&[(true, EDIT, 7, 8), (true, EDIT, 8, 1)], [None, None]),
    ] {
        let mut kit = Kit::member();
        for (is_quorate, head, from, to) in changes {
            kit.core.nodes.set_quorate(*is_quorate);
            let diff = format!(
                "<notify t='cib_notify' subt='cib_diff_notify' {head}><cib_update_result><diff format='2'>\
                 <version><source epoch='{from}'/><target epoch='{to}'/></version></diff>\
                 </cib_update_result></notify>"
            );
            kit.event("cib_shm", &diff);
        }
        assert_eq!(reported_epochs(&mut kit), expected, "{changes:?}");
    }
}

#[test]
fn a_node_takes_over_the_lineage_of_a_sync() {
    let mut kit = Kit::member();
    for (is_quorate, expected) in [(false, [Some(7), Some(5)]), (true, [None, Some(5)])] {
        kit.core.nodes.set_quorate(is_quorate);
        kit.receive(2, &message("join_offer", FROM_DC, ""));
        let head = format!(
            "{FROM_DC} join_ack_nack='true' inquorate_since_epoch='7' quorate_edit_epoch='5'"
        );
        kit.receive(2, &message("join_ack_nack", &head, ""));
        assert_eq!(reported_epochs(&mut kit), expected);
    }
}

const FROM_DC: &str = "crm_sys_to='crmd' crm_sys_from='dc' join_id='8' crm_feature_set='3.19.6'";

/// What the node reports in its answer to an offer.
fn reported_epochs(kit: &mut Kit) -> [Option<u32>; 2] {
    kit.sent.clear();
    kit.receive(2, &message("join_offer", FROM_DC, ""));
    let (_, request) = kit.sent.iter().find(|(_, it)| it.contains("kept_quorum")).unwrap();
    ["inquorate_since_epoch", "quorate_edit_epoch"]
        .map(|name| request.split_once(&format!("{name}=\""))?.1.split('"').next()?.parse().ok())
}
