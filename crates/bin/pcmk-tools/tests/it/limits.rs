//! `crm_verify` reports a configuration that exceeds a limit in SECURITY.md, and formats its
//! warnings for crmsh.

use crate::beside::{Sandbox, Side, words};

const DUMMY: &str = "<primitive id='a' class='ocf' provider='pacemaker' type='Dummy'/>";

fn cib(options: &str, resources: &str, constraints: &str) -> String {
    format!(
        "<cib crm_feature_set='3.16.1' validate-with='pacemaker-3.9' epoch='5' num_updates='0' \
         admin_epoch='0'><configuration><crm_config><cluster_property_set id='o'>\
         <nvpair id='o-1' name='stonith-enabled' value='false'/>{options}</cluster_property_set>\
         </crm_config><nodes><node id='1' uname='n1'/></nodes><resources>{resources}</resources>\
         <constraints>{constraints}</constraints></configuration><status/></cib>"
    )
}

/// A ban whose rule has `levels` levels, each with `width` references to the next one.
fn ban(levels: usize, width: usize) -> String {
    let location = |level: usize| {
        let inside = match level {
            0 => "<expression id='e' attribute='#uname' operation='defined'/>".to_owned(),
            _ => format!("<rule id-ref='r{}'/>", level - 1).repeat(width),
        };
        let score = if level == levels { "-INFINITY" } else { "0" };
        format!(
            "<rsc_location id='l{level}' rsc='a'><rule id='r{level}' score='{score}'>{inside}</rule>\
             </rsc_location>"
        )
    };
    (0..=levels).map(location).collect()
}

#[test]
fn each_exceeded_limit_is_named() {
    let clone = format!(
        "<clone id='c'><meta_attributes id='m'><nvpair id='m-1' name='clone-max' value='1001'/>\
         </meta_attributes>{DUMMY}</clone>"
    );
    let bundle = "<bundle id='b'><podman image='i' replicas='201'/></bundle>";
    let pattern = r"<rsc_location id='l' rsc-pattern='(a*)(a*)\1\2b' node='n1' score='-INFINITY'/>";
    let names = String::from_iter((0..60_001).map(|number| format!("<e{number}/>")));
    // A count that is too large is reduced, so the configuration still works.
    for (cib, message, is_refused) in [
        (cib("", DUMMY, &ban(201, 1)), "200 levels", true),
        (cib("", DUMMY, &ban(6, 10)), "100000 conditions", true),
        (cib("", DUMMY, pattern), "1 back-reference", true),
        (cib("", &clone, ""), "maximum of 1000", false),
        (cib("", bundle, ""), "maximum of 200", false),
        (cib("", &names, ""), "names", true),
    ] {
        let place = Sandbox::new(Side::Ours);
        place.put("cib.xml", &cib);
        let did = place.run("crm_verify", &words("-V -x cib.xml"), "");
        let found = (did.code != Some(0), did.err.contains(message));
        assert_eq!(found, (is_refused, true), "{message}: {}", did.err);
    }
}

#[test]
fn a_rule_within_the_limits_passes() {
    let place = Sandbox::new(Side::Ours);
    place.put("cib.xml", &cib("", DUMMY, &ban(150, 1)));
    let did = place.run("crm_verify", &words("-V -x cib.xml"), "");
    assert_eq!((did.code, did.err.as_str()), (Some(0), ""));
}

#[test]
fn warnings_about_a_piped_cib_share_one_line() {
    let options = "<nvpair id='o-2' name='crmd-transition-delay' value='2s'/>\
                   <nvpair id='o-3' name='dc-deadtime' value='soon'/>";
    let did = Sandbox::new(Side::Ours).run("crm_verify", &words("-V -p"), &cib(options, DUMMY, ""));
    let lines = Vec::from_iter(did.err.lines());
    assert_eq!((did.code, lines.len()), (Some(0), 1), "{did:?}");
    assert!(lines[0].contains("crmd-transition-delay") && lines[0].contains("'soon'"), "{did:?}");
}
