use std::io::Write;

use crate::{Document, Form, ParseOptions};

use super::{ReadError, RepairKind, read, read_argument};

const CAFE: &str = "<a b=\"caf\u{e9} \u{20ac}\"/>";

/// `printf '<a/>' | xz -0`
const XZ: &[u8] = b"\xfd\x37\x7a\x58\x5a\x00\x00\x04\xe6\xd6\xb4\x46\x02\x00\x21\x01\x0c\x00\
    \x00\x00\x8f\x98\x41\x9c\x01\x00\x03\x3c\x61\x2f\x3e\x00\xc4\x3d\x1d\xe9\
    \xc5\xd4\xcf\x5c\x00\x01\x1c\x04\x6f\x2c\x9c\xc1\x1f\xb6\xf3\x7d\x01\x00\
    \x00\x00\x00\x04\x59\x5a";

fn text_of(content: &[u8]) -> String {
    let parsed = read(content, ParseOptions::default());
    let parsed = parsed.unwrap_or_else(|error| panic!("{}: {error}", content.escape_ascii()));
    let text = parsed.document.to_text(Form::UNFORMATTED);
    Document::parse(text.as_bytes()).expect("the strict parser accepts what was read");
    text
}

fn error_text(content: &[u8]) -> String {
    match read(content, ParseOptions::default()) {
        Ok(_) => panic!("{} was accepted", content.escape_ascii()),
        Err(error) => error.to_string(),
    }
}

fn gzip(content: &[u8]) -> Vec<u8> {
    let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    encoder.write_all(content).unwrap();
    encoder.finish().unwrap()
}

#[test]
fn unambiguous_mistakes_are_repaired() {
    let cases = [
        ("\n \n<?xml version='1.0'?>\n<a/>", "<a/>"),
        ("<!-- c --><?xml version='1.0'?><a/>", "<a/>"),
        ("\u{feff}\u{feff}\u{200b}<a/>", "<a/>"),
        ("<!DOCTYPE xml><a/>", "<a/>"),
        ("<!doctype a SYSTEM 'x>y.dtd'><?style x?><a><?p?></a>", "<a/>"),
        ("<!DOCTYPE a [<!-- it's ]> --><!ENTITY e '<b>]'>]><a/>", "<a/>"),
        ("<a><!-- run --cleanup ---><b/></a>", "<a><!-- run - -cleanup - --><b/></a>"),
        ("<a b='x&y=1; && &lt;&#65;'/>", "<a b=\"x&amp;y=1; &amp;&amp; &lt;A\"/>"),
        ("<a b='1 < 2 > 0'>R&D ]]></a>", "<a b=\"1 &lt; 2 &gt; 0\"/>"),
        ("<a b='&'><![CDATA[<&--]]></a>", "<a b=\"&amp;\"><![CDATA[<&--]]></a>"),
        ("<a\u{a0}b='1'c='2' b='1'\\>", "<a b=\"1\" c=\"2\"/>"),
        ("<a>\u{c}<b/></a>\n:wq </a>\0\u{1a}", "<a><b/></a>"),
        ("<a><b><c x='1'>\n</b><d/></a>", "<a><b><c x=\"1\"/></b><d/></a>"),
        ("<cib><configuration/><status/>", "<cib><configuration/><status/></cib>"),
        ("<a xmlns='u' xmlns:xsi='v' xsi:schemaLocation='w' b='1'/>", "<a b=\"1\"/>"),
        ("<a xmlns:p='u'><p:b/></a>", "<a xmlns:p=\"u\"><p:b/></a>"),
    ];
    for (source, expected) in cases {
        assert_eq!(text_of(source.as_bytes()), expected, "{source}");
    }
}

#[test]
fn a_mistake_that_could_lose_an_element_is_refused_with_its_line() {
    let cases = [
        ("<a>\n<b/>", "line 2, column 5: the input may be truncated: <a> of line 1"),
        ("<cib><configuration/>", "line 1, column 22: the input may be truncated"),
        ("<a>\n<b>\n<c/>\n</a>", "line 4, column 1: found </a>, but <b> of line 2 is not closed"),
        ("<a></a>\n<b/>", "line 2, column 1: <b> comes after the end of the root element"),
        ("<a>\n<!-- x <b/> <!-- y --></a>", "line 2, column 1: the comment contains another"),
        ("<a>\n<!-- x <b/></a>", "line 2, column 1: the comment is not closed"),
        ("<a>\n<b x='1/>\n<c y='2'/></a>", "line 2, column 6: the value of attribute x is not"),
        ("<a x=1/>", "line 1, column 6: attribute x has no value in quotes"),
        ("<a x='1' x='2'/>", "line 1, column 10: attribute x"),
        ("<a <b/>", "line 1, column 4: the tag <a> is not closed"),
        ("<!DOCTYPE a\n<a/>", "line 1, column 1: the DOCTYPE is not closed"),
        ("<!DOCTYPE a [<!ENTITY e '<b/>'>]>\n<a>&e;</a>", "line 2, column 4: unknown entity &e;"),
        ("", "line 1, column 1: the document has no root element"),
    ];
    for (source, start) in cases {
        let error = error_text(source.as_bytes());
        assert!(error.starts_with(start), "{source}: {error}");
    }
}

