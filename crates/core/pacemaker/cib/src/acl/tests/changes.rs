//! Which changes a user may make.

use ha_xml::{Document, Kind};

use super::{add, alice, by_id, changed, check_change, cib, cib_for_alice, named, refusal, set};

const PASSWORDS: &str = "write //resources\ndeny //nvpair[@name='password']";

#[test]
pub(super) fn attributes_need_permission_to_write() {
    let doc = cib_for_alice(PASSWORDS);
    let stop = |doc: &mut Document| set(doc, "a-role", "value", "Stopped");
    assert_eq!(check_change(&doc, stop), Ok(()));
    assert_eq!(
        refusal(&doc, |doc| set(doc, "a-secret", "value", "x")),
        "user \"alice\" may not change value of /cib/configuration/resources/group[@id='g']/\
         primitive[@id='a']/meta_attributes[@id='a-meta']/nvpair[@id='a-secret']: \
         acl_permission \"p1\" of acl_role \"r\" denies it"
    );
    assert_eq!(
        refusal(&doc, |doc| set(doc, "1", "uname", "x")),
        "user \"alice\" may not change uname of /cib/configuration/nodes/node[@id='1']: \
         no ACL permission allows it"
    );
    refusal(&doc, |doc| set(doc, "1", "description", "new"));
    let gone = |doc: &mut Document| {
        let node = by_id(doc, "1");
        doc.remove_attr(node, "uname");
    };
    refusal(&doc, gone);
    refusal(&cib_for_alice("read /cib"), stop);
    // A read permission does not override an inherited write permission.
    assert_eq!(check_change(&cib_for_alice("write /cib\nread //nvpair"), stop), Ok(()));
    assert_eq!(check_change(&cib_for_alice("write //nvpair\ndeny /cib"), stop), Ok(()));
}

#[test]
pub(super) fn an_attribute_cannot_be_used_to_forge_what_is_denied() {
    let doc = cib_for_alice(PASSWORDS);
    let reason = refusal(&doc, |doc| set(doc, "a-role", "name", "password"));
    assert!(reason.contains("change name of") && reason.contains("to this value"), "{reason}");
    // Renaming an element to a writable name does not make it writable.
    let doc = cib_for_alice("write //nvpair[@name='target-role']");
    refusal(&doc, |doc| set(doc, "a-secret", "name", "target-role"));
    assert_eq!(check_change(&doc, |doc| set(doc, "a-role", "name", "other")), Ok(()));
}

#[test]
fn edits_without_a_net_effect_are_no_change() {
    let doc = cib_for_alice("read /cib");
    let there_and_back = |doc: &mut Document| {
        set(doc, "a-role", "value", "Stopped");
        set(doc, "a-role", "value", "Started");
        let node = add(doc, by_id(doc, "g"), "primitive", &[("id", "x"), ("type", "y")]);
        doc.remove(node).unwrap();
        // The order of attributes is ignored.
        let node = by_id(doc, "a-secret");
        doc.remove_attr(node, "name");
        set(doc, "a-secret", "name", "password");
    };
    assert_eq!(check_change(&doc, there_and_back), Ok(()));
}

#[test]
pub(super) fn deleting_needs_permission_to_write() {
    let delete = |id: &'static str| move |doc: &mut Document| doc.remove(by_id(doc, id)).unwrap();
    let doc = cib_for_alice(PASSWORDS);
    assert_eq!(check_change(&doc, delete("b")), Ok(()));
    let reason = refusal(&doc, delete("a-secret"));
    assert!(reason.contains("delete /cib") && reason.contains("denies it"), "{reason}");
    let reason = refusal(&doc, delete("1"));
    assert!(reason.contains("no ACL permission"), "{reason}");
    refusal(&cib_for_alice("read /cib"), delete("b"));
    // A denied element can be deleted together with a writable ancestor.
    assert_eq!(check_change(&doc, delete("a")), Ok(()));
    let one_by_one = |doc: &mut Document| {
        delete("a-secret")(doc);
        delete("a")(doc);
    };
    assert_eq!(check_change(&doc, one_by_one), Ok(()));
}

