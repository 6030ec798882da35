//! The log lines about changes and settings.

use super::clients::RESTRICTED;
use super::kit::{Kit, MEMBER, PROPERTY, ROOT, SYNC, code, request};

#[test]
fn configuration_changes_are_logged_as_diffs() {
    let mut kit = Kit::new();
    let conn = kit.connect("cib_rw", ROOT);
    let property = |options| request("cib_modify", options, "cib_section=\"crm_config\"", PROPERTY);
    kit.call(conn, &property(cib::CallOptions::DRY_RUN.bits()));
    assert!(!kit.logged("Diff:"), "a dry run changes nothing");
    kit.call(conn, &property(SYNC));
    assert!(kit.logged("Diff: +++ ") && kit.logged(r#"<nvpair id="s-a" name="a" value="1"/>"#));
    kit.message("n2", &property(SYNC).replace("value=\"1\"", "value=\"2\""));
    assert!(kit.logged("/nvpair[@id='s-a']:  @value=2"), "{:?}", kit.last);
    let state = "<status><node_state id=\"1\"/></status>";
    kit.call(conn, &request("cib_modify", SYNC, "cib_section=\"status\"", state));
    assert!(!kit.logged("Diff:"));
}

#[test]
fn settings_that_are_not_served_get_one_warning() {
    let mut kit = Kit::new();
    let conn = kit.connect("cib_rw", ROOT);
    let ports = "<cib remote-clear-port=\"9998\" remote-tls-port=\"0\"/>";
    kit.call(conn, &request("cib_modify", SYNC, "", ports));
    assert!(kit.logged("Not listening on remote-clear-port=9998"));
    assert!(!kit.logged("Not listening on remote-tls-port"));
    let limit =
        PROPERTY.replace("name=\"a\" value=\"1\"", "name=\"cluster-ipc-limit\" value=\"many\"");
    kit.call(conn, &request("cib_modify", SYNC, "cib_section=\"crm_config\"", &limit));
    assert!(kit.logged("instead of cluster-ipc-limit=many") && !kit.logged("Not listening"));
    let restarted = Kit::on(kit.based.cib().document(), |_| {});
    assert!(restarted.logged("instead of cluster-ipc-limit=many"));
    assert!(!restarted.logged("Not listening"));
}

#[test]
fn an_ignored_permission_gets_one_warning() {
    const WARNING: &str = "Invalid ACL configuration: acl_permission \"bad-1\" of acl_role \
                           \"bad\" is ignored: invalid XPath";
    let cib = ha_xml::Document::parse(RESTRICTED.as_bytes()).expect("XML");
    let mut kit = Kit::on(&cib, |_| {});
    assert!(!kit.logged("Invalid ACL"));
    let conn = kit.connect("cib_rw", ROOT);
    let role = r#"<acl_role id="bad">
        <acl_permission id="bad-1" kind="deny" xpath="//a["/></acl_role>"#;
    let group = r#"<acl_group id="staff"><role id="bad"/></acl_group>"#;
    let user = r#"<acl_target id="newcomer"><role id="bad"/></acl_target>"#;
    for (op, element, warns) in
        [("cib_create", role, false), ("cib_modify", group, true), ("cib_create", user, false)]
    {
        let got = kit.call(conn, &request(op, SYNC, "cib_section=\"acls\"", element));
        assert_eq!((code(&got), kit.logged(WARNING)), (Some(0), warns), "{element}");
    }
    // As upstream does, the daemon keeps serving a user who has the invalid permission.
    let member = kit.connect("cib_rw", MEMBER);
    assert_eq!(code(&kit.call(member, &request("cib_query", SYNC, "", ""))), Some(0));
    assert!(!kit.logged("Invalid ACL"));
    assert!(Kit::on(kit.based.cib().document(), |_| {}).logged(WARNING));
}
