use crate::{Document, EditError, Form, Kind};

fn doc(source: &str) -> Document {
    Document::parse(source.as_bytes()).unwrap()
}

fn text(doc: &Document) -> String {
    doc.to_text(Form::UNFORMATTED)
}

#[test]
fn attributes_are_set_in_place_and_new_ones_come_last() {
    let mut doc = doc("<a x='1' y='2'/>");
    let root = doc.root().id();
    assert_eq!(doc.set_attr(root, "x", "1"), Ok(false));
    assert_eq!(doc.set_attr(root, "x", "one"), Ok(true));
    assert_eq!(doc.set_attr(root, "z", "3"), Ok(true));
    assert!(doc.remove_attr(root, "y") && !doc.remove_attr(root, "y"));
    assert_eq!(text(&doc), "<a x=\"one\" z=\"3\"/>");
    doc.replace_attrs(root, [("b", "1"), ("x", "2")].into_iter()).unwrap();
    assert_eq!(text(&doc), "<a b=\"1\" x=\"2\"/>");
    assert_eq!(doc.set_attr(root, "no name", ""), Err(EditError::InvalidName("no name".into())));
    assert_eq!(doc.set_attr(root, "x", "\u{1}"), Err(EditError::InvalidCharacter('\u{1}')));
}

#[test]
fn children_are_added_moved_and_removed() {
    let mut doc = doc("<a><b/><c/><d/></a>");
    let root = doc.root().id();
    let at = |doc: &Document, name: &str| doc.root().child(name).unwrap().id();
    let (b, d) = (at(&doc, "b"), at(&doc, "d"));
    let e = doc.insert_element(root, Some(b), "e").unwrap();
    doc.insert_content(e, None, Kind::Comment, " hi ").unwrap();
    assert_eq!(doc.reorder(d, Some(b)), Ok(true));
    assert_eq!(doc.reorder(d, Some(b)), Ok(false));
    assert_eq!(text(&doc), "<a><e><!-- hi --></e><d/><b/><c/></a>");
    doc.remove(b).unwrap();
    doc.reorder(e, None).unwrap();
    assert_eq!(text(&doc), "<a><d/><c/><e><!-- hi --></e></a>");
    assert_eq!(doc.remove(root), Err(EditError::Misplaced));
    assert_eq!(doc.insert_element(d, Some(e), "x"), Err(EditError::Misplaced));
    assert_eq!(doc.count(), 5);
    assert_eq!(doc.node(e).position(), 2);
}

#[test]
fn copies_go_between_documents_with_all_that_is_in_them() {
    let from = doc("<x><y id='1' k='v'><z/><!--c--></y><w/></x>");
    let mut into = doc("<a><b/></a>");
    let (root, b) = (into.root().id(), into.root().child("b").unwrap().id());
    let y = from.root().child("y").unwrap();
    into.insert_copy(root, Some(b), y).unwrap();
    into.insert_copy(b, None, from.root()).unwrap();
    let y = "<y id=\"1\" k=\"v\"><z/><!--c--></y>";
    assert_eq!(text(&into), format!("<a>{y}<b><x>{y}<w/></x></b></a>"));
    assert_eq!(text(&Document::from_node(from.root().child("y").unwrap())), y);
}

#[test]
fn a_copy_that_would_be_too_deep_changes_nothing() {
    let deep = "<a>".repeat(200) + &"</a>".repeat(200);
    let (from, mut into) = (doc(&deep), doc(&deep));
    let lowest = into.root().descendants().last().unwrap().id();
    let before = text(&into);
    assert_eq!(into.insert_copy(lowest, None, from.root()), Err(EditError::TooDeep));
    assert_eq!(text(&into), before);
    for _ in 0..56 {
        let lowest = into.root().descendants().last().unwrap().id();
        into.add_element(lowest, "b").unwrap();
    }
    let lowest = into.root().descendants().last().unwrap().id();
    assert_eq!(into.add_element(lowest, "b"), Err(EditError::TooDeep));
}

#[test]
fn snapshots_keep_what_they_saw() {
    let mut live = doc("<a><b id='1'/></a>");
    let seen = live.snapshot();
    let b = live.root().child("b").unwrap().id();
    live.set_attr(b, "id", "2").unwrap();
    live.remove(b).unwrap();
    assert_eq!(text(&seen), "<a><b id=\"1\"/></a>");
    assert_eq!(text(&live), "<a/>");
    std::thread::scope(|scope| {
        scope.spawn(|| assert_eq!(seen.root().child("b").unwrap().attr("id"), Some("1")));
    });
}