#[test]
pub(super) fn creating_needs_permission_in_the_document_after() {
    let doc = cib_for_alice("write //nvpair[@name='target-role']\ndeny //nvpair[@name='password']");
    let pair = |doc: &mut Document, id: &'static str, attrs: &[(&str, &str)]| {
        add(doc, by_id(doc, id), "nvpair", attrs);
    };
    let role = |doc: &mut Document| pair(doc, "a-meta", &[("id", "x"), ("name", "target-role")]);
    assert_eq!(check_change(&doc, role), Ok(()));
    let reason = refusal(&doc, |doc| pair(doc, "a-meta", &[("id", "x"), ("name", "other")]));
    assert!(reason.contains("create /cib") && reason.contains("no ACL permission"), "{reason}");
    let reason = refusal(&doc, |doc| pair(doc, "a-meta", &[("id", "x"), ("name", "password")]));
    assert!(reason.contains("denies it"), "{reason}");
    // An element with only an ID needs no permission, but its children do.
    let scaffold = |doc: &mut Document| {
        let meta = add(doc, by_id(doc, "b"), "meta_attributes", &[("id", "b-meta")]);
        doc.insert_content(meta, None, Kind::Comment, "free").unwrap();
        role(doc);
    };
    assert_eq!(check_change(&doc, scaffold), Ok(()));
    let filled = |doc: &mut Document| {
        let meta = add(doc, by_id(doc, "b"), "meta_attributes", &[("id", "b-meta")]);
        add(doc, meta, "nvpair", &[("id", "x"), ("name", "other")]);
    };
    refusal(&doc, filled);
    // This exception does not apply to a user without any permission.
    let no_roles = cib("<acl_target id='alice'/>");
    refusal(&no_roles, |doc| {
        add(doc, by_id(doc, "b"), "meta_attributes", &[("id", "b-meta")]);
    });
    // A `deny` that applied to the parent before the change still applies.
    let doc = cib_for_alice("write //group\ndeny //primitive[@type='Dummy']");
    let opened = |doc: &mut Document| {
        add(doc, by_id(doc, "b"), "meta_attributes", &[("id", "x"), ("score", "1")]);
    };
    refusal(&doc, opened);
}

/// A tag or a resource set with one more member can stop that resource.
#[test]
fn a_reference_is_not_scaffolding() {
    let doc = cib_for_alice("read /cib");
    for (container, name) in [
        ("tag", "obj_ref"),
        ("resource_set", "resource_ref"),
        ("alert", "select"),
        ("date_expression", "duration"),
        ("rule", "rsc_expression"),
    ] {
        refusal(&doc, |doc| {
            let parent = add(doc, named(doc, "configuration"), container, &[("id", "new")]);
            add(doc, parent, name, &[("id", "b")]);
        });
    }
}

