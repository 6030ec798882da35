//! [CTRL-82] Which CIB a join selects after both partitions have changed the configuration.

use super::kit::{Kit, join_request};

/// A node's `epoch`, `num_updates` and `update-origin`, and whether it has kept quorum.
type Report = (u32, u32, &'static str, bool);

/// Answers one round with each pair of reports, of n2 and n3. Returns the DC's bumps and syncs, and
/// whose configuration it says that it keeps.
fn requests(rounds: &[[Report; 2]]) -> Vec<String> {
    let mut kit = Kit::new();
    kit.silent.extend([2, 3]);
    kit.win_election();
    for reports in rounds {
        let round = kit.core.round.id().to_string();
        for (node, (epoch, updates, origin, has_kept_quorum)) in (2..).zip(reports) {
            let version =
                format!("0\" epoch=\"{epoch}\" num_updates=\"{updates}\" update-origin=\"{origin}");
            let flag = format!(" kept_quorum='{has_kept_quorum}'><crm_xml>");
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
        let operation = ["cib_bump", "cib_sync"]
            .into_iter()
            .find(|it| text.contains(&format!("cib_op=\"{it}\"")))?;
        let host = ["n2", "n3"].into_iter().find(|it| text.contains(&format!("cib_host=\"{it}\"")));
        Some(format!("{operation} {}", host.unwrap_or("all")))
    };
    kit.sent.iter().filter_map(|(_, text)| describe(text)).collect()
}

const MINORITY: Report = (80, 9, "n3", false);

#[test]
fn the_quorate_partition_wins_with_the_same_epoch() {
    let rounds = [[(80, 1, "n2", true), MINORITY], [(81, 0, "n2", true), MINORITY]];
    assert_eq!(requests(&rounds), ["cib_bump n2", "n2, which had quorum", "cib_sync n2"]);
}

#[test]
fn a_bump_without_effect_is_not_repeated() {
    assert_eq!(
        requests(&[[(80, 1, "n2", true), MINORITY]; 2]),
        ["cib_bump n2", "n3, which had no quorum", "cib_sync n3"]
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
