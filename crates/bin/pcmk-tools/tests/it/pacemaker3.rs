//! The tools at the feature sets of Pacemaker 3. The lab compares them with Debian 13's tools.

use crate::edited_input::{place, run};

fn cib(feature_set: &str, options: &str) -> String {
    format!(
        r#"<cib crm_feature_set="{feature_set}" validate-with="pacemaker-3.9" epoch="1"
                num_updates="0" admin_epoch="0"><configuration>
          <crm_config><cluster_property_set id="options">{options}</cluster_property_set></crm_config>
          <nodes><node id="1" uname="n1"/></nodes>
          <resources><master id="m">
            <primitive id="s" class="ocf" provider="pacemaker" type="Stateful"/>
          </master></resources>
          <constraints/></configuration><status/></cib>"#
    )
}

#[test]
fn a_resource_in_legacy_syntax_can_be_changed_and_deleted() {
    let place = place(&cib("3.20.0", ""));
    let did = run(&place, "crm_resource -r m --meta -p target-role -v Stopped", "");
    assert!(did.code == Some(0) && did.files["cib.xml"].contains("Stopped"), "{did:?}");
    let did = run(&place, "crm_resource -D -r m -t master", "");
    assert!(did.code == Some(0) && !did.files["cib.xml"].contains("master"), "{did:?}");
}

#[test]
fn a_new_option_name_draws_a_warning_until_it_takes_effect() {
    for (feature_set, is_ignored) in [("3.19.6", true), ("3.20.0", true), ("3.20.5", false)] {
        let place = place(&cib(feature_set, ""));
        let did = run(&place, "crm_attribute -n fencing-enabled -v false", "");
        assert_eq!(did.code, Some(0), "{did:?}");
        assert_eq!(did.err.contains("set 'stonith-enabled' instead"), is_ignored, "{did:?}");
        // Without a fence device, the CIB is valid only if fencing is disabled.
        let did = run(&place, "crm_verify -x cib.xml", "");
        assert_eq!(did.err.contains("set 'stonith-enabled' instead"), is_ignored, "{did:?}");
        assert_eq!(did.err.contains("Errors found"), is_ignored, "{did:?}");
    }
}

#[test]
fn an_old_option_name_is_deprecated_from_3_20_5() {
    let option = r#"<nvpair id="o" name="stonith-enabled" value="false"/>"#;
    for (feature_set, is_deprecated) in [("3.20.1", false), ("3.20.5", true)] {
        let did = run(&place(&cib(feature_set, option)), "crm_verify -x cib.xml", "");
        assert_eq!(did.err.contains("legacy name 'stonith-enabled'"), is_deprecated, "{did:?}");
    }
}

#[test]
fn a_newer_cib_is_refused_with_the_reason_and_left_untouched() {
    let newer = cib("3.21.0", "");
    for line in ["crm_verify -x cib.xml", "crm_simulate -x cib.xml", "crm_attribute -n a -v 1"] {
        let did = run(&place(&newer), line, "");
        assert!(did.code != Some(0) && did.err.contains("3.21.0"), "{line}: {did:?}");
        assert_eq!(did.files["cib.xml"], newer);
    }
}
