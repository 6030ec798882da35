//! What expressions select is what libxml2 selects.

use compare::xml::random::{Rng, Taste, cib, xpath};
use ha_xml::xpath::{Value, XPath, XPathNode};
use ha_xml::{Document, Form, NodeRef};

use super::reference::{Folder, run, seeds};

/// Reads expressions, one a line, and prints where what they select stands.
const PYTHON: &str = r"
import sys
from lxml import etree
def place(node):
    steps = []
    while node is not None:
        parent = node.getparent()
        steps.append(str(0 if parent is None else parent.index(node)))
        node = parent
    return '.'.join(reversed(steps))
def shown(item):
    return place(item.getparent()) + '/@' + item.attrname if isinstance(item, str) else place(item)
evaluate = etree.XPathDocumentEvaluator(etree.parse(sys.argv[1]))
for line in sys.stdin.read().splitlines():
    value = evaluate(line)
    print(' '.join(map(shown, value)) if isinstance(value, list) else '%g' % value)
";

fn place(node: NodeRef<'_>) -> String {
    let mut steps: Vec<String> = node.ancestors().map(|n| n.position().to_string()).collect();
    steps.reverse();
    steps.push(node.position().to_string());
    steps.join(".")
}

fn ours(doc: &Document, text: &str) -> String {
    let value = XPath::parse(text).and_then(|xpath| xpath.evaluate(doc));
    match value.unwrap_or_else(|error| panic!("{text}: {error}")) {
        Value::Number(number) => number.to_string(),
        Value::Nodes(found) => {
            let places = found.iter().filter_map(|found| match found {
                // lxml does not give the document out.
                XPathNode::Document => None,
                XPathNode::Node(node) => Some(place(*node)),
                XPathNode::Attr(node, attr) => Some(format!("{}/@{}", place(*node), attr.name)),
            });
            places.collect::<Vec<_>>().join(" ")
        }
        value => panic!("{text}: {value:?}"),
    }
}

#[test]
fn the_same_is_selected_with_and_without_the_index() {
    let folder = Folder::new();
    let taste = Taste { specials: false, comments: true, twins: true };
    for seed in seeds(12) {
        let mut rng = Rng::new(seed);
        let mut doc = cib(&mut rng, taste);
        let expressions: Vec<String> = (0..100).map(|_| xpath(&mut rng)).collect();
        let path = folder.file("cib.xml", &doc.to_text(Form::UNFORMATTED));
        let ran = run("/usr/bin/python3", &["-c", PYTHON, &path], &expressions.join("\n"));
        let theirs: Vec<&str> = ran.out.lines().collect();
        assert_eq!(theirs.len(), expressions.len(), "{}", ran.err);
        for indexed in [false, true] {
            if indexed {
                doc.index_ids(seed);
            }
            for (text, theirs) in expressions.iter().zip(&theirs) {
                assert_eq!(ours(&doc, text), **theirs, "seed {seed}, index {indexed}: {text}");
            }
        }
    }
}
