//! `systole check` on configurations that the real crmsh and pcs have written.

use super::{NO_STATUS, findings};
use crate::Scratch;
use crate::files::run;

const CRM: &str = "HOME=$PWD CIB_file=cib.xml crm --force configure";

/// A part of each complaint of crmsh about `mistakes.crm`, and the corresponding finding.
const MISTAKES: [(&str, &str); 25] = [
    ("no-ip", "missing-parameter:no-ip"),
    ("no-disk", "missing-parameter:no-disk"),
    ("odd-param", "unknown-parameter:odd-param"),
    ("odd-template", "unknown-parameter:odd-template"),
    ("same-ip", "duplicate-parameter:same-ip"),
    ("odd-meta", "unknown-option:odd-meta"),
    ("odd-group", "unknown-option:odd-group"),
    ("odd-clone", "unknown-option:odd-clone"),
    ("'stonith-enable'", "unknown-option:stonith-enable"),
    ("migration-treshold", "unknown-option:rsc_defaults"),
    ("timout", "unknown-option:op_defaults"),
    ("frezze", "invalid-configuration:no-quorum-policy"),
    ("odd-action", "invalid-operation:odd-action"),
    ("recurring-start", "invalid-operation:recurring-start"),
    ("same-interval", "invalid-operation:same-interval"),
    ("short-stop", "operation-timeout:short-stop"),
    ("only-probe", "missing-monitor:only-probe"),
    ("Dumy", "unknown-agent:ocf:heartbeat:Dumy"),
    ("lost-node", "unknown-node:lost-node"),
    ("lost-rule", "unknown-node:lost-rule"),
    ("bad-pattern", "invalid-configuration:bad-pattern"),
    ("with-member", "constraint-on-member:with-member"),
    ("instance", "constraint-on-member:after-instance"),
    ("n9 not a node", "fencing-level:fencing-0"),
    ("web not a stonith", "fencing-level:fencing-2"),
];

fn configured(name: &str, script: &str) -> Scratch {
    let scratch = Scratch::new(name);
    let edit =
        format!(r#"{NO_STATUS}; s|</cib>|<status/>&|; s/"options"/"cib-bootstrap-options"/"#);
    let (status, text) = run(&scratch, &edit, script);
    assert_eq!(status, 0, "{text}");
    scratch
}

fn check(scratch: &Scratch) -> (i32, Vec<String>) {
    let (status, text) = scratch.run("systole check --json -x cib.xml");
    assert!(!text.contains("hunter2"), "{text}");
    (status, findings(&text))
}

#[test]
fn check_finds_all_that_crm_configure_verify_finds() {
    let scratch = configured("check-crmsh", &format!("{CRM} load update mistakes.crm"));
    let ((_, complaints), (_, found)) = (scratch.run(&format!("{CRM} verify")), check(&scratch));
    for (part, finding) in MISTAKES {
        assert!(complaints.contains(part), "{part}\n{complaints}");
        assert!(found.iter().any(|it| it == finding), "{finding}\n{found:#?}");
    }
    for line in complaints.lines().filter(|line| !line.contains("found during check")) {
        assert!(MISTAKES.iter().any(|(part, _)| line.contains(part)), "no finding for {line}");
    }
}

#[test]
fn an_ordinary_cluster_of_crmsh_has_no_findings() {
    let scratch = configured("check-crmsh-quiet", &format!("{CRM} load update ordinary.crm"));
    assert_eq!(check(&scratch), (0, vec![]));
}

#[test]
#[ignore = "long: runs pcs eleven times"]
fn an_ordinary_cluster_of_pcs_has_no_findings() {
    let script = "p() { pcs -f cib.xml \"$@\"; }
        p property set no-quorum-policy=freeze
        p stonith create scsi fence_scsi pcmk_host_list='n1 n2' devices=/dev/sdx meta provides=unfencing
        p stonith update scsi pcmk_delay_max=5
        p resource create dlm ocf:pacemaker:controld op monitor interval=30s on-fail=fence --group locks
        p resource create gfs ocf:heartbeat:Filesystem device=/dev/sdx directory=/a fstype=gfs2 --group locks
        p resource clone locks interleave=true
        p resource create pg ocf:heartbeat:pgsql promotable notify=true
        p resource create ip ocf:heartbeat:IPaddr2 ip=192.0.2.50 --group site
        p resource create httpd ocf:heartbeat:apache meta critical=false --group site
        p constraint colocation add site with Promoted pg-clone
        p constraint order promote pg-clone then start site";
    assert_eq!(check(&configured("check-pcs-quiet", script)), (0, vec![]));
}

#[test]
fn upstreams_tools_write_and_keep_an_acknowledgement() {
    let script = format!(
        "sed -i /pdu-delay/d cib.xml
        CIB_file=cib.xml crm_attribute --set-name systole-check --name systole-acknowledge \
            --update 'single-link fence-race:cluster'
        pcs -f cib.xml property set batch-limit=9; {CRM} property migration-limit=9"
    );
    let scratch = configured("check-acknowledged", &script);
    // This runs crm_verify too, and prints its warnings.
    assert_eq!(scratch.ok(&format!("{CRM} verify")), "");
    assert_eq!(check(&scratch), (0, vec!["fence-race:cluster".to_owned()]));
}
