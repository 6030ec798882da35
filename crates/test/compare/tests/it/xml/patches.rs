//! Patchsets equal those of `crm_diff`, and each side applies the other's.

use compare::xml::random::{DocumentFeatures, Rng, change, cib};
use ha_xml::patchset::{self, ApplyChecks, AttrOrder};
use ha_xml::{Document, Escaping, Form};

use super::reference::{InputDir, ToolOutput, run, seeds};

const PLAIN: DocumentFeatures = DocumentFeatures { specials: false, comments: false, twins: false };

/// The seeds cycle through these feature sets.
const FEATURE_SETS: [DocumentFeatures; 4] = [
    PLAIN,
    DocumentFeatures { comments: true, ..PLAIN },
    DocumentFeatures { comments: true, specials: true, ..PLAIN },
    DocumentFeatures { comments: true, twins: true, ..PLAIN },
];

struct DocumentPair {
    features: DocumentFeatures,
    old: Document,
    new: Document,
    /// The patchset that was built from the document's change log.
    logged: Option<Document>,
}

fn pair(seed: u64) -> DocumentPair {
    let mut rng = Rng::new(seed);
    let features = FEATURE_SETS[usize::try_from(seed % 4).expect("small")];
    let old = cib(&mut rng, features);
    let mut new = old.snapshot();
    new.begin();
    change(&mut new, &mut rng, features, 6);
    let root = new.root().id();
    new.set_attr(root, "epoch", "6").expect("a value");
    let changes = new.commit().expect("begun");
    let logged = patchset::from_changes(&changes, &new);
    DocumentPair { features, old, new, logged }
}

fn printed(doc: &Document) -> String {
    doc.to_text(Form::FORMATTED.escaped(Escaping::Legacy))
}

/// What Systole's `crm_diff` would print.
fn ours(old: &Document, new: &Document, as_cib: bool) -> String {
    let order = if as_cib { AttrOrder::Ignored } else { AttrOrder::Significant };
    let Some(mut patch) = patchset::diff(old, new, order) else { return String::new() };
    if as_cib {
        let feature_set = old.root().attr("crm_feature_set");
        let digest = patchset::digest_for(new.root(), feature_set, Escaping::Legacy);
        patchset::set_digest(&mut patch, &digest);
    }
    printed(&patch)
}

#[test]
fn patchsets_match_upstream() {
    let directory = InputDir::new();
    for seed in seeds(24) {
        let DocumentPair { old, mut new, .. } = pair(seed);
        let old_file = directory.file("old.xml", &old.to_text(Form::FORMATTED));
        let new_file = directory.file("new.xml", &new.to_text(Form::FORMATTED));
        for as_cib in [false, true] {
            let mut args = vec!["-o", &old_file, "-n", &new_file];
            args.extend(as_cib.then_some("-c"));
            let output = run("crm_diff", &args, "");
            assert_eq!(ours(&old, &new, as_cib), output.out, "seed {seed}: {output:?}");
        }
        let output = run("crm_diff", &["-u", "-o", &old_file, "-n", &new_file], "");
        let root = new.root().id();
        new.set_attr(root, "epoch", "5").expect("a value");
        let patch = patchset::diff(&old, &new, AttrOrder::Significant).map(|mut patch| {
            let version = patch.root().child("version").expect("always there").id();
            patch.remove(version).expect("not the root");
            patch
        });
        assert_eq!(
            patch.as_ref().map_or(String::new(), printed),
            output.out,
            "seed {seed}: {output:?}"
        );
    }
}

#[test]
fn each_side_applies_the_others_patchsets() {
    let directory = InputDir::new();
    let check = ApplyChecks { version: true, digest: Some(Escaping::Legacy) };
    for seed in seeds(24) {
        let DocumentPair { features, old, new, logged } = pair(seed);
        let old_file = directory.file("old.xml", &old.to_text(Form::FORMATTED));
        let patched_by_them = |patch: &str| -> ToolOutput {
            let patch = directory.file("patch.xml", patch);
            run("crm_diff", &["-c", "-o", &old_file, "-p", &patch], "")
        };
        let new_file = directory.file("new.xml", &new.to_text(Form::FORMATTED));
        let made = run("crm_diff", &["-c", "-o", &old_file, "-n", &new_file], "").out;
        if let Ok(patch) = Document::parse(made.as_bytes()) {
            let mut copy = old.snapshot();
            let outcome = patchset::apply(&mut copy, patch.root(), check);
            let theirs = patched_by_them(&made);
            let both = (outcome.is_ok(), theirs.code == Some(0));
            assert_eq!(both.0, both.1, "seed {seed}: {outcome:?} {theirs:?}");
            assert!(!both.0 || printed(&copy) == theirs.out, "seed {seed}: {theirs:?}");
        } else {
            // Upstream stops escaping a value after its first non-ASCII character.
            assert!(features.specials && !made.is_ascii(), "seed {seed}: {made}");
        }
        // In either implementation, a patchset's paths cannot distinguish siblings without IDs.
        let Some(logged) = logged.filter(|_| !features.twins) else { continue };
        let mut copy = old.snapshot();
        patchset::apply(&mut copy, logged.root(), check).expect("our own");
        assert!(copy.same_as(&new), "seed {seed}");
        let theirs = patched_by_them(&logged.to_text(Form::FORMATTED));
        assert_eq!(theirs.out, printed(&new), "seed {seed}: {theirs:?}");
    }
}
