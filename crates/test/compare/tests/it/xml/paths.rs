//! XPath expressions select the same nodes as in libxml2.

use compare::xml::random::{DocumentFeatures, Rng, cib, xpath};
use ha_xml::xpath::{Value, XPath, XPathNode};
use ha_xml::{Document, Form, NodeRef};

use super::reference::{InputDir, run, seeds};

/// Reads one expression per line, and prints the positions of the nodes that each selects.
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

fn position_path(node: NodeRef<'_>) -> String {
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
            let paths = found.iter().filter_map(|found| match found {
                // lxml does not return the document node.
                XPathNode::Document => None,
                XPathNode::Node(node) => Some(position_path(*node)),
                XPathNode::Attr(node, attr) => {
                    Some(format!("{}/@{}", position_path(*node), attr.name))
                }
            });
            paths.collect::<Vec<_>>().join(" ")
        }
        value => panic!("{text}: {value:?}"),
    }
}

#[test]
fn the_same_is_selected_with_and_without_the_index() {
    let directory = InputDir::new();
    let features = DocumentFeatures { specials: false, comments: true, twins: true };
    for seed in seeds(12) {
        let mut rng = Rng::new(seed);
        let mut doc = cib(&mut rng, features);
        let expressions: Vec<String> = (0..100).map(|_| xpath(&mut rng)).collect();
        let path = directory.file("cib.xml", &doc.to_text(Form::UNFORMATTED));
        let output = run("/usr/bin/python3", &["-c", PYTHON, &path], &expressions.join("\n"));
        let theirs: Vec<&str> = output.out.lines().collect();
        assert_eq!(theirs.len(), expressions.len(), "{}", output.err);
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
