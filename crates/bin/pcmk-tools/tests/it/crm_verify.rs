//! Compares `crm_verify` with Debian's: its options, recorded clusters and invalid configurations.

use std::collections::BTreeSet;

use crate::beside::{SandboxPair, words};

const CIB: &str = r#"<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.9" epoch="5" num_updates="0" admin_epoch="0">
  <configuration>
    <crm_config>
      <cluster_property_set id="o">
        <nvpair id="o-1" name="stonith-enabled" value="false"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="1" uname="a"/>
    </nodes>
    <resources/>
    <constraints/>
  </configuration>
</cib>
"#;

const LINES: &[&str] = &[
    "",
    "-x good.xml",
    "--xml-file=good.xml",
    "-x good.xml -V",
    "-x old.xml",
    "-x older.xml",
    "-x unchecked.xml",
    "-x unchecked.xml -V",
    "-x wrong.xml",
    "-x wrong.xml -V",
    "-x wrong.xml -VV",
    "-x unnamed.xml",
    "-x unknown.xml",
    "-x other.xml",
    "-x nothing.xml",
    "-X <a/>",
    "-X notxml",
    "-p",
    "-S saved.xml -x good.xml",
    "-S saved.xml -x wrong.xml",
    "--save-xml /nonexistent/x -x good.xml",
    "--output-as=xml -x good.xml",
    "--output-as=none -x wrong.xml",
    "--output-as=text --text-fancy -x wrong.xml",
    "--output-as=html -x good.xml",
    "-x good.xml extra",
    "-L -x good.xml",
    "--nope",
    "-x",
];

#[test]
fn every_option() {
    let both = SandboxPair::new();
    both.put("good.xml", CIB);
    both.put("old.xml", &CIB.replace("pacemaker-3.9", "pacemaker-2.10"));
    both.put("older.xml", &CIB.replace("pacemaker-3.9", "pacemaker-1.2"));
    both.put("unchecked.xml", &CIB.replace("pacemaker-3.9", "none"));
    both.put("unknown.xml", &CIB.replace("pacemaker-3.9", "pacemaker-9.9"));
    both.put("unnamed.xml", &CIB.replace(" validate-with=\"pacemaker-3.9\"", ""));
    both.put("wrong.xml", &CIB.replace("uname=", "unname="));
    both.put("other.xml", "<nodes/>");
    let mut different = Vec::new();
    for line in LINES {
        different.extend(both.differ("crm_verify", &words(line), CIB));
    }
    assert!(different.is_empty(), "{} differ:\n{}", different.len(), different.join("\n"));
}

/// As in 2.1.9. Debian's tool has the same exit status, but prints its findings on stderr.
#[test]
fn xml_has_the_findings() {
    let both = SandboxPair::new();
    both.put("wrong.xml", &CIB.replace("uname=", "unname="));
    both.put("unfenced.xml", &CIB.replace("stonith-enabled", "maintenance-mode"));
    for (line, parts) in [
        ("-x wrong.xml", &["<error>wrong.xml:", "<error>error: CIB did not pass schema"][..]),
        (
            "-x unfenced.xml",
            &[
                "<error>error: Resource start-up disabled",
                "did not pass schema",
                "not valid</error>",
            ],
        ),
        ("-x nothing.xml", &["<error>Couldn't parse input"]),
        ("", &["<error>No configuration source"]),
    ] {
        let args = words(&format!("--output-as=xml {line}"));
        let [ours, theirs] = both.each(|place| place.run("crm_verify", &args, ""));
        assert_eq!((ours.code, ours.err.as_str()), (theirs.code, ""), "{line}");
        assert!(parts.iter().all(|part| ours.out.contains(part)), "{}", ours.out);
    }
}

