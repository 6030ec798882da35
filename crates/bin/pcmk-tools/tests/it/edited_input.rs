//! Hand-edited or damaged input files, and unusual requests that must not have unintended effects.

use std::io::Write;

use compare::based::{Mode, Setup};

use crate::beside::{RunResult, Sandbox, Side, words};
use crate::crm_attribute::CIB;

pub(crate) fn place(cib: &str) -> Sandbox {
    let mut place = Sandbox::new(Side::Ours);
    place.put("cib.xml", cib);
    place.set("CIB_file", "cib.xml");
    place
}

pub(crate) fn run(place: &Sandbox, line: &str, input: &str) -> RunResult {
    let words = words(line);
    place.run(&words[0], &words[1..], input)
}

#[test]
fn every_tool_reads_an_edited_file_from_every_source() {
    let edited = CIB
        .replace("<cib ", "\n<?xml version='1.0'?>\n<!DOCTYPE xml>\n<cib xmlns:xsi='u' ")
        .replace("<constraints/>", "<!-- crm_resource --cleanup --><constraints/>");
    let mut place = place(&edited);
    // Compression is recognized by content, not by the name.
    let mut packed = bzip2::write::BzEncoder::new(Vec::new(), bzip2::Compression::fast());
    packed.write_all(edited.as_bytes()).expect("in memory");
    std::fs::write(place.path().join("packed"), packed.finish().expect("in memory"))
        .expect("written");
    for line in [
        "cibadmin -Q",
        "crm_simulate -x packed",
        "crm_simulate -x /dev/stdin",
        "crm_simulate -p",
        "crm_mon -1 -r -x -",
        "crm_resource -L -x packed",
    ] {
        let did = run(&place, line, &edited);
        assert!(did.code == Some(0) && did.out.contains("Remote1"), "{line}: {did:?}");
    }
    place.set("CIB_file", "-");
    assert!(run(&place, "cibadmin -Q", &edited).out.contains("Remote1"));
}

#[test]
fn a_file_that_is_truncated_or_too_large_is_refused_with_the_cause() {
    let place = place(CIB);
    place.put("torn.xml", &CIB[..CIB.find("<group").expect("in the CIB")]);
    let did = run(&place, "cibadmin -R -x torn.xml", "");
    assert!(did.code == Some(78) && did.err.contains("<resources> of line 27"), "{did:?}");
    assert_eq!(did.files["cib.xml"], CIB);
    // The file is sparse, and lies outside the directory whose files `run` reads.
    let elsewhere = Sandbox::new(Side::Ours);
    let large = elsewhere.path().join("large.xml");
    std::fs::File::create(&large).and_then(|file| file.set_len(1 << 30)).expect("created");
    let did = run(&place, &format!("cibadmin -R -x {}", large.display()), "");
    assert!(did.code == Some(78) && did.err.contains("larger than the limit"), "{did:?}");
}

#[test]
fn an_xpath_for_an_attribute_deletes_nothing() {
    let did = run(&place(CIB), "cibadmin -D -A //primitive/@type", "");
    assert!(did.code != Some(0) && did.err.contains("selects the attribute type"), "{did:?}");
    assert_eq!(did.files["cib.xml"], CIB);
}

#[test]
fn increments_work_at_every_feature_set() {
    for level in ["3.16.1", "3.19.6"] {
        let place = place(&CIB.replace("3.16.1", level));
        for (value, expected) in [("value++", "1\n"), ("value+=5", "6\n"), ("value++", "7\n")] {
            assert_eq!(run(&place, &format!("crm_attribute -n x -v {value}"), "").code, Some(0));
            assert_eq!(run(&place, "crm_attribute -n x -Gq", "").out, expected, "{level}");
        }
    }
}

#[test]
fn a_pattern_changes_the_only_attribute_of_a_set() {
    let place = place(CIB);
    assert_eq!(run(&place, "crm_attribute -N n1 -z -P ^cp -v 8", "").code, Some(0));
    assert_eq!(run(&place, "crm_attribute -N n1 -z -n cpu -Gq", "").out, "8\n");
}

#[test]
fn a_change_with_an_empty_or_invalid_pattern_is_refused() {
    let place = place(CIB);
    for (tool, pattern) in [
        ("crm_attribute", ""),
        ("crm_attribute", "("),
        ("attrd_updater", ""),
        ("attrd_updater", "("),
    ] {
        let did = place.run(tool, &["-N", "n1", "-P", pattern, "-D"].map(str::to_owned), "");
        assert_eq!(did.code, Some(64), "{did:?}");
        assert!(did.err.contains("--pattern") && did.files.values().any(|it| it == CIB), "{did:?}");
    }
}

#[test]
fn a_misspelled_standby_value_draws_a_warning() {
    for (value, warns) in [("onn", true), ("on", false), ("off", false)] {
        let did = run(&place(CIB), &format!("crm_standby -N n2 -v {value}"), "");
        assert_eq!((did.code, did.err.contains("counts as off")), (Some(0), warns), "{did:?}");
    }
}

#[test]
fn a_change_that_ignores_the_shadow_cib_draws_a_warning() {
    let mut place = place(CIB);
    place.set("CIB_shadow", "trial");
    for (line, warns) in [("attrd_updater -n a -U 1", true), ("attrd_updater -n a -Q", false)] {
        let did = run(&place, line, "");
        assert_eq!(did.err.contains("not on the shadow CIB"), warns, "{did:?}");
    }
}