#[test]
fn every_truncation_of_a_file_is_refused() {
    let source =
        "<!DOCTYPE a [<!-- \u{e9} -->]><?p x?><a b='\u{e9}&'><!-- -- --><![CDATA[x]]><c/></a>";
    for len in 0..source.len() {
        error_text(&source.as_bytes()[..len]);
    }
    text_of(source.as_bytes());
}

#[test]
fn only_an_argument_may_lack_the_end_tag_of_its_root() {
    let parsed = read_argument("<group id='g'>", ParseOptions::default()).unwrap();
    assert_eq!(parsed.document.to_text(Form::UNFORMATTED), "<group id=\"g\"/>");
    assert!(read_argument("<a><b><c/>", ParseOptions::default()).is_err());
    error_text(b"<group id='g'>");
}

#[test]
fn repairs_keep_line_numbers() {
    let source = b"\n<?xml version='1.0'?>\n<!DOCTYPE\nxml>\n<a b='&'/>";
    let parsed = read(source, ParseOptions::default()).unwrap();
    assert_eq!(parsed.document.root().line(), Some(5));
    assert_eq!(parsed.repairs.iter().map(|repair| repair.line).collect::<Vec<_>>(), [2, 3, 5]);
}

#[test]
fn the_bytes_decide_the_encoding_before_the_declaration_does() {
    let declared = |name: &str| format!("<?xml version='1.0' encoding='{name}'?>");
    let with = |name: &str, body: &[u8]| [declared(name).as_bytes(), body].concat();
    assert_eq!(text_of(&with("windows-1252", b"<a b='caf\xe9 \x80'/>")), CAFE);
    assert_eq!(text_of(&with("ISO-8859-15", b"<a b='caf\xe9 \xa4'/>")), CAFE);
    assert_eq!(text_of(&with("UTF-16", CAFE.as_bytes())), CAFE);
    assert_eq!(text_of(&with("no-such", b"<a/>")), "<a/>");
    assert!(error_text(&with("no-such", CAFE.as_bytes())).contains("\"NO-SUCH\" is not supported"));
    let wrong = declared("ISO-8859-1") + CAFE;
    for text in [format!("\u{feff}{wrong}"), wrong.clone()] {
        for unit in [u16::to_le_bytes, u16::to_be_bytes] {
            assert_eq!(text_of(&text.encode_utf16().flat_map(unit).collect::<Vec<_>>()), CAFE);
        }
        for unit in [u32::to_le_bytes, u32::to_be_bytes] {
            let bytes: Vec<_> = text.chars().map(u32::from).flat_map(unit).collect();
            assert_eq!(text_of(&bytes), CAFE);
        }
    }
    assert_eq!(text_of(format!("\u{feff}{wrong}").as_bytes()), CAFE);
    let guessed = read(b"<a\nb='caf\xe9'/>", ParseOptions::default()).unwrap();
    assert_eq!(guessed.document.root().attr("b"), Some("caf\u{e9}"));
    assert_eq!(
        (guessed.repairs[0].kind, guessed.repairs[0].line),
        (RepairKind::GuessedEncoding, 2)
    );
}

#[test]
fn compressed_content_is_read_up_to_the_limit() {
    assert_eq!(text_of(&[gzip(b"<a>"), gzip(b"</a>")].concat()), "<a/>");
    let mut bzip2 = bzip2::write::BzEncoder::new(Vec::new(), bzip2::Compression::fast());
    bzip2.write_all(b"<a/>").unwrap();
    assert_eq!(text_of(&bzip2.finish().unwrap()), "<a/>");
    assert_eq!(text_of(XZ), "<a/>");
    let packed = gzip(format!("<a>{}</a>", " ".repeat(10_000)).as_bytes());
    let small = ParseOptions { max_bytes: 1000, ..ParseOptions::default() };
    assert_eq!(read(&packed, small).unwrap_err(), ReadError::TooLarge { limit: 1000 });
    assert!(error_text(&packed[..packed.len() - 4]).starts_with("the gzip data is damaged"));
}

#[test]
fn the_fuzz_corpus_and_its_mutations_give_well_formed_xml_or_an_error() {
    let corpus: [&[u8]; 4] = [
        include_bytes!("../../../../../tests/fuzz/corpus/xml_file/mistakes"),
        include_bytes!("../../../../../tests/fuzz/corpus/xml_file/windows-1252"),
        include_bytes!("../../../../../tests/fuzz/corpus/xml_file/utf16"),
        include_bytes!("../../../../../tests/fuzz/corpus/xml_file/gzip"),
    ];
    for content in corpus {
        assert!(text_of(content).starts_with('<'));
        for at in 0..content.len() {
            let (before, after) = (&content[..at], &content[at + 1..]);
            let replaced = b"<>&\"-?\0\xc3".map(|byte| [before, &[byte], after].concat());
            for mutated in replaced.into_iter().chain([before.to_vec(), [before, after].concat()]) {
                if read(&mutated, ParseOptions::default()).is_ok() {
                    text_of(&mutated);
                }
            }
        }
    }
}
