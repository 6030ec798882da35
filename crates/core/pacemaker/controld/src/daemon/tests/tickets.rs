//! The ticket states that a join leaves in the CIB.

use super::kit::{Kit, join_request, message};

/// The DC's requests about tickets, and its sync. n3 has the best CIB, and n2 has these tickets.
fn requests(of_n2: &str, of_n3: &str, tickets: &'static str) -> Vec<&'static str> {
    let mut kit = Kit::new();
    kit.silent.extend([2, 3]);
    kit.tickets = tickets;
    kit.win_election();
    let round = kit.core.round.id().to_string();
    for (node, epoch, flag) in [(2, 80, of_n2), (3, 90, of_n3)] {
        let request = join_request(&round, &format!("0\" epoch=\"{epoch}\" num_updates=\"1"));
        kit.receive(node, &request.replace("><crm_xml>", &format!(" {flag}><crm_xml>")));
    }
    let kinds = [
        ("query", ["/tickets", "cib_host=\"n2\""]),
        ("delete", ["/tickets", "cib_delete"]),
        ("write", ["<ticket_state", "cib_modify"]),
        ("sync", ["cib_sync", "cib_host=\"n3\""]),
    ];
    let kind = |text: &str| kinds.iter().find(|it| it.1.iter().all(|word| text.contains(word)));
    kit.sent.iter().filter_map(|(_, text)| Some(kind(text)?.0)).collect()
}

#[test]
pub(super) fn the_quorate_partition_keeps_its_tickets() {
    let granted = "<tickets><ticket_state id='t' granted='true'/></tickets>";
    let (kept, lost) = ("kept_quorum='true'", "kept_quorum='false'");
    assert_eq!(requests(kept, lost, granted), ["query", "delete", "write", "sync"]);
    assert_eq!(requests(kept, lost, ""), ["query", "delete", "sync"]);
    assert_eq!(requests(kept, kept, granted), ["sync"]);
    assert_eq!(requests(lost, lost, granted), ["sync"]);
    assert_eq!(requests(kept, "", granted), ["sync"], "upstream reports nothing");
}

/// [CTRL-90]
#[test]
fn a_revocation_survives_the_join() {
    let granted = "<tickets><ticket_state id='t' granted='true' last-granted='7'/></tickets>";
    let (kept, lost) = ("kept_quorum='true'", "kept_quorum='false'");
    let revoked = |time| format!("{lost} revoked_tickets='x 1:other {time}:t'");
    assert_eq!(requests(&revoked(7), kept, granted), ["write", "sync"]);
    assert_eq!(requests(&revoked(7), lost, granted), ["write", "sync"]);
    let majority = format!("{kept} revoked_tickets='7:t'");
    assert_eq!(requests(&majority, "", granted), ["write", "sync"], "the best CIB is upstream's");
    assert_eq!(requests(&revoked(6), kept, granted), ["sync"], "it was granted again");
    assert_eq!(requests(kept, &revoked(7), granted), ["query", "delete", "write", "write", "sync"]);
}

/// [CTRL-90]
#[test]
fn a_node_reports_its_revocations_when_it_joins_again() {
    let mut kit = Kit::member();
    kit.tickets = "<tickets><ticket_state id='a' granted='false' last-granted='7'/>\
        <ticket_state id='b' granted='true' last-granted='8'/></tickets>";
    let head = "crm_sys_to='crmd' crm_sys_from='dc' join_id='8' crm_feature_set='3.19.6'";
    kit.receive(2, &message("join_offer", head, ""));
    assert_eq!(kit.count("peer", &["join_request", "revoked_tickets=\"7:a\""]), 1);
}

#[test]
fn the_request_of_a_lost_node_does_not_count() {
    let queries = |is_lost: bool| {
        let mut kit = Kit::new();
        kit.silent.extend([2, 3]);
        kit.win_election();
        let round = kit.core.round.id().to_string();
        for (node, epoch, has_kept_quorum) in [(2, 80, true), (3, 90, false)] {
            let request = join_request(&round, &format!("0\" epoch=\"{epoch}\" num_updates=\"1"));
            let flag = format!(" kept_quorum='{has_kept_quorum}'><crm_xml>");
            kit.receive(node, &request.replace("><crm_xml>", &flag));
            if is_lost && node == 2 {
                kit.lose_node(2);
            }
        }
        assert_eq!(kit.count("cib_shm", &["cib_sync", "cib_host=\"n3\""]), 1);
        kit.count("cib_shm", &["/tickets", "cib_host=\"n2\""])
    };
    assert_eq!([queries(false), queries(true)], [1, 0]);
}
