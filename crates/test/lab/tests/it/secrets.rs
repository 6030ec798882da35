//! Secrets in every place that takes one appear in no log, recording, report or output.

use std::path::Path;
use std::time::Duration;

use lab::{Mix, NODE_SHARE, Spec};

use crate::support::{light, tree, wait_for};

#[test]
fn no_secret_leaves_the_cib() {
    let mut spec = Spec::new(1);
    (spec.mix, spec.dist) = (Mix::parse("ours").unwrap(), Some(tree()));
    let key = String::from_iter((0..50).map(|number| format!("-{number}")));
    spec.corosync.push(("totem.key".into(), format!("canary-cluster{key}")));
    let (lab, _machine) = light(spec);
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/routine/secrets.sh");
    std::fs::copy(script, lab.dir().share().join("secrets.sh")).unwrap();
    let try_sh = |script: &str| lab.run_in(1, &["timeout", "120", "sh", "-ec", script]);
    let step = |name: &str| try_sh(&format!("{NODE_SHARE}/secrets.sh {name}")).unwrap();
    step("agents");
    try_sh(
        "exec </dev/null >/dev/null 2>&1; mkdir -m 755 /tmp/recordings; \
         export SYSTOLE_RECORDING_MAX_INPUT=1048576 SYSTOLE_RECORDING=/tmp/recordings; \
         SYSTOLE_RECORDING=/tmp/recordings/corosync corosync; setsid -f pacemakerd",
    )
    .unwrap();
    let is_up = || try_sh("crm_resource -W -r fencing | grep 'running on'").is_ok();
    wait_for("the cluster", Duration::from_secs(60), is_up);
    step("plant");
    let status = try_sh("crm_mon -1").unwrap();
    assert!(status.contains("*****") && status.contains("app start"), "{status}");
    assert_eq!(try_sh("find /tmp/recordings -name '*.flr' -size +0 | wc -l").unwrap().trim(), "8");
    assert_eq!(step("search"), "");
    // CS_ERR_ACCESS is 11, and CS_OK is 1.
    assert_eq!(step("join"), "11\n11\n11\n1\n");
}