/// crmsh 4.4 writes `<master>` for `ms`, and commits nothing that crm_verify refuses.
#[test]
fn deprecated_syntax_warns_but_does_not_fail() {
    let both = SandboxPair::new();
    let primitive = "<primitive id=\"S\" class=\"ocf\" provider=\"pacemaker\" type=\"Stateful\"/>";
    let master = format!("<resources><master id=\"M\">{primitive}</master></resources>");
    both.put("master.xml", &CIB.replace("<resources/>", &master));
    let [ours, theirs] =
        both.each(|place| place.run("crm_verify", &words("-VV -x master.xml"), ""));
    assert_eq!((ours.code, theirs.code), (Some(0), Some(0)), "{}{}", ours.err, theirs.err);
    assert!(ours.err.contains("Support for <master> (such as in M) is deprecated"), "{}", ours.err);
}

/// Parts of the messages that differ between Pacemaker 2.1.5 and 2.1.9, and are not compared.
const VERSION_DEPENDENT: &[&str] = &[
    // Deprecation warnings of 2.1.8 and 2.1.9.
    "is deprecated and will be removed",
    "is deprecated (replace with",
    // 2.1.5 does not mention resources here.
    "template, or tag named",
    "No template or tag named",
    // States of nodes that are not configured. 2.1.9 logs this warning at a lower level.
    "because it is no longer in the configuration",
    "Ignoring malformed node_state entry",
    "Ignoring invalid node_state entry",
    // 2.1.9 names the resource, 2.1.5 the operation.
    "because 'fence' is not valid when fencing is disabled",
    // Reasons for fencing, which changed in 2.1.6 and 2.1.7.
    "will be fenced: termination was requested",
    "will be fenced: fencing was requested",
    // 2.1.5 also logs this for failures that have expired.
    "No further recovery can be attempted",
    // 2.1.5 names the wrong option.
    "because anonymous clones support only one instance per node",
    // Unknown members of resource sets. The wording changed in 2.1.7.
    "and later resources in set",
    "No resource found for",
    // Systole's own warnings about values that upstream silently reads as false or zero.
    "warning: Invalid value '",
    // Additional messages of 2.1.5 about invalid values.
    "Using 0 instead of",
    "Unknown role: ",
    // Messages about the scheduler's decisions instead of its input.
    "Detected active orphan",
    "Action ",
    "which isn't allowed",
    "Cannot shut down",
    "Chose ",
    "must be stopped manually",
    "Characters left over after parsing",
    "Could not parse integer",
    "Not remapping",
    "Internal error",
    "cannot run on",
    "is unrunnable",
];

/// The log messages in stderr, without the names of their functions.
fn log_messages(errors: &str) -> BTreeSet<String> {
    let lines = errors.lines().filter_map(|line| line.strip_prefix('(')?.split_once(") \t"));
    let texts =
        lines.map(|(_, text)| text.replace(" | exit-status=", "| rc=").replace(" | ", "| "));
    texts.filter(|text| !VERSION_DEPENDENT.iter().any(|other| text.contains(other))).collect()
}

/// Describes the messages about a file that only one side prints.
fn differ(both: &SandboxPair, name: &str) -> Option<String> {
    let words = words(&format!("-VV -x {name}"));
    let [ours, theirs] = both.each(|place| place.run("crm_verify", &words, ""));
    let (our, their) = (log_messages(&ours.err), log_messages(&theirs.err));
    let lines = |one: &BTreeSet<String>, other: &BTreeSet<String>| -> String {
        one.difference(other).map(|line| format!("\n      {line}")).collect()
    };
    (our != their).then(|| {
        format!("{name}\n    ours:{}\n    theirs:{}", lines(&our, &their), lines(&their, &our))
    })
}

/// Upstream's scheduler cases, with and without their status: a sample, or all with `VERIFY_ALL=1`.
#[test]
#[ignore = "needs upstream's scheduler cases"]
fn recorded_clusters() {
    let files = testkit::scheduler_inputs();
    let step = if std::env::var_os("VERIFY_ALL").is_some() { 1 } else { 15 };
    let both = SandboxPair::new();
    let mut different = Vec::new();
    for file in files.iter().step_by(step) {
        let name = file.file_name().expect("a name").to_string_lossy().into_owned();
        // Later versions fence a node that does not join in time.
        if name.starts_with("node-pending-timeout") || name.starts_with("pending-node-no-uname") {
            continue;
        }
        let text = std::fs::read_to_string(file).expect("readable");
        both.put(&name, &text);
        different.extend(differ(&both, &name));
        both.put("configuration.xml", &without_status(&text));
        different.extend(differ(&both, "configuration.xml").map(|text| format!("{name}: {text}")));
    }
    assert!(different.is_empty(), "{} differ:\n{}", different.len(), different.join("\n"));
}

