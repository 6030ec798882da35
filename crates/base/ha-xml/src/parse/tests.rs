use super::ParseOptions;
use crate::{Document, Form};

fn round_trip(source: &str) -> String {
    Document::parse(source.as_bytes()).unwrap().to_text(Form::UNFORMATTED)
}

fn round_trip_with_text(source: &str) -> String {
    let doc = Document::parse_with(source.as_bytes(), ParseOptions::keeping_text()).unwrap();
    doc.to_text(Form::UNFORMATTED.with_text())
}

fn error_text(source: &str) -> String {
    Document::parse(source.as_bytes()).unwrap_err().to_string()
}

#[test]
fn attributes_keep_their_order_and_values_are_decoded() {
    let doc = Document::parse(b"<a z='1' b=\"&lt;&#x41;&#66;&quot;'\" c='x\ty\r\nz'/>").unwrap();
    let attrs: Vec<_> = doc.root().attrs().map(|a| (a.name, a.value)).collect();
    assert_eq!(attrs, [("z", "1"), ("b", "<AB\"'"), ("c", "x y z")]);
}

#[test]
fn comments_and_sections_stay_and_what_is_beside_the_root_goes() {
    let source =
        "<?xml version='1.0'?><!-- o --><a><!-- c --><?pi x?><![CDATA[<]]></a><!-- p -->\n";
    assert_eq!(round_trip(source), "<a><!-- c --><![CDATA[<]]></a>");
}

#[test]
fn adjacent_cdata_sections_are_merged() {
    let touching =
        "<a><![CDATA[x]]><![CDATA[]]><![CDATA[<\r\n]]><b/><![CDATA[y]]> <![CDATA[z]]></a>";
    assert_eq!(round_trip(touching), "<a><![CDATA[x<\n]]><b/><![CDATA[y]]><![CDATA[z]]></a>");
    let many = "<![CDATA[x]]>".repeat(200_000);
    assert_eq!(round_trip(&format!("<a>{many}</a>")).len(), 200_000 + "<a><![CDATA[]]></a>".len());
}

#[test]
fn character_data_is_dropped_or_kept_by_libxml2s_rule_for_blanks() {
    assert_eq!(round_trip("<a> x <b/></a>"), "<a><b/></a>");
    assert_eq!(round_trip_with_text("<a> <b/>\n <c/> </a>"), "<a><b/><c/></a>");
    assert_eq!(round_trip_with_text("<a>\r\n<b/>\r\n<c/></a>"), "<a><b/><c/></a>");
    assert_eq!(round_trip_with_text("<a> </a>"), "<a> </a>");
    assert_eq!(round_trip_with_text("<a>x <b/> </a>"), "<a>x <b/> </a>");
    assert_eq!(round_trip_with_text("<a>x&amp;<b/>\r\ny</a>"), "<a>x&amp;<b/>\ny</a>");
    assert_eq!(round_trip_with_text("<a>&#32;<b/></a>"), "<a> <b/></a>");
}

