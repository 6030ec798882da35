//! Which users are restricted, and which permissions they get.

use ha_xml::Document;

use super::{cib, cib_for_alice};
use crate::acl::{Acl, is_required};

fn with_options(sets: &str) -> Document {
    let text = format!("<cib><configuration><crm_config>{sets}</crm_config></configuration></cib>");
    Document::parse(text.as_bytes()).unwrap()
}

fn set(id: &str, attrs: &str, value: &str) -> String {
    format!(
        "<cluster_property_set id='{id}' {attrs}><nvpair id='{id}-1' name='enable-acl' \
         value='{value}'/></cluster_property_set>"
    )
}

#[test]
pub(super) fn who_is_restricted() {
    let doc = cib("");
    for user in ["alice", "Root", "root2", "hacluster ", "0"] {
        assert!(is_required(&doc, user), "{user}");
    }
    for user in ["root", "hacluster", ""] {
        assert!(!is_required(&doc, user), "{user}");
    }
}

#[test]
fn the_option_in_all_its_forms() {
    for yes in ["true", "TRUE", "on", "yes", "y", "Y", "1"] {
        assert!(is_required(&with_options(&set("a", "", yes)), "alice"), "{yes}");
    }
    for no in ["false", "no", "0", "", "2", "truely", "enabled"] {
        assert!(!is_required(&with_options(&set("a", "", no)), "alice"), "{no}");
    }
    assert!(!is_required(&with_options(""), "alice"));
    assert!(!is_required(&Document::parse(b"<cib/>").unwrap(), "alice"));
}

#[test]
fn the_bootstrap_set_ranks_first_then_score_then_position() {
    let two = |a: String, b: String| is_required(&with_options(&(a + &b)), "alice");
    assert!(two(set("a", "", "true"), set("b", "", "false")));
    assert!(!two(set("a", "", "true"), set("b", "score='1'", "false")));
    assert!(!two(set("a", "score='5'", "true"), set("b", "score='INFINITY'", "false")));
    assert!(two(set("a", "score='-INFINITY'", "false"), set("b", "score='-7'", "true")));
    let first = "cib-bootstrap-options";
    assert!(two(set("a", "score='9'", "false"), set(first, "score='-9'", "true")));
}

#[test]
fn a_set_with_a_rule_can_switch_on_but_not_off() {
    let ruled =
        |value| set("a", "score='9'", value).replace("</cluster", "<rule id='r'/></cluster");
    assert!(is_required(&with_options(&(ruled("false") + &set("b", "", "true"))), "alice"));
    assert!(is_required(&with_options(&(ruled("true") + &set("b", "", "false"))), "alice"));
    assert!(!is_required(&with_options(&ruled("false")), "alice"));
}

#[test]
fn options_are_found_where_they_are_referred_to() {
    let text = "<cib><configuration><crm_config><cluster_property_set id='a'>\
        <nvpair id-ref='x'/></cluster_property_set></crm_config><tags><nvpair id='x' \
        name='enable-acl' value='on'/></tags></configuration></cib>";
    assert!(is_required(&Document::parse(text.as_bytes()).unwrap(), "alice"));
}

fn labels(doc: &Document, user: &str, groups: &[&str]) -> Vec<String> {
    let groups: Vec<String> = groups.iter().map(|&group| group.to_owned()).collect();
    let acl = Acl::for_user(doc, user, &groups);
    acl.permissions.iter().map(|rule| rule.label.clone()).collect()
}

#[test]
fn targets_groups_and_roles_add_up() {
    let doc =
        cib("<acl_role id='r1'><acl_permission id='p1' kind='read' xpath='/cib'/></acl_role>\
         <acl_target id='x' name='alice'><role id='r1'/></acl_target>\
         <acl_group id='admins'><role id='r2'/></acl_group>\
         <acl_target id='alice'><role id='nowhere'/><role id='r1'/></acl_target>\
         <acl_role id='r2'><acl_permission id='p2' kind='write' object-type='nvpair'/></acl_role>\
         <acl_role id='r2'><acl_permission id='p3' kind='write' xpath='/cib'/></acl_role>");
    let p1 = "acl_permission \"p1\" of acl_role \"r1\"";
    let p2 = "acl_permission \"p2\" of acl_role \"r2\"";
    assert_eq!(labels(&doc, "alice", &[]), [p1]);
    assert_eq!(labels(&doc, "alice", &["users", "admins"]), [p1, p2]);
    assert_eq!(labels(&doc, "bob", &["admins"]), [p2]);
    assert_eq!(labels(&doc, "x", &[]), [""; 0]);
    let complaints = crate::acl::configuration_errors(&doc);
    assert_eq!(complaints, ["acl_target \"alice\" names role \"nowhere\", which does not exist"]);
}