fn without_status(text: &str) -> String {
    let mut document = ha_xml::Document::parse(text.as_bytes()).expect("XML");
    if let Some(status) = document.root().child("status").map(ha_xml::NodeRef::id) {
        document.remove(status).expect("a child of the root");
    }
    document.to_text(ha_xml::Form::FORMATTED)
}

/// Pairs of a text in [`VALID_CIB`] and a replacement that makes the configuration invalid or
/// suspect.
const INVALID_EDITS: &[(&str, &str)] = &[
    ("value=\"false\"/><nvpair id=\"o-2\"", "value=\"true\"/><nvpair id=\"o-2\""),
    ("name=\"batch-limit\" value=\"30\"", "name=\"batch-limit\" value=\"many\""),
    ("name=\"batch-limit\" value=\"30\"", "name=\"cluster-delay\" value=\"soon\""),
    ("name=\"batch-limit\" value=\"30\"", "name=\"symmetric-cluster\" value=\"maybe\""),
    ("name=\"batch-limit\" value=\"30\"", "name=\"placement-strategy\" value=\"best\""),
    ("name=\"batch-limit\" value=\"30\"", "name=\"no-quorum-policy\" value=\"sleep\""),
    ("name=\"batch-limit\" value=\"30\"", "name=\"no-quorum-policy\" value=\"suicide\""),
    ("name=\"batch-limit\" value=\"30\"", "name=\"stonith-action\" value=\"explode\""),
    ("name=\"batch-limit\" value=\"30\"", "name=\"pe-warn-series-max\" value=\"\""),
    ("rsc=\"A\" node", "rsc=\"nobody\" node"),
    ("first=\"A\"", "first=\"nobody\""),
    ("then=\"G\"", "then=\"nobody\""),
    (" kind=\"Optional\"", " first-action=\"monitor\" kind=\"Optional\""),
    ("rsc=\"A\" with-rsc", "rsc=\"nobody\" with-rsc"),
    ("with-rsc=\"G\"", "with-rsc=\"nobody\""),
    ("with-rsc=\"G\"", "with-rsc=\"C\" influence=\"perhaps\""),
    ("<resource_ref id=\"C\"/>", "<resource_ref id=\"nobody\"/>"),
    ("<resource_ref id=\"G\"/>", "<resource_ref id=\"nobody\"/>"),
    ("rsc=\"G\" ticket", "rsc=\"nobody\" ticket"),
    ("loss-policy=\"stop\"", "loss-policy=\"fence\""),
    (
        "<nvpair id=\"A-1\" name=\"priority\" value=\"1\"/>",
        "<nvpair id=\"A-1\" name=\"target-role\" value=\"Running\"/>",
    ),
    (
        "<nvpair id=\"A-1\" name=\"priority\" value=\"1\"/>",
        "<nvpair id=\"A-1\" name=\"target-role\" value=\"Promoted\"/>",
    ),
    (
        "<nvpair id=\"A-1\" name=\"priority\" value=\"1\"/>",
        "<nvpair id=\"A-1\" name=\"requires\" value=\"luck\"/>",
    ),
    (
        "<nvpair id=\"A-1\" name=\"priority\" value=\"1\"/>",
        "<nvpair id=\"A-1\" name=\"requires\" value=\"fencing\"/>",
    ),
    (
        "<nvpair id=\"A-1\" name=\"priority\" value=\"1\"/>",
        "<nvpair id=\"A-1\" name=\"requires\" value=\"unfencing\"/>",
    ),
    (
        "<nvpair id=\"A-1\" name=\"priority\" value=\"1\"/>",
        "<nvpair id=\"A-1\" name=\"multiple-active\" value=\"pray\"/>",
    ),
    (
        "<nvpair id=\"A-1\" name=\"priority\" value=\"1\"/>",
        "<nvpair id=\"A-1\" name=\"migration-threshold\" value=\"-1\"/>",
    ),
    (
        "<nvpair id=\"A-1\" name=\"priority\" value=\"1\"/>",
        "<nvpair id=\"A-1\" name=\"container\" value=\"nobody\"/>",
    ),
    ("template=\"t\"", "template=\"u\""),
    ("template=\"t\"", "template=\"A\""),
    (
        "<nvpair id=\"C-1\" name=\"clone-max\" value=\"2\"/>",
        "<nvpair id=\"C-1\" name=\"clone-node-max\" value=\"2\"/>",
    ),
    (
        "<nvpair id=\"C-1\" name=\"clone-max\" value=\"2\"/>",
        "<nvpair id=\"C-1\" name=\"globally-unique\" value=\"true\"/>",
    ),
    (
        "<nvpair id=\"C-1\" name=\"clone-max\" value=\"2\"/>",
        "<nvpair id=\"C-1\" name=\"promotable\" value=\"true\"/>",
    ),
    ("<obj_ref id=\"G1\"/>", ""),
];