#[test]
fn errors_report_their_position() {
    let cases = [
        ("<a>\n  <b x='1' x='2'/></a>", "line 2, column 12: attribute x is repeated"),
        ("<a x=1/>", "line 1, column 5: attribute x has no value in quotes"),
        ("<a x='1'y='2'/>", "line 1, column 9: white space is missing before an attribute"),
        ("<a x='<'/>", "line 1, column 7: < in an attribute's value; write &lt;"),
        (
            "<a x='\u{e9}&e;'/>",
            "line 1, column 8: unknown entity &e; (use lt, gt, amp, quot, apos or a numeric \
             reference)",
        ),
        (
            "<a>&e;</a>",
            "line 1, column 4: unknown entity &e; (use lt, gt, amp, quot, apos or a numeric \
             reference)",
        ),
        (
            "<a x='&#0;'/>",
            "line 1, column 7: &#0; refers to a character that is not allowed in XML",
        ),
        ("<a x='&#xZ;'/>", "line 1, column 7: &#xZ; is not a valid character reference"),
        ("<a x='& y'/>", "line 1, column 7: unescaped &; write &amp;"),
        ("<a>& y</a>", "line 1, column 4: unescaped &; write &amp;"),
        ("<a>]]></a>", "line 1, column 4: ]]> in character data; write ]]&gt;"),
        ("<a>\u{1}</a>", "line 1, column 4: character U+0001 is not allowed in XML"),
        (
            "<!DOCTYPE a [<!ENTITY e 'x'>]><a/>",
            "line 1, column 1: a document type is not accepted; remove the <!DOCTYPE ...>",
        ),
        ("<a/><b/>", "line 1, column 5: more than one root element"),
        ("<a/>x", "line 1, column 5: text outside of the root element"),
        ("x<a/>", "line 1, column 1: text outside of the root element"),
        ("", "line 1, column 1: the document has no root element"),
        ("<a><b></b>", "line 1, column 11: the document ends before <a> is closed"),
        ("<1a/>", "line 1, column 2: \"1a\" is not a valid XML name"),
        ("<a 1='x'/>", "line 1, column 4: \"1\" is not a valid XML name"),
        (
            "<a/><?xml version='1.0'?>",
            "line 1, column 5: the XML declaration must be at the very start",
        ),
        ("<a><!-- -- --></a>", "line 1, column 9: forbidden string `--` was found in a comment"),
    ];
    for (source, error) in cases {
        assert_eq!(error_text(source), error, "{source}");
    }
    assert!(error_text("<a></b>").starts_with("line 1, column 4: "));
    assert!(error_text("<a").starts_with("line 1, column 1: "));
}

#[test]
fn encodings_are_taken_as_declared() {
    let latin = b"<?xml version=\"1.0\" encoding=\"ISO-8859-1\"?><a x=\"\xe9\"/>";
    assert_eq!(Document::parse(latin).unwrap().root().attr("x"), Some("\u{e9}"));
    let utf16: Vec<u8> = std::iter::once(0xfeff)
        .chain("<a x='\u{20ac}'/>".encode_utf16())
        .flat_map(u16::to_le_bytes)
        .collect();
    assert_eq!(Document::parse(&utf16).unwrap().root().attr("x"), Some("\u{20ac}"));
    assert_eq!(Document::parse(b"\xef\xbb\xbf<a/>").unwrap().root().name(), "a");
    let error = Document::parse(b"<?xml version='1.0' encoding='koi8-r'?><a/>").unwrap_err();
    assert_eq!(error.reason, "encoding \"KOI8-R\" is not supported; use UTF-8");
    let error = Document::parse(b"<a>\n\xff</a>").unwrap_err();
    assert_eq!((error.line, error.column), (2, 1));
}

#[test]
fn limits_hold() {
    let deep = |levels: usize| "<a>".repeat(levels) + &"</a>".repeat(levels);
    assert!(Document::parse(deep(256).as_bytes()).is_ok());
    assert!(error_text(&deep(257)).ends_with("elements nested deeper than 256 levels"));
    let wide = |attrs: usize| {
        let attrs: String = (0..attrs).map(|i| format!(" a{i}='{i}'")).collect();
        format!("<r><x{attrs}/><y b='1'/></r>")
    };
    assert_eq!(round_trip(&wide(1024)).len(), wide(1024).len());
    assert!(error_text(&wide(1025)).ends_with("too many attributes (1025) in one element"));
    let options = ParseOptions { max_bytes: 3, ..ParseOptions::default() };
    assert!(Document::parse_with(b"<a/>", options).is_err());
}

#[test]
fn attributes_of_many_elements_lie_across_many_pages() {
    let elements: String = (0..5000).map(|i| format!("<e id=\"{i}\" b=\"x\" c=\"y\"/>")).collect();
    let source = format!("<r>{elements}</r>");
    assert_eq!(round_trip(&source), source);
}

#[test]
fn lines_are_those_of_the_end_of_the_start_tag() {
    let doc = Document::parse(b"<a>\n<b\n x='1'/>\n</a>").unwrap();
    assert_eq!(doc.root().line(), Some(1));
    assert_eq!(doc.root().child("b").unwrap().line(), Some(3));
}

#[test]
fn a_second_byte_order_mark_is_rejected() {
    let error = Document::parse("\u{feff}\u{feff}<b><a n='1'/>]</b>".as_bytes()).unwrap_err();
    assert!(error.reason.contains("byte order mark"), "{error}");
}
