use super::{Escaping, push_text, push_value};
use crate::{Document, Form, ParseOptions};

fn value(text: &str, escaping: Escaping) -> String {
    let mut out = String::new();
    push_value(&mut out, text, escaping);
    out
}

#[test]
fn values_are_escaped_as_either_pacemaker_does() {
    let text = "<>&\"'\t\n\r\u{7f} x";
    assert_eq!(value(text, Escaping::Current), "&lt;&gt;&amp;&quot;'&#x09;&#x0A;&#x0D;&#x7F; x");
    assert_eq!(value(text, Escaping::Legacy), "&lt;&gt;&amp;&quot;&apos;    \\n\\r\\177 x");
    assert_eq!(value("<\u{e9}<", Escaping::Current), "&lt;\u{e9}&lt;");
    assert_eq!(value("<\u{e9}<", Escaping::Legacy), "&lt;\u{e9}<");
    assert_eq!(value("'\u{e9}<", Escaping::Octal), "&apos;\\37777777703\\37777777651&lt;");
}

#[test]
fn text_is_escaped_by_the_current_form_alone() {
    let text = |escaping| {
        let mut out = String::new();
        push_text(&mut out, "<a> & \"\n\r", escaping);
        out
    };
    assert_eq!(text(Escaping::Current), "&lt;a&gt; &amp; \"\n&#x0D;");
    assert_eq!(text(Escaping::Legacy), "<a> & \"\n\r");
}

#[test]
fn formatted_text_has_one_node_a_line() {
    let source = b"<a x='1'><!--c--><b>t</b><d/></a>";
    let doc = Document::parse_with(source, ParseOptions::keeping_text()).unwrap();
    let lines = "<a x=\"1\">\n  <!--c-->\n  <b>\n  </b>\n  <d/>\n</a>\n";
    assert_eq!(doc.to_text(Form::FORMATTED), lines);
    let lines = "<a x=\"1\">\n  <!--c-->\n  <b>\n    t\n  </b>\n  <d/>\n</a>\n";
    assert_eq!(doc.to_text(Form::FORMATTED.with_text()), lines);
    let mut deep = String::new();
    doc.root().child("d").unwrap().write_at(Form::FORMATTED, 40, &mut deep);
    assert_eq!(deep, format!("{}<d/>\n", " ".repeat(80)));
}

#[test]
fn a_filtered_form_leaves_out_who_changed_it() {
    let doc = Document::parse(b"<a update-user='x' b='1' crm-debug-origin='y'/>").unwrap();
    assert_eq!(doc.to_text(Form::UNFORMATTED.filtered()), "<a b=\"1\"/>");
}

#[test]
fn a_cdata_section_that_contains_its_terminator_is_split() {
    let text = "<a><![CDATA[x]]]]><![CDATA[><b/>]]></a>";
    let doc = Document::parse_with(text.as_bytes(), ParseOptions::keeping_text()).expect("XML");
    assert_eq!(doc.root().text(), "x]]><b/>");
    assert_eq!(doc.to_text(Form::UNFORMATTED.with_text()), text);
}
