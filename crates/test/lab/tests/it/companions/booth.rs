//! booth with two sites and an arbitrator. n1 and n2 are each a cluster of one node, and n3 is the
//! arbitrator. Pacemaker runs boothd through Debian's `booth-site` agent.

use lab::NODE_SHARE;

use super::fixture::{CompanionLab, address, spec, wait_for_value};

const SITES: [u32; 2] = [1, 2];
const ARBITRATOR: u32 = 3;

/// The resource follows the ticket as an administrator grants and revokes it.
pub(super) fn manual_moves(mix: &str) {
    let lab = start(mix);
    lab.ok(1, "booth grant -w web");
    expect_holder(&lab, Some(1), &SITES);
    lab.expect_history(&["start n1"]);

    let refusal = lab.run(2, "booth grant -w web").unwrap_err();
    assert!(refusal.contains("granting a granted ticket"), "{refusal}");

    // geostore keeps its attributes in the ticket's state.
    lab.ok(1, "geostore set -t web replication current");
    lab.wait(1, "crm_ticket --ticket web --get-attr replication | grep -x current");
    lab.ok(1, "geostore delete -t web replication");
    lab.wait(1, "crm_ticket --ticket web --query-xml >/tmp/xml && ! grep replication /tmp/xml");

    lab.ok(2, "booth revoke -w web");
    expect_holder(&lab, None, &SITES);
    lab.expect_history(&["start n1", "stop n1"]);

    lab.ok(1, &format!("booth grant -w -s {} web", site_address(2)));
    expect_holder(&lab, Some(2), &SITES);
    lab.expect_history(&["start n1", "stop n1", "start n2"]);
    lab.audit();
}

/// An isolated site gives up the ticket when it expires, and the other site then acquires it.
pub(super) fn failover(mix: &str) {
    let lab = start(mix);
    lab.ok(1, "booth grant -w web");
    expect_holder(&lab, Some(1), &SITES);
    lab.expect_history(&["start n1"]);

    lab.order(&["cut", "1", "2,3"]);
    expect_holder(&lab, Some(2), &[2]);
    lab.expect_history(&["start n1", "stop n1", "start n2"]);
    lab.order(&["heal"]);
    expect_holder(&lab, Some(2), &SITES);

    // A boothd that starts reads the ticket from the CIB.
    lab.ok(1, "crm_resource --restart --resource booth-site");
    expect_holder(&lab, Some(2), &SITES);
    assert_eq!(lab.history(), ["start n1", "stop n1", "start n2"]);
    lab.audit();
}

/// [PLAN-19] A site whose booth is stopped does not start the resource after its lease has expired.
pub(super) fn expired_lease(mix: &str) {
    let lab = start(mix);
    lab.ok(1, "booth grant -w web");
    lab.expect_history(&["start n1"]);

    lab.ok(1, "crm_attribute --node n1 --name standby --update on");
    expect_holder(&lab, Some(2), &[2]);
    lab.expect_history(&["start n1", "stop n1", "start n2"]);
    lab.ok(1, "crm_resource --resource booth --meta --set-parameter target-role -v Stopped");
    lab.ok(1, "crm_attribute --node n1 --name standby --update off");
    lab.wait(1, "crm_mon -1 | grep 'lease from booth has expired'");

    lab.ok(1, "crm_resource --resource booth --meta --delete-parameter target-role");
    expect_holder(&lab, Some(2), &SITES);
    assert_eq!(lab.history(), ["start n1", "stop n1", "start n2"]);
    lab.audit();
}

