//! ACLs, maintenance mode and the removal of a remote node.

use super::Pair;
use super::fixture::{REMOTE, RemoteLab};

/// The cluster treats every user of a remote node as a user with the node's name.
pub(super) fn acls(pair: Pair) {
    let lab = RemoteLab::with_service(pair.spec());
    let describe = "crm_resource -r service --meta -p description -v changed";
    let assert_denied = |command: &str| {
        let error = lab.run(REMOTE, command).unwrap_err();
        // 4 is CRM_EX_INSUFFICIENT_PRIV.
        assert!(error.contains("exit status: 4:"), "{error}");
    };
    lab.ok(1, "crm_attribute --name enable-acl --update true");
    assert_denied("cibadmin --query");

    let grant = |kind: &str, xpath: &str| {
        let xml = format!(
            "<configuration><acls><acl_role id='role'>\
             <acl_permission id='may-{kind}' kind='{kind}' xpath='{xpath}'/></acl_role>\
             <acl_target id='n3'><role id='role'/></acl_target></acls></configuration>"
        );
        lab.ok(1, &format!("cibadmin --modify --allow-create -o configuration -X \"{xml}\""));
    };
    grant("read", "/cib");
    assert!(lab.ok(REMOTE, "cibadmin --query").contains("id=\"service\""));
    assert_denied(describe);

    grant("write", "//resources");
    lab.ok(REMOTE, describe);
    assert_eq!(lab.ok(1, "crm_resource -r service --meta -g description"), "changed");
    assert_denied("crm_attribute --name enable-acl --update false");
    assert_eq!(lab.history(), ["start n3"]);
}

/// In maintenance mode, pacemaker-remoted can be restarted under a running resource.
pub(super) fn maintenance(pair: Pair) {
    let lab = RemoteLab::with_service(pair.spec());
    lab.ok(1, "crm_attribute --node n3 --name maintenance --update true");
    lab.wait_for_xpath(1, "//node_state[@uname='n3'][@node_in_maintenance='1']");
    lab.ok(1, "crm_resource -r n3 --meta -p is-managed -v false");
    lab.settle(1);

    lab.order(&["stop", "3"]);
    lab.wait_for_xpath(1, "//lrm_resource[@id='n3']/lrm_rsc_op[@operation='stop']");
    lab.settle(1);
    lab.order(&["start", "3"]);
    lab.ok(1, "crm_resource -r n3 --meta -d is-managed");
    lab.wait_until_on(1, "n3", "n1");
    lab.settle(1);

    lab.ok(1, "crm_attribute --node n3 --name maintenance --delete");
    lab.wait_for_xpath(1, "//node_state[@uname='n3'][@node_in_maintenance='0']");
    lab.settle(1);
    lab.wait_until_on(REMOTE, "service", "n3");
    assert_eq!(lab.history(), ["start n3"]);
    lab.assert_no_respawn();
}

pub(super) fn removal(pair: Pair) {
    let lab = RemoteLab::with_service(pair.spec());
    lab.ok(1, "crm_attribute --node n3 --name rack --update 7");
    lab.ok(1, "crm_resource --ban --resource service --node n1");
    lab.ok(1, "crm_resource -r n3 --meta -p target-role -v Stopped");
    lab.settle(1);
    for id in ["n3-host", "service-home"] {
        lab.ok(1, &format!("cibadmin --delete -X '<rsc_location id=\"{id}\"/>'"));
    }
    lab.ok(1, "crm_resource --delete --resource n3 --resource-type primitive");
    lab.settle(1);

    lab.ok(1, "crm_node --force --remove n3");
    for node in [1, 2] {
        lab.wait(node, "cibadmin --query > /tmp/cib && ! grep 'uname=\"n3\"' /tmp/cib");
    }
    assert_eq!(lab.history(), ["start n3", "stop n3", "start n2"]);
    lab.assert_healthy();
}