const VALID_CIB: &str = r#"<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.9" epoch="5" num_updates="0" admin_epoch="0">
  <configuration>
    <crm_config>
      <cluster_property_set id="o">
        <nvpair id="o-1" name="stonith-enabled" value="false"/><nvpair id="o-2" name="batch-limit" value="30"/>
      </cluster_property_set>
    </crm_config>
    <nodes><node id="1" uname="a"/><node id="2" uname="b"/></nodes>
    <resources>
      <template id="t" class="ocf" provider="heartbeat" type="Dummy"/>
      <primitive id="A" template="t"><meta_attributes id="A-m"><nvpair id="A-1" name="priority" value="1"/></meta_attributes></primitive>
      <group id="G"><primitive id="G1" class="ocf" provider="heartbeat" type="Dummy"/></group>
      <clone id="C"><meta_attributes id="C-m"><nvpair id="C-1" name="clone-max" value="2"/></meta_attributes><primitive id="C1" class="lsb" type="thing"/></clone>
    </resources>
    <constraints>
      <rsc_location id="l" rsc="A" node="a" score="5"/>
      <rsc_order id="d" first="A" then="G" kind="Optional"/>
      <rsc_colocation id="c" rsc="A" with-rsc="G" score="5"/>
      <rsc_colocation id="s" score="5"><resource_set id="s1"><resource_ref id="G"/><resource_ref id="C"/></resource_set></rsc_colocation>
      <rsc_ticket id="k" rsc="G" ticket="x" loss-policy="stop"/>
    </constraints>
    <tags><tag id="T"><obj_ref id="G1"/></tag></tags>
  </configuration>
</cib>
"#;

#[test]
fn configuration_errors_are_reported_like_upstream() {
    let both = SandboxPair::new();
    let mut different = Vec::new();
    both.put("whole.xml", VALID_CIB);
    different.extend(differ(&both, "whole.xml"));
    for (right, wrong) in INVALID_EDITS {
        assert!(VALID_CIB.contains(right), "{right}");
        let text = VALID_CIB.replacen(right, wrong, 1);
        for unchecked in [false, true] {
            let text = if unchecked { text.replace("pacemaker-3.9", "none") } else { text.clone() };
            both.put("wrong.xml", &text);
            let what = || format!("{wrong} (unchecked: {unchecked})");
            different.extend(differ(&both, "wrong.xml").map(|text| format!("{}: {text}", what())));
            let words = words("-x wrong.xml");
            let [ours, theirs] = both.each(|place| place.run("crm_verify", &words, ""));
            if ours.code != theirs.code {
                different.push(format!("{}: status {:?} {:?}", what(), ours.code, theirs.code));
            }
        }
    }
    assert!(different.is_empty(), "{} differ:\n{}", different.len(), different.join("\n"));
}

