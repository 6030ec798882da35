//! Compares `crm_ticket` with Debian's, on CIB files.

use compare::xml::random::Rng;

use crate::beside::{SandboxPair, words};
use crate::crm_attribute::on_fresh_files;

const CIB: &str = r#"<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.9" epoch="5" num_updates="0" admin_epoch="0">
  <configuration>
    <crm_config>
      <cluster_property_set id="cib-bootstrap-options">
        <nvpair id="o-1" name="stonith-enabled" value="false"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="1" uname="n1"/>
    </nodes>
    <resources>
      <primitive id="p" class="ocf" provider="pacemaker" type="Dummy"/>
    </resources>
    <constraints>
      <rsc_ticket id="c1" rsc="p" ticket="tc" loss-policy="stop"/>
      <rsc_ticket id="c2" rsc="p" ticket="ta" rsc-role="Started"/>
      <rsc_ticket id="c3" rsc="p" ticket="ta" loss-policy="freeze"/>
    </constraints>
  </configuration>
  <status>
    <tickets>
      <ticket_state id="ta" granted="true" last-granted="1700000000" standby="false" foo="bar" expires="1800000000"/>
      <ticket_state id="tb" granted="false" last-granted="1721300000"/>
      <ticket_state id="td"/>
      <ticket_state id="te" granted="yes" standby="on"/>
      <ticket_state id="tf" a="1" b="2" c="3" d="4" e="5" f="6" g="7" h="8" owner="x &lt;y&gt;"/>
    </tickets>
  </status>
</cib>
"#;

const LINES: &[&str] = &[
    "",
    "-l",
    "--info",
    "-L",
    "-w",
    "-q",
    "-c",
    "-l -t ta",
    "-L -t ta",
    "-L -t tb",
    "-l -t tb",
    "-L -t tc",
    "-L -t td",
    "-L -t te",
    "-L -t tf",
    "-w -t tf",
    "-l -t nothing",
    "-L -t ''",
    "-q -t ta",
    "-q -t nothing",
    "-c -t ta",
    "-c -t tc",
    "-c -t nothing",
    "-t ta -G foo",
    "-t ta -G id",
    "-t ta -G nothing",
    "-t ta -G nothing -d 5",
    "-t ta -G foo -d 5",
    "-t nothing -G foo",
    "-t nothing -G foo -d ''",
    "-G foo",
    "-G",
    "-t ta -g",
    "-t ta -r",
    "-t tb -g",
    "-t nothing -g",
    "-t ta -r -f",
    "-t ta -g -f",
    "-t tb -g -f",
    "-t nothing -g --force",
    "-t nothing -r -f",
    "-t ta -s",
    "-t ta -a",
    "-t nothing -s",
    "-t ta -g -s -f",
    "-t ta -r -g -f",
    "-t tb --grant --standby --set-attr owner --attr-value me -f",
    "-t new -S a -v 1 -S b -v 2 -S c -v 3 -S d -v 4 -S e -v 5 -S f -v 6 -S g -v 7 -S h -v 8 -S i -v 9",
    "-t ta -S foo -v 'a b'",
    "-t ta -S foo -v ''",
    "-t ta -S granted -v false",
    "-t ta -S granted -v true",
    "-t ta -S Granted -v true",
    "-t tb -S granted -v on -f",
    "-t ta -v x -S foo",
    "-t ta -S foo",
    "-S foo",
    "-S foo -v 1",
    "-v 1",
    "-v 1 -t ta",
    "-t ta -s -v 1",
    "-t ta -D foo",
    "-t ta -D foo -D standby -S x -v y",
    "-t ta -D nothing",
    "-t ta -D granted",
    "-t ta -D granted -f",
    "-t nothing -D foo",
    "-t nothing -D granted -f",
    "-D foo",
    "-g",
    "-t ta -C",
    "-t tb -C",
    "-t tc -C",
    "-t ta -C -f",
    "-t nothing -C",
    "-t nothing -C -f",
    "-C",
    "-n x -i y -Q -t ta -s",
    "-l extra",
    "--nonsense",
    "-t",
    "-x cib.xml -w",
];

fn both() -> SandboxPair {
    let mut both = SandboxPair::new();
    both.put("cib.xml", CIB);
    both.set("CIB_file", "cib.xml");
    both
}

#[test]
fn every_option() {
    let mut both = both();
    let lines: Vec<String> = LINES.iter().map(|line| (*line).to_owned()).collect();
    let different = on_fresh_files(&both, "crm_ticket", CIB, &lines);
    assert!(different.is_empty(), "{different}");
    both.set("TZ", "Asia/Kathmandu");
    let different = on_fresh_files(&both, "crm_ticket", CIB, &["-L".to_owned()]);
    assert!(different.is_empty(), "{different}");
}

