//! Debian's ha_cluster_exporter, which parses the output of `crm_mon`, `cibadmin`,
//! `corosync-cfgtool` and `corosync-quorumtool` for Prometheus.

use std::collections::BTreeSet;

use lab::NODE_SHARE;

use super::fixture::{CompanionLab, spec};

const LISTEN_ADDRESS: &str = "127.0.0.1:9664";

/// Series whose values differ between runs.
const VOLATILE: &[&str] = &["scrape_duration_seconds", "config_last_change"];

/// In each state of the cluster, both stacks must give the same series with the same values.
pub(super) fn matches_upstream(transport: &str) {
    let upstream = scrape_states("reference", transport);
    let systole = scrape_states("ours", transport);
    for ((state, upstream), (_, systole)) in upstream.iter().zip(&systole) {
        let missing: Vec<_> = upstream.difference(systole).collect();
        let extra: Vec<_> = systole.difference(upstream).collect();
        assert!(upstream == systole, "{state}: Systole lacks {missing:#?} and adds {extra:#?}");
    }
}

fn scrape_states(mix: &str, transport: &str) -> Vec<(&'static str, BTreeSet<String>)> {
    let lab = start(mix, transport);
    let mut states = Vec::new();
    // The sample shows that the exporter sees the state, and not merely the same on both stacks.
    let mut record = |state, sample: &str| {
        lab.ok(1, "crm_resource --wait");
        let series = scrape(&lab);
        let success = ["pacemaker", "corosync"].map(|name| format!("{{collector=\"{name}\"}} 1"));
        for expected in success.iter().map(String::as_str).chain([sample]) {
            let is_found = series.iter().any(|line| line.ends_with(expected));
            assert!(is_found, "{mix}, {state}: {expected} is not in {series:#?}");
        }
        states.push((state, series));
    };
    lab.wait(1, "crm_resource --locate -r database | grep 'n2 Promoted'");
    record("healthy", r#"corosync_quorum_votes{type="total_votes"} 2"#);

    lab.ok(2, "rm /run/server.state");
    lab.wait(1, "crm_failcount --query -r server --node n2 | grep value=1");
    record("failed resource", r#"fail_count{node="n2",resource="server"} 1"#);

    lab.ok(1, "crm_attribute --node n2 --name standby --update on");
    record("standby", r#"nodes{node="n2",status="standby",type="member"} 1"#);

    lab.order(&["kill", "2"]);
    lab.wait(1, "crm_mon -1 | grep 'n2: OFFLINE'");
    record("fenced node", r#"nodes{node="n2",status="online",type="member"} 0"#);
    lab.audit();
    states
}

fn start(mix: &str, transport: &str) -> CompanionLab {
    let mut spec = spec(2, mix);
    spec.transport = transport.into();
    spec.cib.properties.push(("stonith-action".into(), "off".into()));
    let lab = CompanionLab::boot(spec);
    lab.order(&["start", "1,2"]);
    lab.wait(1, "crm_mon -1 | grep -F 'Online: [ n1 n2 ]'");
    lab.configure(1, &format!("{NODE_SHARE}/companions/exporter.xml"));
    lab.ok(1, "crm_attribute --node n1 --name rack --update left");
    lab.spawn(1, "exporter", &format!("ha_cluster_exporter --web.listen-address {LISTEN_ADDRESS}"));
    lab.wait(1, &format!("ss -Hltn | grep {LISTEN_ADDRESS}"));
    lab
}

/// The exporter's own series, without what depends on the run.
fn scrape(lab: &CompanionLab) -> BTreeSet<String> {
    let url = format!("http://{LISTEN_ADDRESS}/metrics");
    let script = format!("import urllib.request as r; print(r.urlopen('{url}').read().decode())");
    let text = lab.ok(1, &format!("python3 -c \"{script}\""));
    let series = text.lines().filter_map(|line| line.strip_prefix("ha_cluster_"));
    series.map(mask).collect()
}

fn mask(line: &str) -> String {
    if VOLATILE.iter().any(|name| line.contains(name)) {
        return line.rsplit_once(' ').unwrap().0.to_owned();
    }
    // Either node can win the election.
    if line.contains("status=\"dc\"") {
        return line.replace("n1", "NODE").replace("n2", "NODE");
    }
    line.to_owned()
}
