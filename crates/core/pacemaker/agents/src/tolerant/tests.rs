use ha_xml::{Document, Form};

use super::recover;
use crate::{Metadata, Standard};

/// Metadata with a marker at each place where the tests insert an error.
const AGENT: &str = r#"@before<resource-agent name="a" @attribute>
<version>1.1</version>@element
<longdesc lang="en">@text</longdesc>
<parameters>
<parameter name="p" reloadable="1"><shortdesc lang="en">@text</shortdesc>@element
<content type="string" @attribute/></parameter>
<parameter name="q"><content type="string"/></parameter>
</parameters>
<actions>
<action name="off" @attribute/>@element
<action name="reboot"/>
<action name="reload-agent"/>
</actions>
</resource-agent>@after"#;

fn with(marker: &str, error: &str) -> String {
    let markers = ["@before", "@attribute", "@element", "@text", "@after"];
    markers.iter().fold(AGENT.replace(marker, error), |text, other| text.replace(other, ""))
}

/// Checks that everything the cluster acts on was read.
fn assert_complete(text: &str) {
    let metadata = Metadata::parse(Standard::Ocf, text).expect(text).metadata;
    let actions: Vec<&str> = metadata.actions.iter().map(|action| &*action.name).collect();
    assert_eq!(actions, ["off", "reboot", "reload-agent"], "{text}");
    let parameters: Vec<_> = metadata.parameters.iter().map(|p| (&*p.name, p.reloadable)).collect();
    assert_eq!(parameters, [("p", true), ("q", false)], "{text}");
    assert!(metadata.supports_reload_agent() && metadata.ocf_version == "1.1", "{text}");
}

fn longdesc(output: &[u8]) -> String {
    let document = recover(output).expect("an element").document;
    document.root().child("longdesc").expect("a description").text()
}

#[test]
fn well_formed_metadata_needs_no_repair() {
    let text = with("@before", "<?xml version='1.0'?><!DOCTYPE resource-agent SYSTEM 'ra.dtd'>");
    assert_complete(&text);
    assert_eq!(recover(text.as_bytes()).expect("XML").repair, None);
}

#[test]
fn output_around_the_document_is_skipped() {
    for before in [
        "\u{feff}\n  <?xml version='1.0' encoding='nonsense'?>",
        "warning: <stdin> is not a terminal & more\n",
        "<?xml version='1.0'>",
        "<!DOCTYPE resource-agent [<!ENTITY a 'b'>]>",
        "<!-- <resource-agent name='old'/> -- -->",
    ] {
        assert_complete(&with("@before", before));
    }
    for after in ["\nSuccess", "<resource-agent><action name='on'/></resource-agent>", "\0<"] {
        assert_complete(&with("@after", after));
    }
}

#[test]
fn errors_in_descriptions_hide_nothing() {
    for text in [
        "a & b",
        "a < b",
        "&nbsp;&#1;&#x;",
        "-o <action> <parameters>",
        "<br>",
        "</b>",
        "]]>",
        "<!-",
    ] {
        let agent = with("@text", text);
        assert_complete(&agent);
        assert_eq!(longdesc(agent.as_bytes()), text);
    }
}

#[test]
fn errors_in_tags_hide_nothing() {
    for attribute in
        ["name='other'", "a='<b> & c'", "a=1", "a", "a='1'b='2'", "a=\"the \"best\" one\"", "a='1"]
    {
        assert_complete(&with("@attribute", attribute));
    }
    for element in ["<!-- --help -->", "<!-- open", "<![CDATA[", "<x>", "</x>", "<", "<x", "&"] {
        assert_complete(&with("@element", element));
    }
}

#[test]
fn missing_and_misspelled_end_tags_hide_nothing() {
    let text = with("@text", "text");
    for name in ["version", "longdesc", "shortdesc", "parameter", "parameters", "actions"] {
        let end = format!("</{name}>");
        assert_complete(&text.replace(&end, ""));
        assert_complete(&text.replace(&end, &format!("</{name}x>")));
    }
    assert_complete(&text.replace("/>", ">"));
    let truncated = text.replace("</resource-agent>", "");
    assert_complete(&truncated);
    assert_eq!(
        recover(truncated.as_bytes()).expect("XML").repair,
        Some("it ends inside an element")
    );
}

#[test]
fn references_are_decoded_and_entities_are_not_expanded() {
    let text = "<!DOCTYPE a [<!ENTITY e 'x'><!ENTITY f SYSTEM 'file:///nowhere'>]><resource-agent>\
                <longdesc>&e;&f;&lt;&#65;&#x42;<![CDATA[&lt;]]><!-- c --></longdesc>";
    assert_eq!(longdesc(text.as_bytes()), "&e;&f;<AB&lt;");
}

#[test]
fn wrong_encodings_are_read() {
    let latin1 = b"<resource-agent><longdesc>caf\xe9 \xc3\xa9\x01\r\nx</longdesc>";
    assert_eq!(longdesc(latin1), "caf\u{e9} \u{e9}\nx");
    let utf16 = "\u{feff}<resource-agent><longdesc>x".encode_utf16().flat_map(u16::to_le_bytes);
    assert_eq!(longdesc(&utf16.collect::<Vec<_>>()), "x");
}

#[test]
fn the_result_is_always_well_formed() {
    let whole = with("@text", "\u{e9} &amp; <b>");
    for cut in 0..whole.len() {
        let mut damaged = whole.clone().into_bytes();
        damaged.remove(cut);
        for output in [&whole.as_bytes()[..cut], &damaged[..]] {
            let Ok(recovered) = recover(output) else { continue };
            let text = recovered.document.to_text(Form::UNFORMATTED.with_text());
            assert!(Document::parse(text.as_bytes()).is_ok(), "{text}");
        }
    }
}

#[test]
fn size_and_depth_are_bounded() {
    let deep = "<resource-agent>".to_owned() + &"<x>".repeat(1000) + "<action name='reboot'/>";
    let read = Metadata::parse(Standard::Other, &deep).expect("repaired");
    assert!(read.metadata.action("reboot").is_some());
    let error = recover(&vec![b' '; (4 << 20) + 1]).expect_err("too large");
    assert_eq!(error.to_string(), "Metadata is larger than the limit of 4194304 bytes");
}
