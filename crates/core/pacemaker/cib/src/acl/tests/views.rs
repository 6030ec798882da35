//! What a user may read.

use ha_xml::patchset::{ApplyChecks, apply};
use ha_xml::{Document, Form};

use super::{alice, changed, cib, cib_for_alice, set, view};
use crate::acl::{Acl, ReadablePatch, readable_patch};

#[test]
pub(super) fn the_nearest_permission_counts_and_one_that_denies_most() {
    let doc = cib_for_alice("read //primitive\ndeny //nvpair[@name='password']\nread //nvpair");
    let text = view(&doc).unwrap();
    assert_eq!(
        text,
        "<cib><configuration><crm_config><cluster_property_set id=\"o\">\
         <nvpair id=\"o-acl\" name=\"enable-acl\" value=\"true\"/></cluster_property_set></crm_config>\
         <resources><group id=\"g\">\
         <primitive id=\"a\" class=\"ocf\" type=\"Dummy\"><meta_attributes id=\"a-meta\">\
         <nvpair id=\"a-role\" name=\"target-role\" value=\"Started\"/></meta_attributes></primitive>\
         <primitive id=\"b\" class=\"ocf\" type=\"Dummy\"><!--second--></primitive>\
         <primitive id=\"c\" class=\"ocf\" type=\"Dummy\"/></group></resources></configuration></cib>"
    );
}

#[test]
fn a_denied_element_may_have_readable_descendants() {
    let doc =
        cib_for_alice("read /cib\ndeny //primitive[@id='a']\nwrite //nvpair[@name='target-role']");
    let text = view(&doc).unwrap();
    assert!(text.contains(
        "<primitive id=\"a\"><meta_attributes id=\"a-meta\"><nvpair id=\"a-role\" \
         name=\"target-role\" value=\"Started\"/></meta_attributes></primitive><primitive id=\"b\""
    ));
    assert!(!text.contains("swordfish"));
}

#[test]
fn without_permissions_nothing_is_readable() {
    for acls in
        ["", "<acl_target id='alice'/>", "<acl_target id='alice'><role id='r'/></acl_target>"]
    {
        assert_eq!(view(&cib(acls)), None, "{acls}");
    }
    assert_eq!(view(&cib_for_alice("deny /cib")), None);
    assert_eq!(view(&cib_for_alice("read /cib\ndeny /cib")), None);
    assert_eq!(view(&cib_for_alice("read //nothing")), None);
    // With two `acls` sections, neither applies.
    let two =
        cib_for_alice("read /cib").to_text(Form::UNFORMATTED).replace("</acls>", "</acls><acls/>");
    assert_eq!(view(&Document::parse(two.as_bytes()).unwrap()), None);
}

#[test]
fn xpath_permissions_apply_to_the_elements_of_their_matches() {
    let seen = |permissions: &str| {
        let view = view(&cib_for_alice(permissions)).unwrap();
        // Leave out the `acls` section, which differs between the documents.
        view.split("<acls>").next().map(str::to_owned)
    };
    assert_eq!(seen("read /"), seen("read /cib"));
    assert_eq!(seen("read //comment()"), seen("read //primitive[@id='b']"));
    assert_eq!(seen("read //@uname"), seen("read //node"));
    assert_eq!(seen("read //primitive[2]"), seen("read //*[@id='b']"));
    assert_eq!(seen("read nothing | //node"), seen("read //node"));
    assert_eq!(view(&cib_for_alice("read count(//*)")), None);
}

#[test]
fn a_patch_leads_from_view_to_view() {
    let doc = cib_for_alice("read //primitive\ndeny //nvpair[@name='password']");
    let visible = |change: &dyn Fn(&mut Document)| {
        let (after, _) = changed(&doc, change);
        let acls = (alice(&doc), Acl::for_user(&after, "alice", &[]));
        match readable_patch((&doc, Some(&acls.0)), (&after, Some(&acls.1))) {
            ReadablePatch::Part(patch) => {
                let mut view = acls.0.readable_view(&doc).unwrap();
                apply(&mut view, patch.root(), ApplyChecks::default()).unwrap();
                assert!(view.same_as(&acls.1.readable_view(&after).unwrap()));
                Some(patch.to_text(Form::UNFORMATTED))
            }
            ReadablePatch::Nothing => None,
            ReadablePatch::Whole => panic!("something is hidden"),
        }
    };
    assert_eq!(visible(&|doc| set(doc, "a-secret", "value", "opensesame")), None);
    assert_eq!(visible(&|doc| set(doc, "1", "uname", "n2")), None);
    let text = visible(&|doc| set(doc, "a-role", "value", "Stopped")).unwrap();
    assert!(text.contains("Stopped") && !text.contains("digest"), "{text}");
    // An element that becomes readable appears as a creation.
    let text = visible(&|doc| set(doc, "a-secret", "name", "user")).unwrap();
    assert!(text.contains("operation=\"create\"") && text.contains("swordfish"), "{text}");
    let text = visible(&|doc| set(doc, "a-role", "name", "password")).unwrap();
    assert!(text.contains("operation=\"delete\"") && !text.contains("Started"), "{text}");
}

#[test]
fn a_user_with_full_read_access_gets_the_whole_patch() {
    let doc = cib_for_alice("read /cib");
    let (after, _) = changed(&doc, |doc| set(doc, "a-role", "value", "Stopped"));
    let acl = alice(&doc);
    let visible = readable_patch((&doc, Some(&acl)), (&after, Some(&acl)));
    assert!(matches!(visible, ReadablePatch::Whole));
    assert!(matches!(readable_patch((&doc, None), (&after, None)), ReadablePatch::Whole));
    let no_access = Acl::for_user(&doc, "bob", &[]);
    let visible = readable_patch((&doc, Some(&no_access)), (&after, Some(&no_access)));
    assert!(matches!(visible, ReadablePatch::Nothing));
}
