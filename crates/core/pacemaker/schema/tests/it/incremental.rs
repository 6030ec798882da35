//! Validating a change must give the same result as validating the whole document.

use sansio::Rng;
use schema::{VERSIONS, Validator, Version};

use crate::mutate::Mutator;

#[test]
fn incremental_validation_agrees_with_full_validation() {
    let mutator = Mutator::new();
    let mut rng = Rng::new(7);
    let (mut right, mut wrong) = (0, 0);
    for version in ["1.3", "2.10", "3.9", "3.10"].map(|v| v.parse::<Version>().unwrap()) {
        let mut validator = Validator::new(version);
        for _ in 0..150 {
            let mut document = mutator.document(&mut validator, &mut rng);
            let Ok(mut names) = validator.validate(&document) else { continue };
            // Several consecutive changes, each with one or more edits.
            for _ in 0..4 {
                document.begin();
                for _ in 0..=rng.below(3) {
                    mutator.mutate(&mut document, &mut rng);
                }
                let changes = document.changes().unwrap().clone();
                let judged = validator.validate_changes(&names, &document, &changes);
                let whole = validator.validate(&document);
                assert_eq!(judged.is_ok(), whole.is_ok(), "{version}: {judged:?} {whole:?}");
                if let (Ok(change), Ok(whole)) = (judged, whole) {
                    names.apply(change);
                    assert_eq!(names, whole, "{version}");
                    document.commit();
                    right += 1;
                } else {
                    document.rollback();
                    wrong += 1;
                }
            }
        }
    }
    assert!(right > 100 && wrong > 300, "{right} right, {wrong} wrong");
}

#[test]
fn every_version_takes_a_small_document() {
    let text = r#"<cib admin_epoch="0" epoch="0" num_updates="0"><configuration>
        <crm_config/><nodes/><resources/><constraints/></configuration><status/></cib>"#;
    for version in VERSIONS {
        let text = text.replace("<cib ", &format!("<cib validate-with='{}' ", version.name()));
        let document = ha_xml::Document::parse(text.as_bytes()).unwrap();
        assert!(Validator::new(version).validate(&document).is_ok(), "{version}");
    }
}
