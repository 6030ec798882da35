//! [REM-34] The state of an absent node, which is the only record of what may run there.

use crate::beside::words;
use crate::effects::{create, live_copy};
use crate::restart::place;

const REMOVED_REMOTE: &str = "remote_node='true' in_ccm='false' node_fenced='0'";
const LOST_REMOTE: &str = "remote_node='true' in_ccm='true' node_fenced='0'";
const LOST_NODE: &str = "in_ccm='false' crmd='offline' expected='member'";

const STATE: &str = "<node_state uname='far'/>";

#[test]
fn the_record_of_an_active_resource_on_an_absent_node_is_erased_only_by_force() {
    let live = live_copy(&place());
    let fencing = words("-n stonith-enabled -v true");
    assert_eq!(live.run("crm_attribute", &fencing, "").code, Some(0));
    create(
        &live,
        "resources",
        "<primitive id='db' class='ocf' provider='pacemaker' type='Dummy'/>",
    );
    create(&live, "nodes", "<node id='far' uname='far'/>");
    for (task, node, args, input, code) in [
        ("stop", REMOVED_REMOTE, "-D -o status -p", STATE, 0),
        ("start", REMOVED_REMOTE, "-D -o status -p --force", STATE, 0),
        ("start", REMOVED_REMOTE, "-D -o status -p", STATE, 107),
        ("start", LOST_REMOTE, "-D -o status -p", STATE, 107),
        ("start", LOST_NODE, "-D -p", STATE, 107),
        ("start", LOST_NODE, "-D -p", "<lrm id='far'/>", 107),
        ("start", LOST_NODE, "-D -A //node_state[last()]/lrm", "", 107),
        ("start", LOST_NODE, "-d -f -A //lrm", "", 107),
        ("start", LOST_NODE, "-D -o nodes -p", "<node uname='far'/>", 107),
        ("start", LOST_NODE, "-D -o configuration -p", "<node uname='far'/>", 107),
        ("start", LOST_NODE, "-R -o status -p", "<status/>", 107),
        ("start", LOST_NODE, "-R -o status -p", "<node_state id='far' uname='far'/>", 107),
    ] {
        let state = format!(
            "<node_state id='far' uname='far' {node}>\
             <lrm id='far'><lrm_resources><lrm_resource id='db' class='ocf' provider='pacemaker' \
             type='Dummy'><lrm_rsc_op id='db_last_0' operation='{task}' interval='0' call-id='4' \
             rc-code='0' op-status='0' transition-key='1:3:0:x'/></lrm_resource></lrm_resources>\
             </lrm><transient_attributes id='far'/></node_state>"
        );
        create(&live, "status", &state);
        let other = live.run("cibadmin", &words("-D -p"), "<transient_attributes id='far'/>");
        assert_eq!(other.code, Some(0), "{other:?}");
        let did = live.run("cibadmin", &words(args), input);
        assert_eq!(did.code, Some(code), "{task} {args}: {did:?}");
        let status = live.run("cibadmin", &words("-Q -o status"), "").out;
        assert_eq!(status.contains("db_last_0"), code != 0, "{task} {args}");
        let forced = live.run("cibadmin", &words("-D -o status -p -f"), STATE);
        assert_eq!(forced.code, Some(0), "{forced:?}");
    }
}
