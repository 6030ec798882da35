//! The ticket states that a join leaves in the CIB.

use super::kit::{Kit, join_request};

/// The DC's changes to the tickets, if n3 has the best CIB and these reports arrive.
fn changes(of_n2: (&str, &str), of_n3: (&str, &str)) -> (usize, usize) {
    let mut kit = Kit::new();
    kit.silent.extend([2, 3]);
    kit.is_elected();
    let round = kit.core.round.id().to_string();
    for (node, epoch, (flag, tickets)) in [(2, 80, of_n2), (3, 90, of_n3)] {
        let request = join_request(&round, &format!("0\" epoch=\"{epoch}\" num_updates=\"1"));
        kit.hears(node, &request.replace("><crm_xml>", &format!(" {flag}>{tickets}<crm_xml>")));
    }
    assert_eq!(kit.count("cib_shm", &["cib_sync", "cib_host=\"n3\""]), 1);
    let deletions = kit.count("cib_shm", &["cib_delete", "/cib/status/tickets"]);
    (deletions, kit.count("cib_shm", &["cib_modify", "<ticket_state"]))
}

#[test]
pub(super) fn the_quorate_partition_keeps_its_tickets() {
    let granted = "<tickets><ticket_state id='t' granted='true'/></tickets>";
    let (kept, lost) = ("kept_quorum='true'", "kept_quorum='false'");
    assert_eq!(changes((kept, granted), (lost, "")), (1, 1), "n3 has missed the grant");
    assert_eq!(changes((kept, ""), (lost, granted)), (1, 0), "n3 has missed the deletion");
    assert_eq!(changes((kept, granted), (lost, granted)), (0, 0));
    assert_eq!(changes((kept, ""), (kept, granted)), (0, 0), "the grant is new");
    assert_eq!(changes((lost, granted), (lost, "")), (0, 0));
    assert_eq!(changes((kept, granted), ("", "")), (0, 0), "upstream reports nothing");
}
