//! A copy that receives only deltas stays equal to its original.

use super::*;
use crate::Form;

fn sent(document: &Document) -> Document {
    Document::parse(document.to_text(Form::UNFORMATTED).as_bytes()).unwrap()
}

fn baseline(document: &Document) -> Baseline {
    Baseline { tag: "7".into(), document: document.snapshot() }
}

fn tree() -> Document {
    let branch = format!("<b x='1'><!--c-->{}</b>", "<c y='2' z='3'/>".repeat(20));
    Document::parse(format!("<a>{}</a>", branch.repeat(20)).as_bytes()).unwrap()
}

/// Some edits do not apply to the chosen node, and then change nothing.
fn edit(doc: &mut Document, random: usize) {
    let before = doc.snapshot();
    let node = before.root().descendants().nth(random / 8 % (before.count() - 1)).unwrap();
    let (id, parent) = (node.id(), node.parent().unwrap().id());
    match random % 8 {
        0 | 1 => _ = doc.remove(id),
        2 | 3 => _ = doc.insert_copy(parent, Some(id), node),
        4 => _ = doc.reorder(id, None),
        5 => _ = doc.remove_attr(id, "y"),
        6 => _ = doc.add_element(id, "d"),
        _ => _ = doc.set_attr(id, "y", &format!("<\t\n\"é{random}")),
    }
}

#[test]
fn a_copy_follows_random_edits() {
    let (mut original, mut state, mut deltas) = (tree(), 1_usize, 0);
    let mut copy = sent(&original);
    for _ in 0..500 {
        let before = baseline(&original);
        for _ in 0..4 {
            state = state * 48_271 % 0x7fff_ffff;
            edit(&mut original, state);
        }
        copy = match before.delta_to(&original).inspect(|_| deltas += 1) {
            Some(delta) => baseline(&copy).apply(copy.root().id(), sent(&delta).root()).unwrap(),
            None => sent(&original),
        };
        assert!(copy.same_as(&original));
    }
    assert!(deltas > 450, "{deltas}");
}

#[test]
fn a_copy_frees_replaced_text() {
    let (mut original, mut copy) = (tree(), tree());
    for round in 0..400 {
        let before = baseline(&original);
        original.set_attr(original.root().id(), "v", &format!("{round:050000}")).unwrap();
        let delta = before.delta_to(&original).unwrap();
        assert_eq!(delta.count(), 3);
        copy = baseline(&copy).apply(copy.root().id(), delta.root()).unwrap();
    }
    assert!(copy.same_as(&original) && copy.memory() < 3 << 20, "{}", copy.memory());
}

#[test]
fn a_delta_that_does_not_fit_is_refused() {
    let base = baseline(&Document::parse(b"<a><b/></a>").unwrap());
    let is_applied = |tag: &str, nodes: u32, at: &str| {
        let text = format!("<d base='{tag}' nodes='{nodes}'><remove at='{at}'/></d>");
        let delta = Document::parse(text.as_bytes()).unwrap();
        base.apply(base.document.root().id(), delta.root()).is_ok()
    };
    assert!(is_applied("7", 0, "0"));
    assert!(!is_applied("8", 0, "0") && !is_applied("7", 1, "0"));
    assert_eq!(["", "1", "1 0", "x"].map(|at| is_applied("7", 0, at)), [false; 4]);
}

#[test]
fn a_shared_element_is_a_document_of_its_own() {
    let whole = tree();
    let element = whole.root().elements().nth(3).unwrap();
    let (shared, copied) = (Document::sharing_node(element), Document::from_node(element));
    assert!(shared.same_as(&copied) && whole.same_as(&tree()));
    assert_eq!((shared.count(), shared.root().path()), (copied.count(), copied.root().path()));
}
