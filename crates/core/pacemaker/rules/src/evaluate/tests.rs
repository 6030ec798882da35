use std::collections::BTreeMap;

use ha_xml::Document;
use pcmk_types::codes::ReturnCode;
use pcmk_types::time::{LocalClock, Time, TimeFormat};

use super::*;
use crate::{PatternMatch, Severity};

const NOW: &str = "2024-02-28 12:30:15 +01:00";

fn now() -> Time {
    Time::parse(NOW, LocalClock::default()).expect("a time")
}

fn evaluated(inner: &str, input: &RuleInput<'_>) -> (bool, Findings) {
    let text = format!(r#"<rule id="r" boolean-op="and">{inner}</rule>"#);
    let rule = Document::parse(text.as_bytes()).expect(inner);
    let mut findings = Findings::default();
    (evaluate(rule.root(), input, &mut findings), findings)
}

fn passes(inner: &str) -> bool {
    evaluated(inner, &RuleInput::at(now())).0
}

fn date(attributes: &str, inner: &str) -> (ReturnCode, Findings) {
    let text = format!(r#"<date_expression id="d" {attributes}>{inner}</date_expression>"#);
    let element = Document::parse(text.as_bytes()).expect(attributes);
    let mut findings = Findings::default();
    (date_expression(element.root(), &RuleInput::at(now()), &mut findings), findings)
}

#[test]
fn dates() {
    use ReturnCode as R;
    for (attributes, inner, expected, change) in [
        (r#"start="2024-02-28 12:00""#, "", R::WITHIN_RANGE, None),
        (
            r#"operation="in_range" start="2024-02-29""#,
            "",
            R::BEFORE_RANGE,
            Some("2024-02-29 00:00:00Z"),
        ),
        (r#"end="2024-02-28 11:30:15Z""#, "", R::WITHIN_RANGE, Some("2024-02-28 11:30:16Z")),
        (r#"end="2024-02-28 11:30:14Z""#, "", R::AFTER_RANGE, None),
        (
            r#"start="2024-02-01""#,
            r#"<duration id="u" months="1" days="-1" hours="1"/>"#,
            R::WITHIN_RANGE,
            Some("2024-02-29 01:00:01Z"),
        ),
        (r#"operation="in_range""#, "", R::UNDETERMINED, None),
        (
            r#"operation="gt" start="2024-02-28 11:30:15Z""#,
            "",
            R::BEFORE_RANGE,
            Some("2024-02-28 11:30:16Z"),
        ),
        (r#"operation="GT" start="2024-02-28 11:30:14Z""#, "", R::WITHIN_RANGE, None),
        (
            r#"operation="lt" end="2024-02-28 11:30:16Z""#,
            "",
            R::WITHIN_RANGE,
            Some("2024-02-28 11:30:16Z"),
        ),
        (r#"operation="lt" end="2024-02-28 11:30:15Z""#, "", R::AFTER_RANGE, None),
        (r#"operation="lt" end="nonsense""#, "", R::UNDETERMINED, None),
        (r#"operation="date_spec""#, "", R::UNDETERMINED, None),
        (r#"operation="no""#, "", R::UNDETERMINED, None),
    ] {
        let (result, findings) = date(attributes, inner);
        assert_eq!(result, expected, "{attributes}");
        let found = findings.next_change.map(|time| time.format(TimeFormat::UTC));
        assert_eq!(found.as_deref(), change, "{attributes}");
        assert_eq!(result == R::UNDETERMINED, !findings.issues.is_empty(), "{attributes}");
    }
}

#[test]
fn parts_of_dates_match_the_local_time() {
    let spec =
        |parts: &str| date(r#"operation="date_spec""#, &format!(r#"<date_spec id="s" {parts}/>"#));
    for (parts, expected) in [
        ("", ReturnCode::OK),
        (
            r#"years="2024" months="2" monthdays="28" hours="12" minutes="30" seconds="15""#,
            ReturnCode::OK,
        ),
        (r#"yeardays="59" weekyears="2024" weeks="9" weekdays="3""#, ReturnCode::OK),
        (r#"hours="9-16" weekdays="1-5""#, ReturnCode::OK),
        (r#"hours="13-""#, ReturnCode::BEFORE_RANGE),
        (r#"hours="-11""#, ReturnCode::AFTER_RANGE),
        (r#"hours="16-9""#, ReturnCode::BEFORE_RANGE),
        (r#"hours="x" minutes="31""#, ReturnCode::BEFORE_RANGE),
        (r#"hours="x""#, ReturnCode::OK),
        (r#"moon="4""#, ReturnCode::AFTER_RANGE),
    ] {
        assert_eq!(spec(parts).0, expected, "{parts}");
    }
    let (_, findings) = spec(r#"hours="x" moon="5""#);
    let severities: Vec<_> = findings.issues.iter().map(|found| found.severity).collect();
    assert_eq!(severities, [Severity::Warning, Severity::Error]);
}

#[test]
fn attributes() {
    let node: BTreeMap<&str, &str> =
        [("#uname", "n1"), ("size", "10"), ("ratio", "1.5"), ("site-db", "a"), ("empty", "")]
            .into();
    let meta: BTreeMap<&str, &str> = [("wanted", "10")].into();
    let groups = [Some(0..2)];
    let input = RuleInput {
        node: Some(&node),
        meta: Some(&meta),
        matched: Some(PatternMatch { text: "db", groups: &groups }),
        ..RuleInput::at(now())
    };
    let expression =
        |attributes: &str| evaluated(&format!(r#"<expression id="e" {attributes}/>"#), &input).0;
    for (attributes, expected) in [
        (r##"attribute="#uname" operation="eq" value="N1""##, true),
        (r##"attribute="#uname" operation="ne" value="n2""##, true),
        (r#"attribute="size" operation="gt" value="9""#, true),
        (r#"attribute="size" operation="gt" value="9" type="string""#, false),
        (r#"attribute="size" operation="lte" value="10.0""#, true),
        (r#"attribute="size" operation="eq" value="10.0""#, false),
        (r#"attribute="size" operation="eq" value="10.0" type="number""#, true),
        (r#"attribute="ratio" operation="lt" value="1.25" type="version""#, true),
        (r#"attribute="ratio" operation="lt" value="1.25""#, false),
        (r#"attribute="none" operation="not_defined""#, true),
        (r#"attribute="none" operation="lt" value="5""#, false),
        (r#"attribute="none" operation="ne" value="5""#, true),
        (r#"attribute="none" operation="eq" value="""#, true),
        (r#"attribute="empty" operation="eq" value="""#, true),
        (r#"attribute="empty" operation="ne" value="""#, false),
        (r#"attribute="size" operation="eq" value="""#, false),
        (r#"attribute="size" operation="eq" value="wanted" value-source="meta""#, true),
        (r#"attribute="size" operation="eq" value="wanted" value-source="param""#, false),
        (r#"attribute="site-%0" operation="defined""#, true),
        (r#"attribute="size" operation="eq" value="11" type="odd""#, true),
        (r##"attribute="#role" operation="ne" value="Master""##, false),
        (r#"attribute="size""#, false),
        (r#"operation="defined""#, false),
    ] {
        assert_eq!(expression(attributes), expected, "{attributes}");
    }
}

/// [RULE-13]
#[test]
fn an_expression_without_a_node_never_passes() {
    for operation in [r#"operation="ne" value="prod""#, r#"operation="not_defined""#] {
        assert!(!passes(&format!(r#"<expression id="e" attribute="site" {operation}/>"#)));
    }
}

#[test]
fn agents_and_operations() {
    let input = RuleInput {
        standard: Some("ocf"),
        provider: Some("heartbeat"),
        agent: Some("IPaddr2"),
        operation: Some("monitor"),
        interval_ms: 10_000,
        ..RuleInput::at(now())
    };
    for (condition, expected) in [
        (r#"<rsc_expression id="e" class="ocf" provider="heartbeat" type="IPaddr2"/>"#, true),
        (r#"<rsc_expression id="e" type="IPaddr2"/>"#, true),
        (r#"<rsc_expression id="e"/>"#, true),
        (r#"<rsc_expression id="e" class="OCF"/>"#, false),
        (r#"<op_expression id="e" name="monitor"/>"#, true),
        (r#"<op_expression id="e" name="monitor" interval="10s"/>"#, true),
        (r#"<op_expression id="e" name="monitor" interval="PT10S"/>"#, true),
        (r#"<op_expression id="e" name="monitor" interval="0"/>"#, false),
        (r#"<op_expression id="e" name="monitor" interval="x"/>"#, false),
        (r#"<op_expression id="e" name="start"/>"#, false),
        (r#"<op_expression id="e" interval="10s"/>"#, false),
    ] {
        assert_eq!(evaluated(condition, &input).0, expected, "{condition}");
    }
    assert!(!passes(r#"<rsc_expression id="e" type="IPaddr2"/>"#));
    assert!(!passes(r#"<op_expression id="e" name="monitor"/>"#));
}

#[test]
fn rules_combine() {
    let yes = r#"<date_expression id="y" operation="lt" end="2025-01-01"/>"#;
    let no = r#"<date_expression id="n" operation="gt" start="2025-01-01"/>"#;
    let nested =
        |op: &str, inner: &str| format!(r#"<rule id="i" boolean-op="{op}">{inner}</rule>"#);
    assert!(passes(&format!("{yes}{yes}")));
    assert!(!passes(&format!("{yes}{no}")));
    assert!(passes(&nested("or", &format!("{no}{yes}"))));
    assert!(!passes(&nested("or", &format!("{no}{no}"))));
    assert!(!passes(&nested("xor", &format!("{no}{yes}"))));
    assert!(passes(&nested("and", "")));
    assert!(!passes(&nested("or", "")));
    assert!(!passes("<unknown/>"));
    let (_, findings) = evaluated(&format!("{no}{yes}"), &RuleInput::at(now()));
    let change = findings.next_change.map(|time| time.format(TimeFormat::UTC));
    assert_eq!(change.as_deref(), Some("2025-01-01 00:00:01Z"), "what decided may change");
}

#[test]
fn self_referencing_rules_terminate() {
    let itself = Document::parse(br#"<rule id="a"><rule id-ref="a"/></rule>"#).expect("xml");
    let mut findings = Findings::default();
    assert!(!evaluate(itself.root(), &RuleInput::at(now()), &mut findings));
    assert_eq!(findings.issues.len(), 1, "{findings:?}");

    let mut wide = String::from("<rules>");
    for level in 0..40 {
        let next = level + 1;
        let two = format!(r#"<rule id-ref="r{next}"/>"#).repeat(2);
        wide.push_str(&format!(r#"<rule id="r{level}" boolean-op="and">{two}</rule>"#));
    }
    wide.push_str(r#"<rule id="r40"/></rules>"#);
    let wide = Document::parse(wide.as_bytes()).expect("xml");
    let first = wide.root().child("rule").expect("the first");
    assert!(!evaluate(first, &RuleInput::at(now()), &mut findings));
}

#[test]
fn sibling_rules_pass_if_any_passes() {
    let all = |inner: &str| {
        let text = format!("<lifetime>{inner}</lifetime>");
        let element = Document::parse(text.as_bytes()).expect(inner);
        let mut findings = Findings::default();
        let passes = evaluate_all(element.root(), &RuleInput::at(now()), &mut findings);
        (passes, findings.issues.len())
    };
    let no = r#"<rule id="n"><rsc_expression id="e" class="x"/></rule>"#;
    let yes = r#"<rule id="y"><rsc_expression id="f"/></rule>"#;
    assert_eq!(all(""), (true, 0));
    assert_eq!(all(no), (false, 0));
    assert_eq!(all(&format!("{no}{yes}")), (true, 1));
}
