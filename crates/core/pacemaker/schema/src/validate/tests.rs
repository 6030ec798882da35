use ha_xml::{Form, ParseOptions};

use super::*;

const VERSION: Version = Version::new(3, 9);

/// A CIB with this content in its `resources` section.
fn with_resources(resources: &str) -> Document {
    let text = format!(
        "<cib admin_epoch=\"0\" epoch=\"0\" num_updates=\"0\"><configuration><crm_config/><nodes/>\n\
         <resources>{resources}</resources>\n<constraints/></configuration><status/></cib>"
    );
    Document::parse(text.as_bytes()).unwrap()
}

fn messages_with_text(resources: &str) -> Vec<String> {
    let text = format!(
        "<cib admin_epoch='0' epoch='0' num_updates='0'><configuration><crm_config/><nodes/>\n\
        <resources>{resources}</resources><constraints/></configuration><status/></cib>"
    );
    let document = Document::parse_with(text.as_bytes(), ParseOptions::keeping_text()).unwrap();
    let found = Validator::new(VERSION).validate(&document);
    found.err().unwrap_or_default().iter().map(ToString::to_string).collect()
}

fn messages(resources: &str) -> Vec<String> {
    let found = Validator::new(VERSION).validate(&with_resources(resources));
    found.err().unwrap_or_default().iter().map(ToString::to_string).collect()
}

#[test]
fn messages_give_the_location_the_error_and_the_expected_content() {
    assert_eq!(
        messages("<primitive id=\"vip\" class=\"ocf\" type=\"IPaddr2\"/>"),
        [
            "Entity: line 2: element primitive: Relax-NG validity error : primitive vip lacks attribute provider"
        ]
    );
    assert_eq!(
        messages(
            "<group id=\"g\" colour=\"red\"><primitive id=\"a\" class=\"lsb\" type=\"t\"/></group>"
        ),
        [
            "Entity: line 2: element group: Relax-NG validity error : Invalid attribute colour for element \
          group g (allowed: description, id)"
        ]
    );
    assert_eq!(
        messages("<group id=\"g\"/>"),
        ["Entity: line 2: element group: Relax-NG validity error : group g lacks child element \
          primitive"]
    );
    assert_eq!(
        messages("<primitive id=\"a\" class=\"upstairs\" type=\"t\"/>"),
        [
            "Entity: line 2: element primitive: Relax-NG validity error : Invalid value \"upstairs\" of attribute \
          class of primitive a: it must be ocf, or one of lsb, heartbeat, stonith, upstart, service, systemd, nagios"
        ]
    );
    assert_eq!(
        messages("<clone id=\"c\"><bundle id=\"b\"/></clone>"),
        [
            "Entity: line 2: element bundle: Relax-NG validity error : Did not expect element bundle b there: \
          clone c may contain group, instance_attributes, meta_attributes, primitive"
        ]
    );
    // This needs a parser that keeps text. The daemons and tools drop it, as Pacemaker does.
    let kept = with_resources("stray<primitive id=\"a\" class=\"lsb\" type=\"t\"/>")
        .to_text(Form::FORMATTED);
    assert!(!kept.contains("stray"));
    assert_eq!(
        messages_with_text("stray<primitive id=\"a\" class=\"lsb\" type=\"t\"/>"),
        ["Entity: line 2: element resources: Relax-NG validity error : resources must not \
             contain text"]
    );
}

#[test]
fn errors_are_reported_in_document_order() {
    let found =
        messages("<primitive id=\"a\" class=\"lsb\"/>\n<group id=\"b\" x=\"1\"/>\n<clone/>");
    let lines: Vec<_> = found.iter().map(|text| &text[..15]).collect();
    assert_eq!(lines, ["Entity: line 2:", "Entity: line 3:", "Entity: line 4:"]);
}

#[test]
fn an_id_is_given_once_and_a_reference_leads_somewhere() {
    let duplicates = messages(
        "<primitive id=\"a\" class=\"lsb\" type=\"t\"/><primitive id=\" a \" class=\"lsb\" type=\"t\"/>",
    );
    assert_eq!(
        duplicates,
        ["Entity: line 2: element primitive: Relax-NG validity error : ID a already defined by \
          /cib/configuration/resources/primitive[@id='a']"]
    );
    assert_eq!(
        messages("<primitive id=\"a\" template=\"nowhere\"/>"),
        [
            "Entity: line 2: element primitive: validity error : IDREF attribute template references an \
          unknown ID \"nowhere\""
        ]
    );
    assert!(
        messages(
            "<template id=\"t\" class=\"lsb\" type=\"t\"/><primitive id=\"a\" template=\"t\"/>"
        )
        .is_empty()
    );
}

#[test]
fn a_referenced_element_cannot_be_removed() {
    let mut document = with_resources(
        "<template id=\"t\" class=\"lsb\" type=\"t\"/><primitive id=\"a\" template=\"t\"/>",
    );
    let mut validator = Validator::new(VERSION);
    let names = validator.validate(&document).unwrap();
    document.begin();
    let resources = document.root().child("configuration").unwrap().child("resources").unwrap();
    let template = resources.child("template").unwrap().id();
    let primitive = resources.child("primitive").unwrap().id();
    document.remove(template).unwrap();
    let changes = document.changes().unwrap().clone();
    let found = validator.validate_changes(&names, &document, &changes).unwrap_err();
    assert_eq!((found[0].node, found[0].kind), (primitive, ViolationKind::Reference));
    // The reference and its target may be removed together.
    document.remove(primitive).unwrap();
    let changes = document.changes().unwrap().clone();
    assert!(validator.validate_changes(&names, &document, &changes).is_ok());
}

#[test]
fn the_status_section_is_not_validated() {
    let text = "<cib admin_epoch='0' epoch='0' num_updates='0'><configuration><crm_config/><nodes/><resources/>\
        <constraints/></configuration><status><x id='1' y='z'>text<x id='1' template='q'/></x></status></cib>";
    assert!(Validator::new(VERSION).validate(&Document::parse(text.as_bytes()).unwrap()).is_ok());
}

#[test]
fn violations_are_limited() {
    let many: String = (0..200).map(|n| format!("<clone id=\"c{n}\"/>")).collect();
    assert_eq!(messages(&many).len(), MAX_VIOLATIONS);
    let other = Document::parse(b"<html/>").unwrap();
    let found = Validator::new(VERSION).validate(&other).unwrap_err();
    assert_eq!(found[0].message, "The root element is html, not cib");
}
