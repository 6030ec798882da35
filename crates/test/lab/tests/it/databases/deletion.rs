//! [CLAIM-21] `pgsqlms` reads its configuration from the CIB, so it cannot stop a deleted resource.

use super::fixture::{DatabaseLab, NODES, wait_until};
use crate::support::assert_no_power_off;

pub(super) fn fences_no_node() {
    let lab = DatabaseLab::boot("postgresql");
    lab.start_cluster(&NODES);
    wait_until(|| lab.run(1, "crm_mon -1 | grep 'Online: . n1 n2 n3 .'"));
    lab.configure("postgresql");
    wait_until(|| lab.run(1, "crm_mon -1 | grep 'Promoted: '"));
    lab.ok(1, "crm_resource --wait; crm_attribute --name maintenance-mode --update true");
    lab.ok(1, "cibadmin --delete --xml-text '<clone id=\"db-clone\"/>'; crm_resource --wait");
    for node in NODES {
        lab.ok(node, "kill $(pidof pacemakerd); while pidof pacemakerd; do sleep 0.2; done");
    }
    for node in NODES {
        lab.ok(node, "setsid pacemakerd >/dev/null 2>&1 </dev/null &");
    }
    wait_until(|| lab.run(1, "crm_mon -1 | grep 'Online: . n1 n2 n3 .'"));
    lab.ok(1, "crm_attribute --name maintenance-mode --delete");
    let failed_stops = "crm_mon -1 --output-as=xml | grep -c '<failure op_key=\"db_stop_0\"'";
    wait_until(|| lab.run(1, &format!("test $({failed_stops}) = 3")));
    lab.ok(1, "crm_resource --wait");
    let answer = lab.ok(1, "systole why db");
    assert!(answer.contains("crm_resource --cleanup -r db"), "{answer}");
    assert!(!answer.contains("Repeated restarts"), "{answer}");
    let report = lab.ok(1, "systole check; true");
    assert!(report.contains("db is blocked") && !report.contains("multiple-active"), "{report}");

    lab.ok(1, "crm_resource --cleanup -r db; crm_resource --wait");
    wait_until(|| lab.run(1, "! crm_mon -1r | grep pgsqlms"));
    assert_no_power_off(lab.inner());
}
