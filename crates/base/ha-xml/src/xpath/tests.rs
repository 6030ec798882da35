use super::{Evaluation, Pattern, Value, XPath, XPathError, XPathNode};
use crate::{Document, NodeId, ParseOptions};

const CIB: &str = "<cib><configuration><resources>\
    <primitive id='a' type='x'><op id='a-1' n='1'/><op id='a-2' n='2'/></primitive>\
    <primitive id='b'><op id='b-1' n='3'/></primitive><!--c-->\
    </resources></configuration><status><lrm id='a'/></status></cib>";

fn eval(doc: &Document, text: &str) -> String {
    let shown = |value: Value<'_>| match value {
        Value::Bool(b) => b.to_string(),
        Value::Number(number) => super::number::write(number),
        Value::Text(text) => format!("'{text}'"),
        Value::Nodes(found) => {
            let texts = found.iter().map(|found| match found {
                super::XPathNode::Document => "/".to_owned(),
                super::XPathNode::Node(node) => node.xml_id().unwrap_or(node.name()).to_owned(),
                super::XPathNode::Attr(_, attr) => format!("@{}={}", attr.name, attr.value),
            });
            texts.collect::<Vec<_>>().join(" ")
        }
    };
    match XPath::parse(text).and_then(|xpath| xpath.evaluate(doc)) {
        Ok(value) => shown(value),
        Err(error) => format!("error: {error}"),
    }
}

#[test]
fn paths_select_in_document_order_with_and_without_the_index() {
    let cases = [
        ("/", "/"),
        ("/cib/configuration/resources/primitive[@id='a']", "a"),
        ("//primitive[@id='b']/op", "b-1"),
        ("//op[@n=2 or @id='b-1']", "a-2 b-1"),
        ("//op/..", "a b"),
        ("//op[1]", "a-1 b-1"),
        ("(//op)[2]", "a-2"),
        ("//primitive[last()]/@id", "@id=b"),
        ("//op[@id='b-1']/preceding::op", "a-1 a-2"),
        ("//op[@id='b-1']/ancestor::*", "cib configuration resources b"),
        ("//op[@id='a-2']/preceding-sibling::*[1]", "a-1"),
        ("//lrm | //primitive", "a b a"),
        ("//*[@id='a']", "a a"),
        ("//comment()", "#comment"),
        ("//primitive[not(@type)]", "b"),
        ("//primitive[op/@n > 2]", "b"),
        ("//@type", "@type=x"),
        ("//primitive[@id='zz']", ""),
        ("id('a')", ""),
        // There is no context node when a whole document is queried.
        ("cib", ""),
        (".//op | //lrm", "a"),
        ("count(*)", "0"),
        ("/self::node()[cib]/cib", "cib"),
    ];
    let mut doc = Document::parse(CIB.as_bytes()).unwrap();
    for (text, wanted) in cases {
        assert_eq!(eval(&doc, text), wanted, "{text}");
    }
    doc.index_ids(9);
    for (text, wanted) in cases {
        assert_eq!(eval(&doc, text), wanted, "{text} by the index");
    }
}

#[test]
fn functions_and_operators_are_those_of_the_core() {
    let options = ParseOptions::keeping_text();
    let doc =
        Document::parse_with(b"<a xml:lang='en-GB' n=' 7 '>x <b>y</b> z</a>", options).unwrap();
    let cases = [
        ("string(/a)", "'x y z'"),
        ("normalize-space('  p  q ')", "'p q'"),
        ("concat('a', 1 div 3, true())", "'a0.333333333333333true'"),
        ("substring('12345', 1.5, 2.6)", "'234'"),
        ("substring('12345', 0 div 0)", "''"),
        ("substring-before('1999/04', '/')", "'1999'"),
        ("substring-after('1999/04', '/')", "'04'"),
        ("translate('bar', 'abc', 'AB')", "'BAr'"),
        ("string-length('\u{e9}')", "1"),
        ("number(/a/@n) + 1", "8"),
        ("number('1e2')", "100"),
        ("number('x')", "NaN"),
        ("-(3) - -2", "-1"),
        ("7 mod -2", "1"),
        ("5 div 0", "Infinity"),
        ("round(-2.5)", "-2"),
        ("floor(-2.5) + ceiling(2.1)", "0"),
        ("sum(//@n)", "7"),
        ("count(//node())", "5"),
        ("name(/*)", "'a'"),
        ("local-name(//@n)", "'n'"),
        ("boolean(lang('en'))", "false"),
        ("count(//b[lang('en')])", "1"),
        ("1 < 2 and not(2 <= 1)", "true"),
        ("'a' = 'b' or 'a' != 'b'", "true"),
        ("//b = 'y'", "true"),
        ("//b != //b", "false"),
        ("//@n = true()", "true"),
        ("1000000 * 1000000", "1e+12"),
        ("0.000001", "1e-06"),
        ("0.00001", "0.00001"),
        ("2000000000", "2000000000"),
        ("2147483648 + 0.5", "2.1474836485e+09"),
        ("string(123456.789)", "'123456.789'"),
    ];
    for (text, wanted) in cases {
        assert_eq!(eval(&doc, text), wanted, "{text}");
    }
}

