use ha_xml::Document;
use pcmk_types::time::{LocalClock, Time};

use super::*;

fn unpacked(
    sets: AttributeSets<'_>,
    inner: &str,
    before: &[(&str, &str)],
) -> Vec<(String, String)> {
    let cib = Document::parse(format!("<top>{inner}</top>").as_bytes()).expect(inner);
    let mut table: BTreeMap<String, String> =
        before.iter().map(|(name, value)| (name.to_string(), value.to_string())).collect();
    let now = Time::parse("2024-02-28", LocalClock::default()).expect("a time");
    sets.unpack(cib.root(), &RuleInput::at(now), &mut Findings::default(), &mut table);
    table.into_iter().collect()
}

fn pairs(expected: &[(&str, &str)]) -> Vec<(String, String)> {
    expected.iter().map(|(name, value)| (name.to_string(), value.to_string())).collect()
}

const PLAIN: AttributeSets<'_> = AttributeSets { name: "m", first: None, overwrite: false };

#[test]
fn higher_scores_count() {
    let sets = r#"
        <m id="low" score="-5"><nvpair id="1" name="a" value="low"/><nvpair id="2" name="b" value="low"/></m>
        <m id="high" score="INFINITY"><nvpair id="3" name="a" value="high"/></m>
        <other id="o" score="INFINITY"><nvpair id="4" name="a" value="other"/></other>"#;
    let expected = pairs(&[("a", "high"), ("b", "low")]);
    assert_eq!(unpacked(PLAIN, sets, &[]), expected);
    assert_eq!(unpacked(PLAIN.overwriting(), sets, &[]), expected);
    assert_eq!(unpacked(PLAIN, sets, &[("a", "x")]), pairs(&[("a", "x"), ("b", "low")]));
    assert_eq!(unpacked(PLAIN.overwriting(), sets, &[("a", "x")]), expected);
    let first = PLAIN.first("low");
    assert_eq!(unpacked(first, sets, &[]), pairs(&[("a", "low"), ("b", "low")]));
}

#[test]
fn equal_scores() {
    let sets = r#"<m id="s1"><nvpair id="1" name="a" value="first"/></m>
        <m id="s2" score="x"><nvpair id="2" name="a" value="last"/></m>"#;
    assert_eq!(unpacked(PLAIN, sets, &[]), pairs(&[("a", "last")]));
    assert_eq!(unpacked(PLAIN.overwriting(), sets, &[]), pairs(&[("a", "first")]));
}

#[test]
fn rules_references_and_defaults() {
    let sets = r##"
        <m id="ruled" score="9"><rule id="r"><rsc_expression id="e" class="x"/></rule>
            <nvpair id="1" name="a" value="never"/></m>
        <m id-ref="shared"/>
        <m id="defaults"><nvpair id="2" name="b" value="#Default"/><nvpair id="3" name="c"/></m>
        <m id-ref="missing"/>
        <elsewhere><m id="shared" score="5">
            <attributes><nvpair id="4" name="b" value="shared"/><nvpair id-ref="4" name="d"/></attributes>
        </m></elsewhere>"##;
    assert_eq!(unpacked(PLAIN, sets, &[]), pairs(&[("d", "shared")]));
}