/// CVE-2015-1867: additions were not checked, so a read-only user could become an administrator.
#[test]
pub(super) fn who_may_only_read_gives_himself_nothing() {
    let doc = cib_for_alice("read /cib");
    let everything = [("id", "all"), ("kind", "write"), ("xpath", "/cib")];
    refusal(&doc, |doc| {
        add(doc, by_id(doc, "r"), "acl_permission", &everything);
    });
    // A role reference has only an ID, but that is enough to grant the role.
    let with_admin = cib("<acl_target id='alice'><role id='r'/></acl_target>\
         <acl_role id='r'><acl_permission id='p' kind='read' xpath='/cib'/></acl_role>\
         <acl_role id='admin'><acl_permission id='q' kind='write' xpath='/cib'/></acl_role>");
    refusal(&with_admin, |doc| {
        add(doc, by_id(doc, "alice"), "role", &[("id", "admin")]);
    });
    refusal(&with_admin, |doc| {
        let target = add(doc, named(doc, "acls"), "acl_target", &[("id", "bob")]);
        add(doc, target, "role", &[("id", "admin")]);
    });
    refusal(&with_admin, |doc| {
        let acls = named(doc, "acls");
        doc.insert_content(acls, None, Kind::Comment, "mine").unwrap();
    });
    // Creating the whole section is refused too.
    refusal(&with_admin, |doc| {
        let text = "<acls><acl_target id='alice'><role id='admin'/></acl_target></acls>";
        let acls = Document::parse(text.as_bytes()).unwrap();
        let (old, parent) = (named(doc, "acls"), named(doc, "configuration"));
        doc.remove(old).unwrap();
        doc.insert_copy(parent, None, acls.root()).unwrap();
    });
    // A second section would void both.
    refusal(&with_admin, |doc| {
        add(doc, named(doc, "configuration"), "acls", &[]);
    });
    refusal(&with_admin, |doc| set(doc, "alice", "name", "someone"));
    refusal(&with_admin, |doc| doc.remove(named(doc, "acls")).unwrap());
    // The user cannot turn `enable-acl` off.
    refusal(&doc, |doc| set(doc, "o-acl", "value", "false"));
    refusal(&doc, |doc| doc.remove(by_id(doc, "o-acl")).unwrap());
    refusal(&doc, |doc| {
        let attrs = [("id", "first"), ("name", "enable-acl"), ("value", "no")];
        let set = add(doc, named(doc, "crm_config"), "cluster_property_set", &[("id", "x")]);
        add(doc, set, "nvpair", &attrs);
    });
}

#[test]
fn new_permissions_apply_only_to_later_changes() {
    // A user who may write the ACLs can add a permission, but cannot use it in the same change.
    let doc = cib_for_alice("write //acls");
    let grant = |doc: &mut Document| {
        let attrs = [("id", "all"), ("kind", "write"), ("xpath", "/cib")];
        add(doc, by_id(doc, "r"), "acl_permission", &attrs);
    };
    assert_eq!(check_change(&doc, grant), Ok(()));
    refusal(&doc, |doc| {
        grant(doc);
        set(doc, "1", "uname", "x");
    });
}

#[test]
fn a_replaced_element_is_compared_with_its_old_content() {
    let doc = cib_for_alice("read /cib\nwrite //nvpair[@name='target-role']");
    let replace = |from: &'static str, to: &'static str| {
        move |doc: &mut Document| {
            let old = by_id(doc, "a");
            let text = doc.node(old).to_text(ha_xml::Form::UNFORMATTED);
            let new = Document::parse(text.replace(from, to).as_bytes()).unwrap();
            let parent = doc.node(old).parent().unwrap().id();
            let next = doc.node(old).next_sibling().map(ha_xml::NodeRef::id);
            doc.remove(old).unwrap();
            doc.insert_copy(parent, next, new.root()).unwrap();
        }
    };
    assert_eq!(check_change(&doc, replace("", "")), Ok(()));
    assert_eq!(check_change(&doc, replace("Started", "Stopped")), Ok(()));
    refusal(&doc, replace("swordfish", "x"));
    refusal(&doc, replace("type=\"Dummy\"", "type=\"Other\""));
    refusal(&doc, replace("</meta", "<nvpair id=\"n\" name=\"x\"/></meta"));
    assert_eq!(
        check_change(&doc, replace("<meta_attributes", "<operations id=\"y\"/><meta_attributes")),
        Ok(())
    );
    // Replacing a writable element must not remove a denied descendant.
    let doc = cib_for_alice("write //primitive\ndeny //nvpair[@name='password']");
    let secret = "<nvpair id=\"a-secret\" name=\"password\" value=\"swordfish\"/>";
    refusal(&doc, replace(secret, ""));
    assert_eq!(check_change(&doc, replace("type=\"Dummy\"", "type=\"Other\"")), Ok(()));
}