#[test]
fn unsupported_syntax_is_rejected_with_its_column() {
    let doc = Document::parse(b"<a/>").unwrap();
    let cases = [
        ("", "character 1: the name of an element or attribute is missing"),
        ("//a[", "character 5: the name of an element or attribute is missing"),
        ("//a[@b='c]", "character 8: a string literal is not closed"),
        ("foo()", "character 1: unknown function foo()"),
        ("count()", "character 1: count() does not take 0 arguments"),
        ("$x", "character 1: variables are not supported"),
        ("x:y", "character 1: namespace prefix x is not supported"),
        ("namespace::x", "character 1: axis namespace:: is not supported"),
        ("a b", "character 3: an operator is missing before b"),
        ("a]", "character 2: unexpected text after the end of the expression"),
        ("a#", "character 2: unexpected character '#'"),
        ("'a'/b", "a predicate or path step requires a node set"),
        ("1 | a", "expected a node set, found another type of value"),
    ];
    for (text, error) in cases {
        assert_eq!(eval(&doc, text), format!("error: {error}"), "{text}");
    }
}

#[test]
fn hostile_expressions_are_bounded() {
    let doc = Document::parse(CIB.as_bytes()).unwrap();
    let deep = "(".repeat(5000) + &")".repeat(5000);
    for text in [deep, "a[".repeat(3000), "-".repeat((1 << 20) + 1)] {
        assert!(XPath::parse(&text).unwrap_err().is_limit());
    }
    let costly = "//*".to_owned() + &"[//*".repeat(20) + &"]".repeat(20);
    let evaluation = Evaluation::new(&doc, 1_000_000);
    assert_eq!(evaluation.value(&XPath::parse(&costly).unwrap()), Err(XPathError::TooCostly));
}

#[test]
fn a_context_other_than_the_document_is_possible() {
    let doc = Document::parse(CIB.as_bytes()).unwrap();
    let primitive = doc.by_id("b").next().unwrap().id();
    let value = Evaluation::new(&doc, 1000).value_at(&XPath::parse("op/@n").unwrap(), primitive);
    assert!(matches!(value, Ok(Value::Nodes(found)) if found.len() == 1));
}

/// The nodes that a pattern selects, found by matching it against every node.
fn by_pattern(doc: &Document, pattern: &Pattern) -> Vec<NodeId> {
    let evaluation = Evaluation::new(doc, u64::MAX);
    let mut lines = std::collections::BTreeMap::<NodeId, Vec<super::PatternState>>::new();
    let mut selected = Vec::new();
    for node in std::iter::once(doc.root()).chain(doc.root().descendants()) {
        let above = node.parent().map_or_else(|| pattern.start(), |up| lines[&up.id()].clone());
        let line = pattern.enter(&evaluation, &above, node).unwrap();
        if pattern.selects(&line) {
            selected.push(node.id());
        }
        lines.insert(node.id(), line);
    }
    selected
}

#[test]
fn a_pattern_selects_what_the_expression_does() {
    let doc = Document::parse(CIB.as_bytes()).unwrap();
    let texts = [
        "/*",
        "//*",
        "/cib",
        "//primitive",
        "//op",
        "/cib//op",
        "//primitive/op",
        "//*[@id='b']",
        "//*[@id='b']//*",
        "//primitive[op]",
        "//op[@n='2']",
        "//@id",
        "//primitive/@*",
        "//primitive | //op",
        "/cib/descendant-or-self::*",
        "//*[not(@id)]",
        "//*[count(*) > 1]",
        "/descendant-or-self::node()/child::op",
        "//*/*/*",
        "//nothing",
        "//*[..//op]",
        "/cib/*/self::resources",
        "//*[name()='op' or @id='a']",
    ];
    for text in texts {
        let xpath = XPath::parse(text).unwrap();
        let pattern = xpath.pattern().unwrap_or_else(|| panic!("{text} is no pattern"));
        let owner = |found: XPathNode<'_>| match found {
            XPathNode::Document => panic!("{text} selects the document"),
            XPathNode::Node(node) | XPathNode::Attr(node, _) => node.id(),
        };
        let mut expected: Vec<NodeId> =
            xpath.select(&doc).unwrap().into_iter().map(owner).collect();
        expected.dedup();
        assert_eq!(by_pattern(&doc, &pattern), expected, "{text}");
    }
}

#[test]
fn positional_and_non_descending_paths_are_not_patterns() {
    for text in [
        "/",
        "//op[1]",
        "//op[last()]",
        "//op/..",
        "//comment()",
        "1",
        "//op[1]/@n",
        "//@id[.='a']",
        "(//op)[1]",
        "//op/following::op",
        "//node()",
        "cib",
    ] {
        assert!(XPath::parse(text).unwrap().pattern().is_none(), "{text}");
    }
}

#[test]
fn long_and_nested_expressions_select_their_matches() {
    let doc = Document::parse(CIB.as_bytes()).unwrap();
    let union: String = (0..5000).map(|n| format!("//op[@id='x{n}'] | ")).collect();
    assert_eq!(eval(&doc, &format!("//lrm | {union}//op | //op[@n=1]")), "a-1 a-2 b-1 a");
    let any: String = (0..20_000).map(|n| format!("@id='x{n}' or ")).collect();
    assert_eq!(eval(&doc, &format!("//op[{any}@id='b-1']")), "b-1");
    let nested = format!("//op[{}@n=2{}]", "(".repeat(100), " or @x)".repeat(100));
    assert_eq!(eval(&doc, &nested), "a-2");
    assert_eq!(eval(&doc, "(1 + 2) * 3 - 2 * 2"), "5");
    assert_eq!(eval(&doc, "(//op/@n | //@type) = 3"), "true");
}

#[test]
fn expressions_for_elements_are_known_by_their_form() {
    let only_elements = |text| XPath::parse(text).unwrap().selects_only_elements();
    assert!(only_elements("//a[@b] | /c/*"));
    for text in ["//a/@b", "//a | //@b", "//text()", "//comment()", "//node()", "(//@b)[1]"] {
        assert!(!only_elements(text), "{text}");
    }
}
