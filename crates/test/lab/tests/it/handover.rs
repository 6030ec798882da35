//! [CTRL-92] A DC without a scheduler hands its role over.

use crate::dummy_lab::{DummyLab, TIMEOUT};
use crate::support::{assert_no_power_off, wait_for};

/// A new scheduler refuses a directory that it cannot write, and pacemakerd then shuts down.
#[test]
fn a_dc_with_an_unusable_scheduler_leaves_cleanly() {
    let lab = DummyLab::start(|_| {});
    let name = lab.sh(1, "crmadmin --quiet --dc_lookup");
    let dc: u32 = name.trim().trim_start_matches('n').parse().unwrap();
    let other = dc % 3 + 1;
    lab.add_dummy(dc, other);
    let directory = "/var/lib/pacemaker/pengine";
    let fault = format!("chown root:root {directory}; chmod 755 {directory}");
    lab.sh(dc, &format!("{fault}; kill -KILL $(pidof pacemaker-schedulerd)"));
    lab.wait_for_dummy(other);
    let has_exited = || lab.inner.run_in(dc, &["pidof", "pacemakerd"]).is_err();
    wait_for("pacemakerd exits", TIMEOUT, has_exited);
    assert!(!lab.runs_dummy(dc));
    assert_no_power_off(&lab.inner);
}
