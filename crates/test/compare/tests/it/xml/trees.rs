//! Property tests on random documents and changes.

use compare::xml::random::{DocumentFeatures, Rng, change, cib};
use ha_xml::patchset::{self, ApplyChecks, AttrOrder};
use ha_xml::{Document, Escaping, Form, ParseOptions};

use super::reference::{ALL, InputDir, run, seeds};

#[test]
fn documents_round_trip_in_every_form() {
    for seed in seeds(60) {
        let mut doc = cib(&mut Rng::new(seed), ALL);
        change(&mut doc, &mut Rng::new(seed + 1), ALL, 20);
        for form in [Form::FORMATTED, Form::UNFORMATTED] {
            let text = doc.to_text(form);
            let again = Document::parse(text.as_bytes()).expect("what we wrote");
            assert!(again.same_as(&doc), "seed {seed}");
            assert_eq!(again.to_text(form), text);
        }
    }
}

#[test]
fn undo_is_exact_and_snapshots_do_not_move() {
    for seed in seeds(60) {
        let mut rng = Rng::new(seed);
        let mut doc = cib(&mut rng, ALL);
        doc.index_ids(seed);
        let before = doc.to_text(Form::UNFORMATTED);
        let snapshot = doc.snapshot();
        doc.begin();
        change(&mut doc, &mut rng, ALL, 10);
        let (savepoint, half) = (doc.savepoint(), doc.to_text(Form::UNFORMATTED));
        change(&mut doc, &mut rng, ALL, 10);
        doc.rollback_to(savepoint);
        assert_eq!(doc.to_text(Form::UNFORMATTED), half, "seed {seed}");
        assert_eq!(snapshot.to_text(Form::UNFORMATTED), before, "seed {seed}");
        doc.rollback();
        assert_eq!(doc.to_text(Form::UNFORMATTED), before, "seed {seed}");
        for node in snapshot.root().descendants().filter(|node| node.xml_id().is_some()) {
            let id = node.xml_id().expect("filtered");
            assert!(doc.by_id(id).any(|other| other.id() == node.id()), "seed {seed}");
        }
    }
}

#[test]
fn a_patchset_turns_the_old_into_the_new() {
    let features = DocumentFeatures { twins: false, ..ALL };
    for seed in seeds(200) {
        let mut rng = Rng::new(seed);
        let old = cib(&mut rng, features);
        let mut new = old.snapshot();
        new.begin();
        change(&mut new, &mut rng, features, 12);
        let logged = patchset::from_changes(&new.commit().expect("begun"), &new);
        let compared = patchset::diff(&old, &new, AttrOrder::Significant);
        for (how, patch) in [("log", logged), ("diff", compared)] {
            let mut copy = old.snapshot();
            let Some(patch) = patch else {
                assert!(copy.same_as(&new), "seed {seed}: {how} produced no patch");
                continue;
            };
            let text = patch.to_text(Form::UNFORMATTED);
            let patch = Document::parse(text.as_bytes()).expect("what we wrote");
            let outcome = patchset::apply(&mut copy, patch.root(), ApplyChecks::default());
            assert!(
                outcome.is_ok() && copy.same_as(&new),
                "seed {seed} by {how}: {outcome:?}\n{text}"
            );
        }
    }
}

/// Files are parsed without their character data.
#[test]
fn files_are_read_as_crm_diff_reads_them() {
    let directory = InputDir::new();
    let patch = directory.file("patch.xml", "<diff format=\"2\"/>");
    for seed in seeds(40) {
        let source = mixed(&mut Rng::new(seed));
        let path = directory.file("mixed.xml", &source);
        let output = run("crm_diff", &["-o", &path, "-p", &patch], "");
        assert_eq!(printed(&source, ParseOptions::default()), output.out, "{source}\n{output:?}");
    }
}

/// Strings and messages keep their character data, except for white space. The data is not printed,
/// but an element that has some is not written as empty.
#[test]
fn strings_are_read_as_crm_diff_reads_them() {
    let directory = InputDir::new();
    let patch = directory.file("patch.xml", "<diff format=\"2\"/>");
    for seed in seeds(80) {
        let source = mixed(&mut Rng::new(seed));
        let output = run("crm_diff", &["-O", &source, "-p", &patch], "");
        let ours = printed(&source, ParseOptions::keeping_text());
        assert_eq!(ours, output.out, "seed {seed}: {source:?}\n{output:?}");
    }
}

fn printed(source: &str, options: ParseOptions) -> String {
    let doc = Document::parse_with(source.as_bytes(), options).expect("well-formed");
    doc.to_text(Form::FORMATTED.escaped(Escaping::Legacy))
}

/// A document with elements, white space, text, references, comments and CDATA in random order.
fn mixed(rng: &mut Rng) -> String {
    const PIECES: [&str; 12] = [
        " ",
        "\n ",
        "x",
        " x ",
        "<b/>",
        "<b> </b>",
        "<b>x</b>",
        "&lt;",
        "&#32;",
        "<!--c-->",
        "<![CDATA[y]]>",
        "<b>\n<c a='&gt;'/> </b>",
    ];
    let pieces: String = (0..rng.below(7)).map(|_| rng.one(&PIECES)).collect();
    format!("<a>{pieces}</a>")
}
