//! Runs Debian's Pacemaker with Systole's fencer. Covers dead, frozen and partitioned nodes,
//! failing devices, fencing races, topology levels, and fencing requests between the two stacks.

use std::collections::BTreeSet;
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::time::Duration;

use lab::{Lab, Mix, NODE_SHARE, Spec};

use crate::support::{compiled, light, matrix, on_ours, tests, tree, wait_for};

const ALL: &str = "all:pacemaker-fenced=ours";
/// One Systole fencer and two of Debian's, which exchange requests in both directions.
const ONE: &str = "n1:pacemaker-fenced=ours";

matrix! {
    run on_ours;
    mixes { upstream: "reference", on_all_nodes: ALL, on_one_node: ONE, }
    files {
        frozen: "fence/01-frozen.scn",
        by_hand: "fence/02-by-hand.scn",
        two_nodes: "fence/03-two-nodes.scn",
        levels: "fence/04-levels.scn",
        banned: "fence/05-banned.scn",
        suicide: "fence/06-suicide.scn",
        priority: "fence/07-priority.scn",
    }
}

matrix! {
    run on_ours;
    mixes { failover_on_all_nodes: ALL, failover_on_one_node: ONE, }
    files { node_killed: "03-node-killed.scn", minority_cut: "04-minority-cut.scn", }
}

/// Fences n3 through Debian's libstonithd, as DLM does. Returns the calling program's output.
fn fence_through_library(mix: Option<&str>) -> String {
    let (lab, _machine) = start_fencers(mix);
    let output = lab.run_in(1, &[&format!("{NODE_SHARE}/fence_calls"), "kick", "3", "n3"]).unwrap();
    assert_same_history(&lab);
    output
}

/// Debian's `stonith_admin` and Systole's must print the same fencing history.
fn assert_same_history(lab: &Lab) {
    let share = lab.dir().path().join("share/tool");
    fs::create_dir_all(&share).unwrap();
    fs::copy(tree().join("usr/sbin/stonith_admin"), share.join("stonith_admin")).unwrap();
    let ours = format!("{NODE_SHARE}/tool/stonith_admin");
    for words in [
        "--history *",
        "--history * --verbose",
        "--history n3",
        "--history n1",
        "--history * --output-as=xml",
        "--last n3",
    ] {
        let run_tool = |tool: &str| {
            let words: Vec<&str> = std::iter::once(tool).chain(words.split(' ')).collect();
            let output = lab.run_in(1, &words).unwrap_or_else(|error| error.replace(tool, "TOOL"));
            // The root element of XML output contains the command line and the tool's version.
            let lines = output.lines().filter(|line| !line.starts_with("<pacemaker-result"));
            lines.map(without_microseconds).collect::<Vec<_>>()
        };
        assert_eq!(run_tool("stonith_admin"), run_tool(&ours), "{words}: Debian's, then ours");
    }
}

/// Pacemaker 2.1.9, which Systole follows, prints times with microseconds. 2.1.5 does not.
fn without_microseconds(line: &str) -> String {
    let mut parts = line.split('.');
    let first = parts.next().unwrap_or_default().to_owned();
    parts.fold(first, |text, part| match part.split_at_checked(6) {
        Some((digits, rest)) if digits.parse::<u32>().is_ok() && rest.starts_with('Z') => {
            text + rest
        }
        _ => text + "." + part,
    })
}

/// Starts three nodes, and waits until each fencer has the power switch registered.
fn start_fencers(mix: Option<&str>) -> (Lab, lab::layout::MachineLock) {
    let mut spec = Spec::new(3);
    if let Some(mix) = mix {
        spec.mix = Mix::parse(mix).unwrap();
        spec.dist = Some(tree());
    }
    let (lab, machine) = light(spec);
    fs::copy(compiled("fence_calls", &[]), lab.dir().path().join("share/fence_calls")).unwrap();
    lab.start_stack(&[1, 2, 3]).unwrap();
    let has_device = |node| {
        lab.run_in(node, &["stonith_admin", "--list", "n3"])
            .is_ok_and(|output| output.contains("1 fence device found"))
    };
    wait_for("fencers with a device", Duration::from_secs(180), || (1..=3).all(has_device));
    (lab, machine)
}

#[test]
fn the_lock_managers_calls_have_a_node_fenced() {
    let expected = "\
        before: 0, being fenced: 0\n\
        kick: 0\n\
        after: 1, being fenced: 0\n\
        told: reboot of n3 for stonith-api gives 0\n\
        history: 0\n\
        reboot of n3 for stonith-api: state 2, at that time 1\n";
    assert_eq!(fence_through_library(Some(ALL)), expected);
    assert_eq!(fence_through_library(None), expected);
}

/// A device that uses cluster-glue's `null` plugin for a host outside the cluster.
const PLUGIN: &str = "<primitive id='plugin' class='stonith' type='null'>\
    <instance_attributes id='p-i'><nvpair id='p-i-l' name='hostlist' value='x1'/>\
    </instance_attributes><operations><op id='p-m' name='monitor' interval='2s'/></operations>\
    </primitive>";

tests! {
    a_linux_ha_plugin_runs_upstream: plugin_runs(None);
    a_linux_ha_plugin_runs_on_our_stack: plugin_runs(Some("ours"));
}

