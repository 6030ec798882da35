//! Where `crm_mon`, `crm_resource` and `crm_ticket` must do better than upstream: they report no
//! success for work that was not done, and they hide no active resource.

use crate::beside::{RunResult, Sandbox, Side, words};

const CIB: &str = include_str!("simulate.xml");

fn place(cib: &str) -> Sandbox {
    let mut place = Sandbox::new(Side::Ours);
    place.put("cib.xml", cib);
    place.set("CIB_file", "cib.xml");
    place.set("LC_ALL", "C");
    place
}

fn run(place: &Sandbox, line: &str) -> RunResult {
    let all = words(line);
    place.run(&all[0], &all[1..], "")
}

#[test]
fn crm_mon_fails_in_every_format_if_it_cannot_read_the_file() {
    let mut place = place("this is not XML");
    for (file, code) in [("missing.xml", 105), ("cib.xml", 78)] {
        place.set("CIB_file", file);
        for format in ["text", "xml", "html", "none"] {
            let did = run(&place, &format!("crm_mon --output-as={format}"));
            assert_eq!(did.code, Some(code), "{file} as {format}: {did:?}");
        }
        let did = run(&place, "crm_mon --as-xml");
        assert!(did.code == Some(code) && did.err.contains("Could not connect"), "{did:?}");
        let did = run(&place, "crm_mon -s");
        assert!(did.code == Some(2) && did.err.contains("CLUSTER CRIT"), "{did:?}");
    }
}

#[test]
fn a_warning_for_monitoring_software_has_its_exit_status() {
    let did = run(&place(&CIB.replace(" dc-uuid=\"1\"", "")), "crm_mon -s");
    assert_eq!((did.code, did.out.as_str()), (Some(1), "CLUSTER WARN: No DC\n"));
}

#[test]
fn results_that_cannot_be_written_are_a_failure() {
    let place = place(CIB);
    for line in ["crm_mon -1", "crm_mon --output-as=xml", "crm_resource -L", "crm_ticket -l"] {
        let did = run(&place, &format!("{line} --output-to=/dev/full"));
        assert!(did.code == Some(74) && did.err.contains("No space left"), "{line}: {did:?}");
    }
}

#[test]
fn a_backup_onto_a_full_disk_is_a_failure() {
    let full = std::fs::File::create("/dev/full").expect("opened");
    let place = place(CIB);
    let output = place.command_of("cibadmin").arg("-Q").stdout(full).output();
    assert_eq!(output.expect("cibadmin runs").status.code(), Some(74));
}

#[test]
fn the_exit_status_survives_a_full_log() {
    let full = std::fs::File::create("/dev/full").expect("opened");
    let place = place(CIB);
    let output = place.command_of("crm_attribute").args(["-G", "-n", "no"]).stderr(full).output();
    assert_eq!(output.expect("crm_attribute runs").status.code(), Some(105));
}

#[test]
fn a_delete_with_the_wrong_type_fails() {
    let place = place(CIB);
    let did = run(&place, "crm_resource -D -r cl -t primitive");
    assert!(did.code == Some(105) && did.err.contains("use -t clone -r cl"), "{did:?}");
    let did = run(&place, "crm_resource -D -r cl -t clone");
    assert!(did.code == Some(0) && !did.files["cib.xml"].contains("id=\"cl\""), "{did:?}");
}

#[test]
fn a_cleanup_removes_all_states_of_a_ticket() {
    let states =
        "<tickets><ticket_state id=\"t\" a=\"1\"/><ticket_state id=\"t\" a=\"2\"/></tickets>";
    let place = place(&CIB.replace("<status>", &format!("<status>{states}")));
    let did = run(&place, "crm_ticket -t t -C -f");
    assert!(did.code == Some(0) && !did.files["cib.xml"].contains("ticket_state"), "{did:?}");
}

#[test]
fn node_names_are_case_insensitive_and_written_as_configured() {
    let old = "<rsc_location id=\"cli-ban-p1-on-N3\" rsc=\"p1\" node=\"N3\" score=\"-INFINITY\"/>";
    let place = place(&CIB.replace("<constraints>", &format!("<constraints>{old}")));
    let after = |line: &str| {
        let did = run(&place, &format!("crm_resource -r p1 {line}"));
        assert_eq!(did.code, Some(0), "{line}: {did:?}");
        did.files["cib.xml"].clone()
    };
    assert!(!after("--clear -N n3").contains("cli-ban"));
    assert!(after("--ban -N N2 --lifetime=PT-1H").contains("\"cli-ban-p1-on-n2\""));
    assert!(!after("--clear --expired -N N2").contains("cli-ban"));
    assert!(after("--move -N N2").contains("node=\"n2\""));
    assert!(run(&place, "crm_mon -1 --node=N1").out.contains("Online: [ n1 ]"));
}

