//! Systole's agents work without the resource-agents package.

use std::process::Command;

use compare::agents::{CaseRunner, SANDBOX_DIR, Side, set_up_sandbox};
use nix::mount::{MsFlags, mount};
use testkit::isolated;

fn run_agents_without_resource_agents() {
    set_up_sandbox();
    let none = None::<&str>;
    mount(Some("bare"), "/usr/lib/ocf", Some("tmpfs"), MsFlags::empty(), none).expect("mounted");
    for entry in std::fs::read_dir(Side::Ours.agents()).expect("agents").flatten() {
        let name = entry.file_name().into_string().expect("UTF-8");
        if name.starts_with('.') {
            continue;
        }
        let run = |action: &str| {
            let mut command = Command::new(entry.path());
            command.arg(action).env_clear().env("PATH", "/usr/bin:/bin");
            command.env("OCF_ROOT", "/usr/lib/ocf").env("HA_VARRUN", format!("{SANDBOX_DIR}/run"));
            command.env("OCF_RA_VERSION_MAJOR", "1").env("OCF_RESOURCE_INSTANCE", "bare");
            command.output().expect("it runs")
        };
        let metadata = run("meta-data");
        assert!(metadata.status.success() && metadata.stderr.is_empty(), "{name}: {metadata:?}");
        assert_eq!(run("nonsense").status.code(), Some(3), "{name}");
        if ["Dummy", "Stateful"].contains(&name.as_str()) {
            let statuses = ["monitor", "start", "monitor", "stop", "monitor"];
            let statuses = statuses.map(|action| run(action).status.code());
            assert_eq!(statuses, [Some(7), Some(0), Some(0), Some(0), Some(7)], "{name}");
        }
    }
}

/// Upstream's sample compares the option only with `st_notify_fence`.
#[test]
fn the_snmp_sample_selects_fencing_events_by_action() {
    let sends = |tasks: &str| {
        let mut command = Command::new("sh");
        command.arg(Side::Ours.alerts().join("alert_snmp.sh.sample")).envs([
            ("CRM_alert_version", "2.1.9"),
            ("CRM_alert_recipient", "manager"),
            ("CRM_alert_kind", "fencing"),
            ("CRM_alert_task", "st_notify_fence"),
            ("CRM_alert_desc", "Operation reboot of n2 by n1 for admin@n1: OK (ref=1)"),
            ("SNMP_PERSISTENT_DIR", "/nonexistent"),
            // The sample prints the failure of this program, which shows that it was run.
            ("trap_binary", "false"),
            ("trap_fencing_tasks", tasks),
        ]);
        command.output().expect("it runs").stdout.starts_with(b"false exited with status 1")
    };
    assert!(sends("reboot") && sends("off,reboot") && sends("st_notify_fence") && sends("all"));
    assert!(!sends("off,on"));
}

#[test]
fn agents_run_without_the_resource_agents_package() {
    isolated(run_agents_without_resource_agents);
}

/// Upstream rounds both sizes down to gigabytes.
#[test]
fn sys_info_compares_sizes_below_its_unit() {
    isolated(|| {
        set_up_sandbox();
        let calls = CaseRunner::new(Side::Ours).run_case(
            "agent SysInfo\nanswer df 'Filesystem Size Used Avail Use% Mounted on\\n/dev/a 2G 1G 900M 50% /'\n\
             parameters min_disk_free=0.5G\nrun start\nrun monitor\n",
        );
        assert!(calls.contains("[#health_disk] [-v] [green]"), "{calls}");
    });
}