/// The plugin's device is started, monitored and used to fence.
fn plugin_runs(mix: Option<&str>) {
    let (lab, _machine) = start_fencers(mix);
    let timeout = Duration::from_secs(120);
    let create = ["cibadmin", "-C", "-o", "resources", "--xml-text", PLUGIN];
    wait_for("a configuration", timeout, || lab.run_in(1, &create).is_ok());
    let monitor = "//lrm_rsc_op[@id='plugin_monitor_2000'][@rc-code='0']";
    let query = ["cibadmin", "-Q", "--xpath", monitor];
    wait_for("a successful monitor", timeout, || lab.run_in(1, &query).is_ok());
    lab.run_in(1, &["stonith_admin", "--reboot", "x1", "--timeout", "60"]).unwrap();
    let history = lab.run_in(1, &["stonith_admin", "--history", "x1"]).unwrap();
    assert!(history.contains("reboot of x1 successful"), "{history}");
    let metadata = lab.run_in(1, &["crm_resource", "--show-metadata", "stonith:null"]).unwrap();
    assert!(metadata.contains("<parameter name=\"hostlist\""), "{metadata}");
}

/// A device that fences by revoking keys on a shared disk, and a service that needs a key.
const KEYS: &str = "<resources>\
    <primitive id='keys' class='stonith' type='fence_keys'>\
    <meta_attributes id='k-m'><nvpair id='k-m-p' name='provides' value='unfencing'/>\
    </meta_attributes><instance_attributes id='k-i'>\
    <nvpair id='k-i-l' name='pcmk_host_list' value='n1 n2 n3'/>\
    <nvpair id='k-i-r' name='pcmk_reboot_action' value='off'/></instance_attributes></primitive>\
    <primitive id='writer' class='lsb' type='keyed'/></resources>";

/// Starts a cluster that needs unfencing, and kills and reboots n3. Returns the distinct lines of
/// the agents' key log.
fn key_events(mix: &str) -> BTreeSet<String> {
    let mut spec = Spec::new(3);
    spec.mix = Mix::parse(mix).unwrap();
    spec.dist = mix.contains("ours").then(tree);
    // There is no power fencing here. A node is fenced by revoking its key, which stops its writes.
    spec.cib.fencing = false;
    spec.cib.properties = vec![("stonith-enabled".into(), "true".into())];
    let (lab, _machine) = light(spec);
    let base = lab.dir().path();
    let put = |path: &str, text: &str| {
        let path = base.join(path);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(&path, text).unwrap();
        fs::set_permissions(&path, fs::Permissions::from_mode(0o755)).unwrap();
    };
    // A node's overlay layers are read at boot, so they are changed while it is off.
    lab.request(&["kill", "1,2,3"]).unwrap();
    put("layer/usr/sbin/fence_keys", include_str!("../agents/fence_keys"));
    for node in 1..=3 {
        put(&format!("n{node}/upper/etc/init.d/keyed"), include_str!("../agents/keyed"));
    }
    lab.request(&["boot", "1,2,3"]).unwrap();
    lab.start_stack(&[1, 2, 3]).unwrap();
    let key_log = || fs::read_to_string(base.join("share/keys.log")).unwrap_or_default();
    let times = |line: &str| key_log().lines().filter(|known| *known == line).count();
    let write = ["cibadmin", "-R", "-o", "resources", "--xml-text", KEYS];
    let timeout = Duration::from_secs(120);
    wait_for("a configuration", timeout, || lab.run_in(1, &write).is_ok());
    for node in 1..=3 {
        wait_for(&format!("n{node} to have its key; {}", key_log()), timeout, || {
            times(&format!("n{node} registers n{node}")) > 0
        });
    }
    wait_for("the service", timeout, || key_log().contains("writes"));
    let before = times("n3 registers n3");
    lab.request(&["kill", "3"]).unwrap();
    wait_for("n3 to lose its key", timeout, || times("n3 loses its key") > 0);
    lab.request(&["boot", "3"]).unwrap();
    wait_for("n3 to have its key again", timeout, || times("n3 registers n3") > before);
    key_log()
        .lines()
        .filter(|line| !line.ends_with("writes with a key"))
        .map(str::to_owned)
        .collect()
}

tests! {
    joining_nodes_are_unfenced_upstream: unfences("reference");
    joining_nodes_are_unfenced_by_our_fencers: unfences(ALL);
    joining_nodes_are_unfenced_by_our_stack: unfences("ours");
}

fn unfences(mix: &str) {
    let expected = ["n1 registers n1", "n2 registers n2", "n3 loses its key", "n3 registers n3"];
    assert_eq!(key_events(mix), BTreeSet::from(expected.map(str::to_owned)));
}

/// Prints how long requests take on both fencers, and their memory with 100 devices.
#[test]
#[ignore = "manual: a benchmark that needs a quiet machine; see docs/BENCHMARKS.md"]
fn benchmark_requests() {
    for mix in [None, Some(ALL)] {
        let (lab, _machine) = start_fencers(mix);
        let agent = lab.dir().path().join("share/fence_null");
        fs::write(&agent, include_str!("../agents/fence_null")).unwrap();
        for node in 1..=3 {
            // The agent is mounted over one that is already installed.
            let make = format!(
                "chmod 755 {NODE_SHARE}/fence_null && \
                 mount --bind {NODE_SHARE}/fence_null /usr/sbin/fence_dummy && \
                 stonith_admin -R null -a fence_dummy -o pcmk_host_check=none \
                 -o pcmk_action_limit=-1"
            );
            lab.run_in(node, &["sh", "-c", &make]).unwrap();
        }
        let output =
            lab.run_in(1, &[&format!("{NODE_SHARE}/fence_calls"), "bench", "100"]).unwrap();
        let devices = "for n in $(seq 100); do stonith_admin -R d$n -a fence_dummy -o \
                       pcmk_host_list=y$n || exit 1; done; \
                       grep ^Pss: /proc/$(pidof pacemaker-fenced)/smaps_rollup";
        let memory = lab.run_in(2, &["sh", "-c", devices]).unwrap();
        println!("{}: {} {}", mix.unwrap_or("reference"), output.trim(), memory.trim());
    }
}