/// Debian's tool exits with 0 for most of these.
#[test]
fn a_change_that_would_miss_its_ticket_is_refused() {
    let both = both();
    for line in
        ["-t ta -r -f -l", "-t ta -C -g", "-t tb -D id", "-t tb -S id -v new", "-t '' -g -f"]
    {
        let did = both.places()[0].run("crm_ticket", &words(line), "");
        assert_eq!(did.code, Some(64), "{line}: {did:?}");
        assert!(did.files.values().any(|file| file == CIB), "{line}: {did:?}");
    }
}

#[test]
fn a_ticket_with_a_quotation_mark_can_be_cleaned_up() {
    let both = both();
    let run = |option: &str| {
        both.places()[0].run("crm_ticket", &["-t", "a\"b", "-f", option].map(str::to_owned), "")
    };
    assert_eq!(run("-g").code, Some(0));
    assert_eq!(run("-C").out, "Cleaned up a\"b\n");
    assert_eq!(run("-l").code, Some(105));
}

/// Debian's tool prints `(null)` in place of the name.
#[test]
fn a_missing_value_names_its_attribute() {
    let [ours, theirs] = both().each(|place| place.run("crm_ticket", &words("-t ta -s -S x"), ""));
    assert_eq!(ours.err, "crm_ticket: Must supply attribute value with -v for -S x\n");
    assert_eq!(ours.code, theirs.code);
    assert_eq!(ours.files["cib.xml"], CIB);
}

/// [CTRL-90]
#[test]
fn a_new_grant_is_later_than_the_revoked_one() {
    let both = both();
    both.put("cib.xml", &CIB.replace("1721300000", "9000000000"));
    let ours = both.places()[0].run("crm_ticket", &words("-t tb --grant --force"), "");
    assert!(ours.files["cib.xml"].contains("last-granted=\"9000000001\""), "{}", ours.err);
}

/// [PLAN-19]
#[test]
fn only_a_grant_that_expires_in_the_future_has_a_lease() {
    let both = both();
    for (options, lease) in [
        ("--revoke -S expires -v 9000000000", None),
        ("--grant -S expires -v 1700000000", None),
        ("--grant -S expires -v 9000000000", Some("9000000000")),
        ("-S expires -v 9000000001", Some("9000000001")),
        ("--grant -S expires -v 1700000000", Some("9000000001")),
        ("--standby", Some("9000000001")),
        ("--grant", Some("0")),
        ("--grant -S expires -v 9000000000", Some("9000000000")),
        ("--revoke -S expires -v 9000000000", Some("0")),
        ("-D lease-end", None),
    ] {
        let args = words(&format!("-t tb --force {options}"));
        let ours = both.places()[0].run("crm_ticket", &args, "");
        let rest = ours.files["cib.xml"].split_once("lease-end=\"");
        assert_eq!(rest.and_then(|it| it.1.split('"').next()), lease, "{options}");
        let listed = both.places()[0].run("crm_ticket", &words("-t tb -L"), "").out;
        let date = listed.split_once("lease-end='").and_then(|it| it.1.split('\'').next());
        assert_eq!(date.is_some_and(|it| it.ends_with(" 2255")), lease > Some("0"), "{listed}");
    }
}

/// There are enough tickets and attributes to resize Pacemaker's hash tables, which determine the
/// order.
#[test]
fn tickets_are_listed_in_upstreams_order() {
    let both = both();
    let mut rng = Rng::new(7);
    for number in [1, 7, 8, 9, 15, 16, 40, 300] {
        let attributes = |rng: &mut Rng| -> String {
            (0..rng.below(20)).map(|_| format!(" attr{}=\"x\"", rng.below(100))).collect()
        };
        let mut states = String::new();
        for at in 0..number {
            let mut known = std::collections::BTreeSet::new();
            let all = attributes(&mut rng);
            let once: String = all
                .split_inclusive("\" ")
                .flat_map(|part| part.split_whitespace())
                .filter(|part| known.insert((*part).to_owned()))
                .map(|part| format!(" {part}"))
                .collect();
            states.push_str(&format!("<ticket_state id=\"t{at}-{}\"{once}/>", rng.below(1000)));
        }
        let start = CIB.find("      <ticket_state").expect("there");
        let end = CIB.find("    </tickets>").expect("there");
        let text = format!("{}{states}\n{}", &CIB[..start], &CIB[end..]);
        let different = on_fresh_files(&both, "crm_ticket", &text, &["-L".to_owned()]);
        assert!(different.is_empty(), "{number}: {different}");
    }
}