/// [ACL-6]
#[test]
fn an_attribute_set_may_pass_a_member_but_no_set_of_its_kind() {
    let mut doc = cib_for_alice("read /cib");
    let group = doc.node(by_id(&doc, "a")).parent().unwrap().id();
    for id in ["first", "second"] {
        let set = Document::parse(format!("<meta_attributes id='{id}'/>").as_bytes()).unwrap();
        doc.insert_copy(group, None, set.root()).unwrap();
    }
    let to_front = |id: &'static str| {
        move |doc: &mut Document| {
            let (set, member) = (by_id(doc, id), by_id(doc, "a"));
            doc.reorder(set, Some(member)).unwrap();
        }
    };
    assert_eq!(check_change(&doc, to_front("first")), Ok(()));
    refusal(&doc, to_front("second"));
}

#[test]
pub(super) fn what_is_not_his_keeps_its_order() {
    let before = |node: &'static str, other: &'static str| {
        move |doc: &mut Document| {
            let (node, other) = (by_id(doc, node), by_id(doc, other));
            doc.reorder(node, Some(other)).unwrap();
        }
    };
    let doc = cib_for_alice("read /cib");
    let reason = refusal(&doc, before("b", "a"));
    assert!(reason.contains("may not move /cib/configuration/resources/group"), "{reason}");
    // Moving one element down is the same as moving the others up.
    let doc = cib_for_alice("write //primitive[@id='b']");
    assert_eq!(check_change(&doc, before("b", "a")), Ok(()));
    assert_eq!(check_change(&doc, before("a", "c")), Ok(()));
    refusal(&doc, before("c", "a"));
    // Creations and deletions are not moves.
    let doc = cib_for_alice("write //primitive[@type='Stateful']\nwrite //*[@id='b']");
    let insert = |doc: &mut Document| {
        let (parent, first) = (by_id(doc, "g"), by_id(doc, "a"));
        let new = doc.insert_element(parent, Some(first), "primitive").unwrap();
        doc.set_attr(new, "id", "new").unwrap();
        doc.set_attr(new, "type", "Stateful").unwrap();
        doc.remove(by_id(doc, "b")).unwrap();
    };
    assert_eq!(check_change(&doc, insert), Ok(()));
    // Moving an element and moving it back is no change.
    let doc = cib_for_alice("read /cib");
    let there_and_back = |doc: &mut Document| {
        before("b", "a")(doc);
        before("a", "b")(doc);
    };
    assert_eq!(check_change(&doc, there_and_back), Ok(()));
}

#[test]
fn a_different_root_counts_as_deleting_everything() {
    let doc = cib_for_alice("write //resources");
    let other = Document::parse(b"<cib id='1'/>").unwrap();
    assert!(alice(&doc).check_replacement(&doc, &other).is_err());
    let doc = cib_for_alice("write /cib");
    assert!(alice(&doc).check_replacement(&doc, &Document::parse(b"<x a='1'/>").unwrap()).is_err());
    assert_eq!(alice(&doc).check_replacement(&doc, &doc.snapshot()), Ok(()));
}

#[test]
fn the_cost_of_a_check_depends_on_the_touched_nodes() {
    let doc = cib_for_alice(
        &"write //nvpair[@name='target-role']\nread /cib\ndeny //*[@id='x']\n".repeat(60),
    );
    let mut large = doc.snapshot();
    let group = by_id(&large, "g");
    for number in 0..20_000 {
        add(&mut large, group, "primitive", &[("id", &format!("p{number}")), ("type", "Dummy")]);
    }
    let (after, changes) = changed(&large, |doc| set(doc, "a-role", "value", "Stopped"));
    let acl = alice(&large);
    let marks = crate::acl::evaluator::Evaluator::new(&acl, &after).unwrap();
    let node = changes.with_attrs_changed(&after).next().unwrap();
    marks.write_access(after.node(node.id())).unwrap();
    // Each permission costs a few steps at each ancestor, including its predicate.
    assert!(marks.steps_used(&acl) < 180 * 7 * 4, "{} steps", marks.steps_used(&acl));
    assert_eq!(acl.check_changes(&after, &changes), Ok(()));
}