#[test]
fn a_change_names_what_it_touched() {
    let mut doc = doc("<a><b id='1'/><c/><d/></a>");
    let at = |doc: &Document, name: &str| doc.root().child(name).unwrap().id();
    let (b, c, d) = (at(&doc, "b"), at(&doc, "c"), at(&doc, "d"));
    doc.begin();
    assert!(doc.changes().unwrap().is_empty());
    doc.set_attr(b, "x", "1").unwrap();
    doc.remove(c).unwrap();
    let e = doc.add_element(b, "e").unwrap();
    doc.set_attr(e, "id", "2").unwrap();
    let inner = doc.add_element(e, "f").unwrap();
    let short = doc.add_element(b, "g").unwrap();
    doc.remove(short).unwrap();
    doc.reorder(d, Some(b)).unwrap();
    let changes = doc.commit().unwrap();
    let names =
        |nodes: Vec<crate::NodeRef<'_>>| nodes.iter().map(|node| node.path()).collect::<Vec<_>>();
    assert_eq!(names(changes.deleted().collect()), ["/a/c"]);
    assert_eq!(names(changes.created(&doc).collect()), ["/a/b[@id='1']/e[@id='2']"]);
    assert_eq!(names(changes.with_attrs_changed(&doc).collect()), ["/a/b[@id='1']"]);
    assert_eq!(names(changes.moved(&doc).collect()), ["/a/d"]);
    assert!(changes.is_new(doc.node(inner)) && !changes.is_new(doc.node(b)));
    assert_eq!(text(changes.before()), "<a><b id=\"1\"/><c/><d/></a>");
}

#[test]
fn undo_restores_byte_for_byte_with_savepoints_inside() {
    let mut doc = doc("<a><b id='1'/><c/></a>");
    doc.index_ids(7);
    let before = text(&doc);
    let b = doc.root().child("b").unwrap().id();
    doc.begin();
    doc.set_attr(b, "id", "2").unwrap();
    let moment = doc.savepoint();
    let half = text(&doc);
    doc.remove(b).unwrap();
    doc.rollback_to(moment);
    assert_eq!(text(&doc), half);
    assert_eq!(doc.changes().unwrap().deleted().count(), 0);
    assert_eq!((doc.by_id("1").count(), doc.by_id("2").count()), (0, 1));
    doc.rollback();
    assert_eq!(text(&doc), before);
    assert_eq!((doc.by_id("1").count(), doc.by_id("2").count()), (1, 0));
    assert!(doc.changes().is_none());
}

#[test]
fn the_index_of_ids_follows_every_change() {
    let mut doc = doc("<a><b id='x'/><c id='x'/><d id='y'/></a>");
    doc.index_ids(1);
    let root = doc.root().id();
    for i in 0..3000 {
        let new = doc.add_element(root, "n").unwrap();
        doc.set_attr(new, "id", &format!("n{i}")).unwrap();
    }
    let names = |doc: &Document, id: &str| {
        let mut names: Vec<_> = doc.by_id(id).map(|node| node.name().to_owned()).collect();
        names.sort();
        names
    };
    assert_eq!(names(&doc, "x"), ["b", "c"]);
    assert_eq!(names(&doc, "n2999"), ["n"]);
    let (b, d) = (doc.root().child("b").unwrap().id(), doc.root().child("d").unwrap().id());
    doc.set_attr(d, "id", "x").unwrap();
    doc.remove(b).unwrap();
    assert_eq!((names(&doc, "x"), names(&doc, "y")), (vec!["c".into(), "d".into()], vec![]));
    doc.remove_attr(d, "id");
    assert_eq!(names(&doc, "x"), ["c"]);
    let copy = self::doc("<s><t id='x'/></s>");
    doc.insert_copy(root, None, copy.root()).unwrap();
    assert_eq!(names(&doc, "x"), ["c", "t"]);
}

/// A copied element is indexed before it is linked into the tree, and any of them can make the
/// index grow. If that lost an ID, the nodes' copies of the CIB would diverge.
#[test]
fn no_id_is_lost_when_the_index_grows() {
    let source: String = (0..3000).map(|n| format!("<b id='{n}'><c id='c{n}'/></b>")).collect();
    let source = doc(&format!("<a>{source}</a>"));
    let mut doc = doc("<a/>");
    doc.index_ids(7);
    let root = doc.root().id();
    for (n, element) in source.root().elements().enumerate() {
        doc.insert_copy(root, None, element).unwrap();
        for id in [n.to_string(), format!("c{n}")] {
            assert_eq!(doc.by_id(&id).count(), 1, "{id}");
        }
    }
    assert!((0..3000).all(|n| doc.by_id(&n.to_string()).count() == 1));
}

