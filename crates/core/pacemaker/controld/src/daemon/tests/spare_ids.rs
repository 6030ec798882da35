//! [REM-34] A node that has a spare ID in the CIB, and is in Corosync's node list again.

use ha_xml::Document;

use super::kit::Kit;
use crate::nodes::status::delete_conflicts;

#[test]
fn the_spare_entry_is_deleted_only_when_its_node_has_a_controller() {
    let list = Document::parse(b"<nodes><node id='2000000000' uname='n3'/></nodes>").unwrap();
    for (has_controller, deleted, kept) in [(false, "3", "2000000000"), (true, "2000000000", "3")] {
        let mut kit = Kit::idle_dc();
        kit.add_node(3);
        if !has_controller {
            kit.exit_controller(3);
        }
        kit.sent.clear();
        let core = &mut kit.core;
        delete_conflicts(&mut core.rt, &mut core.cib, &core.nodes, list.root());
        kit.run();
        let deletions = |id| kit.count("cib_shm", &["cib_delete", &format!(" id=\"{id}\"")]);
        assert_eq!((deletions(deleted), deletions(kept)), (2, 0), "{has_controller}");
    }
}