/// [PLAN-19] booth's manual mode has no lease, although booth writes `expires` for a ticket that it
/// takes over.
pub(super) fn manual_mode(mix: &str) {
    let lab = start_with(mix, "mode = manual\\n");
    // A running boothd would overwrite the grant with its own state.
    lab.ok(1, "crm_resource --resource booth --meta --set-parameter target-role -v Stopped");
    lab.ok(1, "crm_resource --wait && crm_ticket --ticket web --grant --force");
    lab.ok(1, "crm_resource --resource booth --meta --delete-parameter target-role");
    lab.ok(1, "crm_resource --wait");
    lab.ok(1, "booth grant -w web");
    let expires = "$(crm_ticket --ticket web --get-attr expires)";
    lab.wait(1, &format!("test $(date +%s) -gt $(({expires} + 1))"));
    lab.ok(1, "crm_resource --restart --resource service");
    lab.expect_history(&["start n1", "stop n1", "start n1"]);
    lab.audit();
}

/// Waits until booth and the CIB of each listed site agree on the site that holds the ticket.
#[track_caller]
fn expect_holder(lab: &CompanionLab, holder: Option<u32>, sites: &[u32]) {
    // booth prints "NONE" before the first grant, and "none" after a revocation.
    let leader = holder.map_or("NONE".to_owned(), site_address);
    for site in sites {
        lab.wait(*site, &format!("booth list | grep -iF 'ticket: web, leader: {leader}'"));
        let granted = Ok(format!("{}\n", holder == Some(*site)));
        let query = "crm_ticket --ticket web --get-attr granted --default false";
        wait_for_value(&granted, || lab.run(*site, query));
    }
}

fn site_address(site: u32) -> String {
    address(100 + site)
}

fn start(mix: &str) -> CompanionLab {
    start_with(mix, "")
}

/// `options` are further lines for the ticket in booth.conf.
fn start_with(mix: &str, options: &str) -> CompanionLab {
    let mut spec = spec(ARBITRATOR, mix);
    spec.members = vec![1];
    spec.cib.fencing = false;
    let lab = CompanionLab::boot(spec);
    let key = format!("{NODE_SHARE}/booth.key");
    lab.ok(ARBITRATOR, &format!("booth-keygen {key}"));
    for node in 1..=ARBITRATOR {
        // On Linux 6.9 and later, booth 1.0 waits forever for the end of the kernel's list of IPv6
        // addresses, unless that list is empty. The setting applies to this node's namespace only.
        lab.ok(node, "echo 1 >/proc/sys/net/ipv6/conf/all/disable_ipv6");
        lab.ok(node, &format!("install -D -m 600 -o hacluster {key} /etc/booth/authkey"));
        lab.ok(node, &format!("printf '{}{options}' >/etc/booth/booth.conf", configuration()));
    }
    lab.spawn(ARBITRATOR, "arbitrator", "boothd daemon -S -D");

    let rename = format!("s/nodeid: 1/nodeid: 2/; s/n1/n2/; s/{}/{}/", address(1), address(2));
    lab.ok(2, &format!("sed -i '{rename}; s/: lab/: second/' /etc/corosync/corosync.conf"));
    lab.order(&["start", "1,2"]);
    for site in SITES {
        let template = format!("{NODE_SHARE}/companions/booth.xml");
        lab.ok(site, &format!("sed s/@SITE@/{}/ {template} >/tmp/site.xml", site_address(site)));
        lab.configure(site, "/tmp/site.xml");
    }
    for site in SITES {
        lab.ok(site, "crm_resource --wait");
    }
    expect_holder(&lab, None, &SITES);
    assert_eq!(lab.history(), [""; 0]);
    lab
}

/// booth.conf as a format string for printf(1). `acquire-after` gives the previous holder time to
/// stop the resource.
fn configuration() -> String {
    let lines = [
        "authfile = /etc/booth/authkey",
        &format!("site = {}", site_address(1)),
        &format!("site = {}", site_address(2)),
        &format!("arbitrator = {}", address(ARBITRATOR)),
        "ticket = web",
        "expire = 30",
        "acquire-after = 15",
        "timeout = 2",
        "retries = 5",
    ];
    lines.map(|line| format!("{line}\\n")).concat()
}
