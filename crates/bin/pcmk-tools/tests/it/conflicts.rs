//! Command lines whose options contradict each other.

use crate::beside::words;
use crate::restart::place;

#[test]
fn a_change_that_would_be_dropped_or_reach_too_far_is_refused() {
    let mut place = place();
    let before = place.run("cibadmin", &words("-Q"), "").out;
    for (tool, line, hint) in [
        ("crm_resource", "-r g1 -p a -v 1 -p b -v 2", "Run them separately"),
        ("crm_resource", "-r g1 --ban --locate", "Run them separately"),
        ("crm_resource", "-r g1 -r h1 --meta -p target-role -v Stopped", "more than once"),
        ("crm_resource", "-r g1 --ban -N n1 -N n2", "more than once"),
        ("crm_resource", "-r k --meta -p target-role -v Stopped -N n2", "use --ban"),
        ("crm_resource", "-r g1 --ban --promoted", "not promotable"),
        ("crm_resource", "-r k --ban --promoted -N n1", "not promotable"),
        ("crm_resource", "-r k1 --ban --promoted -N n1", "not promotable"),
        ("crm_node", "--force --remove n3 --list", "Run them separately"),
        ("crm_node", "--force --remove n3 --remove n4", "Run them separately"),
        ("stonith_admin", "-D f -H n2", "Run them separately"),
        ("crm_standby", "-N '' -v on", "--node is empty"),
        ("stonith_admin", "-B n2 -H n2", "Run them separately"),
        ("stonith_admin", "-F n1 -F n2", "Run them separately"),
    ] {
        let did = place.run(tool, &words(line), "");
        assert!(did.code != Some(0) && did.err.contains(hint), "{line}: {did:?}");
    }
    assert_eq!(place.run("cibadmin", &words("-Q"), "").out, before);
    place.unset("CIB_file");
    let did = place.run("crm_resource", &words("-x cib.xml -r g1 --ban"), "");
    assert!(did.code == Some(64) && did.err.contains("set CIB_file"), "{did:?}");
}