#[test]
fn records_are_used_again_only_after_the_commit() {
    let mut doc = doc("<a><b/></a>");
    let root = doc.root().id();
    let b = doc.root().child("b").unwrap().id();
    doc.begin();
    doc.remove(b).unwrap();
    let c = doc.add_element(root, "c").unwrap();
    assert_ne!(b, c);
    doc.commit();
    assert_eq!(doc.add_element(root, "d").unwrap(), b);
}

#[test]
fn unused_texts_are_compacted() {
    let mut doc = doc("<a><b id='1' x='y'/></a>");
    let b = doc.root().child("b").unwrap().id();
    for i in 0..3000 {
        doc.begin();
        doc.set_attr(b, "x", &format!("{i:04000}")).unwrap();
        doc.commit();
    }
    assert!(doc.memory() < 4 << 20, "{} bytes", doc.memory());
    let value = doc.node(b).attr("x").unwrap();
    assert!(value.len() == 4000 && value.ends_with("02999"));
}

/// The handles of the created, modified, moved and deleted nodes in a log.
fn logged_nodes(log: &crate::Changes, after: &Document) -> [Vec<u32>; 4] {
    let numbers = |nodes: &mut dyn Iterator<Item = crate::NodeRef<'_>>| {
        nodes.map(|node| node.id().number()).collect()
    };
    [
        numbers(&mut log.created(after)),
        numbers(&mut log.with_attrs_changed(after)),
        numbers(&mut log.moved(after)),
        numbers(&mut log.deleted()),
    ]
}

/// Makes one random edit, and advances `seed`.
fn edit(doc: &mut Document, seed: &mut u64) {
    let mut next = |bound: usize| {
        *seed =
            seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        usize::try_from(*seed >> 33).unwrap() % bound
    };
    let mut all = vec![doc.root().id()];
    all.extend(doc.root().descendants().map(crate::NodeRef::id));
    let (at, what) = (all[next(all.len())], next(6));
    match what {
        0 | 1 => drop(doc.add_element(at, "n").unwrap()),
        2 | 3 => drop(doc.set_attr(at, "id", &next(9).to_string()).unwrap()),
        4 => drop(doc.reorder(at, None)),
        _ => drop(doc.remove(at)),
    }
}

#[test]
fn changes_inside_of_a_change_come_to_the_same_log() {
    for start in 0..300 {
        let source = "<a><b id='1'><c/><d id='2'/></b><e><f/><g/><h/></e></a>";
        let (mut whole, mut nested) = (doc(source), doc(source));
        for doc in [&mut whole, &mut nested] {
            doc.index_ids(1);
            doc.begin();
        }
        let (mut one, mut two) = (start, start);
        for _ in 0..4 {
            let outer = nested.begin_inner().unwrap();
            let before = text(&nested);
            for _ in 0..4 {
                edit(&mut whole, &mut one);
                edit(&mut nested, &mut two);
            }
            let inner = nested.end_inner(outer);
            assert_eq!(text(inner.before()), before);
        }
        assert_eq!(text(&whole), text(&nested));
        let (one, two) = (whole.commit().unwrap(), nested.commit().unwrap());
        assert_eq!(logged_nodes(&one, &whole), logged_nodes(&two, &nested), "seed {start}");
        assert_eq!(text(two.before()), text(&doc(source)));
    }
}

#[test]
fn undoing_the_outer_change_undoes_the_inner_one() {
    let mut doc = doc("<a><b/></a>");
    assert!(doc.begin_inner().is_none());
    doc.begin();
    let root = doc.root().id();
    doc.set_attr(root, "x", "1").unwrap();
    let outer = doc.begin_inner().unwrap();
    doc.set_attr(root, "y", "1").unwrap();
    doc.rollback_outer(outer);
    assert_eq!(text(&doc), "<a><b/></a>");
    assert!(doc.changes().is_none());
}

/// [XML-15]
#[test]
fn the_attributes_of_a_removed_element_are_reused() {
    let mut doc = Document::new("a").unwrap();
    for round in 0..2000 {
        let node = doc.add_element(doc.root().id(), "b").unwrap();
        for number in 0..round % 40 {
            doc.set_attr(node, &format!("x{number}"), "").unwrap();
        }
        doc.remove(node).unwrap();
    }
    assert!(doc.attrs.len() < 1024, "{}", doc.attrs.len());
}