#[test]
fn the_form_before_schema_2_is_read() {
    let doc = cib("<acl_role id='r'><read id='p1' tag='nvpair' attribute='value'/></acl_role>\
         <acl_user id='alice'><role_ref id='r'/><deny id='p2' ref='a'/><write id='p3' \
         xpath='//b'/></acl_user>");
    let expected = [
        "read \"p1\" of acl_role \"r\"",
        "deny \"p2\" of acl_user \"alice\"",
        "write \"p3\" of acl_user \"alice\"",
    ];
    assert_eq!(labels(&doc, "alice", &[]), expected);
}

#[test]
fn unusable_permissions_are_reported() {
    let doc =
        cib("<acl_target id='alice'><role id='r'/></acl_target><acl_role id='r'><role id='r'/>\
         <acl_permission id='p1' kind='read' xpath='//a['/>\
         <acl_permission id='p2' kind='read'/>\
         <acl_permission id='p3' kind='execute' xpath='/cib'/>\
         <acl_permission xpath='/cib'/>\
         <acl_permission id='p4' kind='read' reference=\"it's\"/></acl_role>");
    let acl = Acl::for_user(&doc, "alice", &[]);
    let complaints = crate::acl::configuration_errors(&doc).join("\n");
    for (number, part) in [
        "acl_permission \"p1\" of acl_role \"r\" is ignored: invalid XPath \"//a[\": ",
        "acl_permission \"p2\" of acl_role \"r\" has no xpath, object-type or reference",
        "acl_permission \"p3\" of acl_role \"r\" has the unknown kind \"execute\"",
        "acl_permission without an ID of acl_role \"r\" has the unknown kind \"\"",
        "acl_permission \"p4\" of acl_role \"r\" is ignored",
    ]
    .iter()
    .enumerate()
    {
        assert!(
            complaints.lines().nth(number).is_some_and(|l| l.starts_with(part)),
            "{complaints}"
        );
    }
    assert!(acl.permissions.is_empty());
    assert!(acl.readable_view(&doc).is_none());
}

#[test]
fn hostile_permissions_permit_nothing() {
    let costly = format!("//*{}{}", "[//*".repeat(12), "]".repeat(12));
    let doc = cib_for_alice(&format!("read /cib\nwrite /cib\ndeny {costly}"));
    let acl = super::alice(&doc);
    assert!(acl.readable_view(&doc).is_none());
    let refused = super::refusal(&doc, |doc| super::set(doc, "b", "type", "x"));
    assert!(refused.contains("too many or too costly"), "{refused}");
    let many = cib_for_alice(&"write /cib\n".repeat(16_385));
    assert!(super::alice(&many).readable_view(&many).is_none());
    assert!(super::check_change(&many, |doc| super::set(doc, "b", "type", "x")).is_err());
}

#[test]
fn a_long_deny_is_enforced_and_one_beyond_a_limit_denies_everything() {
    let change = |doc: &mut ha_xml::Document| super::set(doc, "b", "type", "x");
    let union: String = (0..500).map(|n| format!("//primitive[@id='x{n}']|")).collect();
    assert!(
        super::check_change(&cib_for_alice(&format!("write /cib\ndeny {union}//nothing")), change)
            .is_ok()
    );
    assert!(
        super::check_change(
            &cib_for_alice(&format!("write /cib\ndeny {union}//*[@id='b']")),
            change
        )
        .is_err()
    );
    let deep = format!("{}//nothing{}", "(".repeat(200), ")".repeat(200));
    let doc = cib_for_alice(&format!("write /cib\ndeny {deep}"));
    assert!(super::check_change(&doc, change).is_err());
    assert!(crate::acl::configuration_errors(&doc)[0].contains("the limit of 128 levels"));
}

#[test]
fn a_shared_role_is_reported_once_and_only_while_acls_are_enabled() {
    let mut doc = cib("<acl_group id='staff'><role id='r'/></acl_group>\
         <acl_target id='bob'><role id='r'/></acl_target>\
         <acl_role id='r'><acl_permission id='p' kind='deny' xpath='//a['/></acl_role>");
    assert_eq!(crate::acl::configuration_errors(&doc).len(), 1);
    super::set(&mut doc, "o-acl", "value", "false");
    assert!(crate::acl::configuration_errors(&doc).is_empty());
}
