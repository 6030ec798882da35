//! The agents need nothing of resource-agents.

use std::process::Command;

use agent_compare::{PLACE, Side, furnish};
use nix::mount::{MsFlags, mount};
use testkit::isolated;

fn run_agents_without_resource_agents() {
    furnish();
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
            command.env("OCF_ROOT", "/usr/lib/ocf").env("HA_VARRUN", format!("{PLACE}/run"));
            command.env("OCF_RA_VERSION_MAJOR", "1").env("OCF_RESOURCE_INSTANCE", "bare");
            command.output().expect("it runs")
        };
        let metadata = run("meta-data");
        assert!(metadata.status.success() && metadata.stderr.is_empty(), "{name}: {metadata:?}");
        assert_eq!(run("nonsense").status.code(), Some(3), "{name}");
        if ["Dummy", "Stateful"].contains(&name.as_str()) {
            let ends = ["monitor", "start", "monitor", "stop", "monitor"];
            let ends = ends.map(|action| run(action).status.code());
            assert_eq!(ends, [Some(7), Some(0), Some(0), Some(0), Some(7)], "{name}");
        }
    }
}

#[test]
fn agents_stand_alone() {
    isolated(run_agents_without_resource_agents);
}