#[test]
fn a_ban_with_a_lifetime_has_the_role_of_the_latest_command() {
    let promotable = "<clone id=\"dbs\"><meta_attributes id=\"dm\"><nvpair id=\"dp\" \
        name=\"promotable\" value=\"true\"/></meta_attributes><primitive id=\"db\" class=\"ocf\" \
        provider=\"pacemaker\" type=\"Stateful\"/></clone></resources>";
    let place = place(&CIB.replace("</resources>", promotable));
    let rule_after = |options: &str| {
        let did = run(&place, &format!("crm_resource -r dbs --ban -N n2 {options}"));
        assert_eq!(did.code, Some(0), "{options}: {did:?}");
        let mut lines = did.files["cib.xml"].lines();
        lines.find(|it| it.contains("<rule id=\"cli-ban-dbs")).map(|it| it.contains(" role="))
    };
    let commands = ["--promoted --lifetime=PT1H", "--lifetime=PT1H", "--promoted"];
    assert_eq!(commands.map(rule_after), [Some(true), Some(false), None]);
}

#[test]
fn an_ambiguous_deletion_of_an_attribute_fails() {
    let place = place(CIB);
    for set in ["one", "two"] {
        assert_eq!(
            run(&place, &format!("crm_attribute -s {set} -n batch-limit -v 1")).code,
            Some(0)
        );
    }
    let did = run(&place, "crm_attribute -n batch-limit --delete");
    assert_eq!((did.code, did.files["cib.xml"].matches("\"batch-limit\"").count()), (Some(109), 2));
}

#[test]
fn crm_standby_prints_the_setting_that_is_in_effect() {
    let place = place(CIB);
    for (options, expected) in [("-v off", "off\n"), ("-v on -l reboot", "on\n")] {
        assert_eq!(run(&place, &format!("crm_standby -N n2 {options}")).code, Some(0));
        assert_eq!(run(&place, "crm_standby -N n2 -G -q").out, expected);
    }
}

#[test]
fn xml_file_can_be_standard_input() {
    let place = place(CIB);
    let other = CIB.replace("\"cl\"", "\"piped\"").replace("ticket=\"t\"", "ticket=\"piped\"");
    for (tool, args) in [("crm_resource", "-L -x -"), ("crm_ticket", "-w -x -")] {
        let did = place.run(tool, &words(args), &other);
        assert!(did.code == Some(0) && did.out.contains("piped"), "{tool}: {did:?}");
    }
}

/// The cluster in maintenance mode, with a resource that was last seen on `n2`, which is offline.
fn left_on_offline_node(rsc: &str) -> Sandbox {
    let key = "1:1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx";
    let online =
        "uname=\"n2\" in_ccm=\"true\" crmd=\"online\" join=\"member\" expected=\"member\"/>";
    let offline = format!(
        "uname=\"n2\" in_ccm=\"false\" crmd=\"offline\" join=\"down\" expected=\"down\">\
         <lrm id=\"2\"><lrm_resources><lrm_resource id=\"{rsc}\" class=\"ocf\" \
         provider=\"heartbeat\" type=\"Dummy\"><lrm_rsc_op id=\"{rsc}_last_0\" \
         operation_key=\"{rsc}_start_0\" operation=\"start\" call-id=\"5\" rc-code=\"0\" \
         op-status=\"0\" interval=\"0\" crm_feature_set=\"3.16.1\" transition-key=\"{key}\" \
         transition-magic=\"0:0;{key}\"/></lrm_resource></lrm_resources></lrm></node_state>"
    );
    let cib = CIB.replace(online, &offline);
    place(&cib.replace("name=\"stonith-enabled\"", "name=\"maintenance-mode\""))
}

#[test]
fn unmanaged_groups_and_clones_on_offline_nodes_are_shown() {
    let group = left_on_offline_node("g1");
    let shown = run(&group, "crm_mon -1").out;
    assert!(shown.contains("Resource Group: g ") && shown.contains("Started n2"), "{shown}");
    assert_eq!(run(&group, "crm_resource -W -r g").out, "resource g is running on: n2\n");

    let shown = run(&left_on_offline_node("c"), "crm_mon -1 -r --resource=cl").out;
    assert!(shown.contains("Started n2") && shown.contains("Stopped: [ n1 n3 ]"), "{shown}");
}

#[test]
fn they_are_also_shown_if_fencing_is_disabled() {
    let options = "<cluster_property_set id=\"o\">";
    let option = "<nvpair id=\"off\" name=\"stonith-enabled\" value=\"false\"/>";
    for (rsc, title) in [("g1", "Resource Group: g "), ("c", "Clone Set: cl ")] {
        let place = left_on_offline_node(rsc);
        let cib = std::fs::read_to_string(place.path().join("cib.xml")).expect("readable");
        place.put("cib.xml", &cib.replace(options, &format!("{options}{option}")));
        let shown = run(&place, "crm_mon -1").out;
        assert!(shown.contains(title) && shown.contains("Started n2"), "{shown}");
    }
}

#[test]
fn verbose_errors_name_their_cause() {
    let place = place(&CIB.replace("class=\"stonith\"", "class=\"lsb\""));
    let logged = run(&place, "crm_resource -V -W -r nobody").err;
    assert!(logged.starts_with("(unpack_resources) \terror: Resource start-up"), "{logged}");
    let logged = run(&place, "iso8601 -V -d 2019-13-01").err;
    assert!(logged.starts_with("(parse_date) \terror: '2019-13-01' is not a valid"), "{logged}");
}