#[test]
fn node_names_are_compared_without_case() {
    let place = place(CIB);
    assert_eq!(run(&place, "crm_failcount -G -q -r a -N N1", "").out, "3\n");
    assert_eq!(run(&place, "crm_standby -N n2 -v on", "").code, Some(0));
    assert_eq!(run(&place, "crm_standby -N N2 -G -q", "").out, "on\n");
}

#[test]
fn an_empty_resource_name_is_no_promotion_score() {
    let mut place = place(CIB);
    place.set("OCF_RESOURCE_INSTANCE", "");
    assert_eq!(run(&place, "crm_attribute -N n1 -p '' -G", "").code, Some(64));
}

#[test]
fn a_cib_without_a_schema_is_simulated_without_validation() {
    let invalid = CIB.replace("<constraints/>", "<constraints/><unknown/>");
    let unnamed = invalid.replace(" validate-with=\"pacemaker-3.9\"", "");
    let did = run(&place(&unnamed), "crm_simulate -x cib.xml", "");
    assert!(did.code == Some(0) && did.err.contains("Schema validation"), "{did:?}");
    let did = run(&place(&invalid.replace("pacemaker-3.9", "None")), "crm_simulate -x cib.xml", "");
    assert!(did.code == Some(0) && did.err.contains("Schema validation"), "{did:?}");
    let next = place(&CIB.replace("pacemaker-3.9", "pacemaker-next"));
    assert_eq!(run(&next, "cibadmin -B", "").code, Some(0));
}

#[test]
fn a_view_that_an_acl_has_made_invalid_can_be_read() {
    let cib = "<cib crm_feature_set='3.19.6' validate-with='pacemaker-3.9' admin_epoch='0' \
        epoch='1' num_updates='0'><configuration><crm_config><cluster_property_set id='o'>\
        <nvpair id='e' name='enable-acl' value='true'/></cluster_property_set></crm_config><nodes/>\
        <resources><primitive id='shown' class='lsb' type='a'/>\
        <primitive id='hidden' class='lsb' type='b'/></resources><constraints>\
        <rsc_order id='order' first='hidden' then='shown'/></constraints><acls><acl_role id='r'>\
        <acl_permission id='all' kind='read' xpath='/cib'/>\
        <acl_permission id='one' kind='deny' reference='hidden'/></acl_role>\
        <acl_target id='ann'><role id='r'/></acl_target></acls></configuration><status/></cib>";
    let mut place = place(cib);
    place.set("CIB_user", "ann");
    for line in ["crm_mon -1 -r", "crm_resource -L", "crm_simulate -L"] {
        let did = run(&place, line, "");
        assert_eq!(did.code, Some(0), "{line}: {did:?}");
        assert!(did.out.contains("shown") && !did.out.contains("hidden"), "{line}: {did:?}");
    }
}

#[test]
fn an_empty_variable_counts_as_unset() {
    let mut place = Sandbox::live(Side::Ours, |files| Setup::reference(Mode::Cluster, files));
    for name in ["CIB_file", "CIB_shadow", "CIB_port", "CIB_user"] {
        place.set(name, "");
    }
    let did = run(&place, "cibadmin -Q", "");
    assert!(did.code == Some(0) && did.out.contains("<configuration"), "{did:?}");
}

#[test]
fn localhost_and_auto_mean_the_local_node() {
    let host = std::fs::read_to_string("/proc/sys/kernel/hostname").expect("readable");
    let place = place(&CIB.replace("uname=\"n1\"", &format!("uname=\"{}\"", host.trim())));
    assert_eq!(run(&place, "crm_attribute -N localhost -n new -v 7", "").code, Some(0));
    assert_eq!(run(&place, "crm_attribute -N auto -n new -Gq", "").out, "7\n");
}

#[test]
fn the_case_of_an_output_format_does_not_matter() {
    for line in ["crm_mon -1 --output-as=XML", "crm_resource -L --output-as=Xml"] {
        let did = run(&place(CIB), line, "");
        assert!(did.code == Some(0) && did.out.starts_with("<pacemaker-result"), "{line}: {did:?}");
    }
}

#[test]
fn a_file_that_cannot_grow_keeps_its_content() {
    let place = place(CIB);
    let file = place.path().join("cib.xml");
    // A limit on the size of files has the effect of a full disk.
    let script = r#"trap '' XFSZ; ulimit -f 1; exec "$0" crm_attribute -n x -v "$1""#;
    let mut command = std::process::Command::new("sh");
    command.args(["-c", script, crate::OURS, &"x".repeat(CIB.len())]).env("CIB_file", &file);
    assert!(!command.output().expect("sh runs").status.success());
    assert_eq!(std::fs::read_to_string(file).expect("readable"), CIB);
}

#[test]
fn a_control_character_is_stored_as_an_octal_escape() {
    for line in
        ["crm_attribute -n new -v", "crm_ticket -t t -S new -v", "crm_resource -r vm -p new -v"]
    {
        let mut words = words(line);
        words.push("a\u{1b}b".into());
        let did = place(CIB).run(&words[0], &words[1..], "");
        assert!(did.files["cib.xml"].contains(r#""a\033b""#), "{line}: {did:?}");
    }
}

#[test]
fn an_erase_of_one_section_is_refused() {
    for line in ["cibadmin -E -f -o constraints", "cibadmin -E -f -A //primitive"] {
        let did = run(&place(CIB), line, "");
        assert_eq!((did.code, &*did.files["cib.xml"]), (Some(64), CIB), "{line}: {did:?}");
    }
}