/// Edits of [`VALID_CIB`] with which the cluster still works, and a part of the warning for each.
fn working_configurations() -> Vec<(String, &'static str)> {
    let option = |name: &str, value: &str| {
        VALID_CIB.replace("\"batch-limit\" value=\"30\"", &format!("\"{name}\" value=\"{value}\""))
    };
    let meta = |name: &str, value: &str| {
        VALID_CIB.replace("\"priority\" value=\"1\"", &format!("\"{name}\" value=\"{value}\""))
    };
    let rules = |rules: &str| {
        VALID_CIB.replace(" node=\"a\" score=\"5\"/>", &format!(">{rules}</rsc_location>"))
    };
    let rule = |id: &str| {
        format!(
            "<rule id='{id}' score='5'><expression id='{id}e' attribute='x' operation='defined'/></rule>"
        )
    };
    let bad_range = "<rule id='r' score='5'><date_expression id='e' operation='date_spec'>\
                     <date_spec id='h' hours='noon'/></date_expression></rule>";
    vec![
        (rules(&(rule("r1") + &rule("r2"))), "multiple rule elements"),
        (rules(bad_range), "'noon' is not a valid range"),
        (VALID_CIB.replace("id=\"s1\"", "id=\"s1\" ordering=\"listed\""), "'ordering' other than"),
        (option("crmd-transition-delay", "2s"), "legacy name 'crmd-transition-delay'"),
        (option("dc-deadtime", "soon"), "'dc-deadtime' because 'soon' is invalid"),
        (option("fence-reaction", "panik"), "'panik' for cluster option 'fence-reaction'"),
        (meta("priority", "#default"), "explicit value '#default'"),
        (meta("is-managed", "default"), "explicit value 'default'"),
        (meta("resource-stickiness", "high"), "'high' is not a valid value"),
        (meta("is-managed", "ture"), "'ture' for is-managed of A"),
        (meta("failure-timeout", "soon"), "'soon' for failure-timeout of A"),
        (meta("migration-threshold", "few"), "'few' for migration-threshold of A"),
    ]
}

#[test]
fn a_working_configuration_passes_with_a_warning() {
    let both = SandboxPair::new();
    for (cib, warning) in working_configurations() {
        both.put("cib.xml", &cib);
        let [ours, theirs] = both.each(|place| place.run("crm_verify", &words("-x cib.xml"), ""));
        assert_eq!((ours.code, theirs.code), (Some(0), Some(0)), "{warning}: {}", ours.err);
        let lines: Vec<&str> = ours.err.lines().collect();
        let is_warning = |line: &str| line.contains("\twarning: ") && line.contains(warning);
        assert!(matches!(lines[..], [line] if is_warning(line)), "{warning}: {lines:?}");
    }
}

#[test]
fn deprecations_that_2_1_5_refused_pass_too() {
    let place = crate::beside::Sandbox::new(crate::beside::Side::Ours);
    place.put("cib.xml", &VALID_CIB.replace("kind=\"Optional\"", "score=\"0\""));
    let did = place.run("crm_verify", &words("-x cib.xml"), "");
    assert_eq!((did.code, did.err.contains("'score' in rsc_order")), (Some(0), true), "{did:?}");
    let did = place.run("crm_verify", &words("--quiet -x cib.xml"), "");
    assert_eq!((did.code, did.err.as_str()), (Some(0), ""));
}

#[test]
fn pcmk_stderr_shows_log_lines_but_not_findings() {
    let mut place = crate::beside::Sandbox::new(crate::beside::Side::Ours);
    place.set("PCMK_stderr", "1");
    place.put("cib.xml", &CIB.replace("stonith-enabled", "maintenance-mode"));
    let did = place.run("crm_verify", &words("--quiet -x cib.xml"), "");
    assert_eq!((did.code, did.err.as_str()), (Some(78), ""));
    let did = place.run("crm_simulate", &words("-x cib.xml"), "");
    assert!(did.err.contains("unpack_resources \terror: Resource start-up disabled"), "{did:?}");
}
