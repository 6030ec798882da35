//! What a reload changes, and what it keeps.

use services::cmap::Value;

use super::*;

fn with_nodes(totem: &str, nodes: &[u32]) -> String {
    let node =
        |n: &u32| format!(" node {{\n  nodeid: {n}\n  name: n{n}\n  ring0_addr: 10.0.0.{n}\n }}\n");
    let nodes: String = nodes.iter().map(node).collect();
    format!(
        "totem {{\n version: 2\n transport: udpu\n {totem}\n}}\nnodelist {{\n{nodes}}}\n\
         quorum {{\n provider: corosync_votequorum\n}}\n"
    )
}

impl TestNode {
    fn reload(&mut self, text: &str) {
        self.input(Input::Reload);
        self.input(Input::ConfigRead(Ok(reading(text).encode())));
        self.run();
    }

    fn value(&self, key: &str) -> Option<&Value> {
        self.core.cmap.store().value(key)
    }

    fn number(&self, key: &str) -> Option<u32> {
        self.value(key).and_then(Value::as_u32)
    }

    /// The nodelist as Pacemaker reads it: from position 0 to the first gap.
    fn nodelist(&self) -> Vec<u32> {
        let node_id_at = |n: u32| self.number(&format!("nodelist.node.{n}.nodeid"));
        (0..).map_while(node_id_at).collect()
    }

    fn last_log(&self, part: &str) -> String {
        let mut logged = self.outputs.iter().filter_map(|output| match output {
            Output::Log { text, .. } if text.contains(part) => Some(text.clone()),
            _ => None,
        });
        logged.next_back().unwrap_or_default()
    }
}

#[test]
fn a_change_that_needs_a_restart_is_published_until_it_is_reverted() {
    let mut node = TestNode::of(setup(&with_nodes("cluster_name: a", &[1, 2])));
    node.reload(&with_nodes("cluster_name: b", &[1, 2]));
    let text = "Modified entry 'totem.cluster_name' in corosync.conf cannot be changed at run-time";
    assert_eq!(node.value("config.reload_warning"), Some(&Value::text(text)));
    node.reload(&with_nodes("cluster_name: a", &[1, 2]));
    assert_eq!(node.value("config.reload_warning"), None);
}

#[test]
fn adding_and_removing_nodes_leaves_no_gap_in_the_nodelist() {
    let mut node = TestNode::of(setup(&with_nodes("", &[1, 2, 3])));
    assert_eq!(node.value("config.reload_status"), None, "no reload has happened");
    node.reload(&with_nodes("token: 5000", &[1, 3, 4]));
    assert_eq!(node.nodelist(), [1, 3, 4]);
    assert_eq!(node.number("runtime.config.totem.token"), Some(5650));
    assert_eq!(node.value("config.reload_status"), Some(&Value::I32(1)));
    node.reload(&with_nodes("", &[4, 1]));
    assert_eq!((node.nodelist(), node.number("nodelist.local_node_pos")), (vec![4, 1], Some(1)));
    assert_eq!(node.value("nodelist.node.2.name"), None);
    assert_eq!(node.number("runtime.config.totem.token"), Some(3000));
}

#[test]
fn a_file_that_is_refused_changes_nothing() {
    let mut node = TestNode::of(setup(&with_nodes("token: 2000", &[1, 2])));
    let before: Vec<_> =
        node.core.cmap.snapshot().iter().map(|(k, v)| (k.to_owned(), v.clone())).collect();
    let is_compared =
        |key: &str| !["runtime.members", "runtime.services"].iter().any(|s| key.starts_with(s));
    for (totem, message) in [
        (
            "join: 29",
            "Configuration is not valid: parse error in config: The join timeout parameter (29 ms)",
        ),
        (
            "token: x",
            "Unable to reload config file: parser error: corosync.conf:4: Value of key \"totem.token\"",
        ),
        (
            "crypto_hash: sha1",
            "Unable to reload config file: crypto keys cannot be changed while running",
        ),
    ] {
        node.reload(&with_nodes(totem, &[1, 3, 4]));
        assert!(
            node.last_log(message).starts_with(message),
            "{message}: {:?}",
            node.outputs.last()
        );
        for (key, value) in before.iter().filter(|(key, _)| is_compared(key)) {
            assert_eq!(node.value(key), Some(value), "{key}");
        }
        assert_eq!(node.value("config.reload_status"), Some(&Value::I32(7)));
        assert_eq!(node.value("config.reload_in_progress"), Some(&Value::U8(0)));
    }
}

#[test]
fn the_transport_stays_and_the_rest_of_the_file_counts() {
    let mut node = TestNode::of(setup(&with_nodes("", &[1, 2])));
    let knet = with_nodes("token: 4000", &[1, 2, 3]).replace("udpu", "knet");
    node.reload(&knet);
    assert_eq!(node.value("totem.transport"), Some(&Value::text("udpu")));
    assert_eq!(node.nodelist(), [1, 2, 3]);
    assert_eq!(node.number("runtime.config.totem.token"), Some(4650));
    let message = "Modified entry 'totem.transport' in corosync.conf cannot be changed at run-time";
    assert_eq!(node.last_log("totem.transport"), message);
}

#[test]
fn datagrams_still_go_to_the_port_and_group_that_the_node_is_bound_to() {
    let port = "interface {\n mcastport: 5500\n }";
    let group = "cluster_name: a\n interface {\n mcastaddr: 239.1.1.1\n }";
    for (transport, before, after, key) in [
        ("udpu", "", port, "totem.interface.0.mcastport"),
        ("udp", "cluster_name: a", group, "totem.interface.0.mcastaddr"),
        ("udp", "cluster_name: a", "cluster_name: b", "totem.cluster_name"),
    ] {
        let file = |totem: &str| with_nodes(totem, &[1, 2]).replace("udpu", transport);
        let mut node = TestNode::of(setup(&file(before)));
        node.run();
        let destinations = |node: &TestNode| {
            [totem::Destination::All, totem::Destination::Node(Node(2))]
                .map(|to| node.core.transport.udp().unwrap().destinations(to))
        };
        let (bound, value) = (destinations(&node), node.value(key).cloned());
        node.reload(&file(&format!("{after}\n token: 4000")));
        assert_eq!(destinations(&node), bound, "{key}");
        assert_eq!(node.value(key), value.as_ref(), "{key}");
        assert!(node.last_log(key).contains("cannot be changed at run-time"), "{key}");
        assert_eq!(node.number("runtime.config.totem.token"), Some(4000), "{key}");
    }
}

#[test]
fn a_node_without_a_nodelist_still_knows_its_peers_after_a_reload() {
    let text = "totem {\n version: 2\n interface {\n  bindnetaddr: 10.0.0.0\n  \
                mcastaddr: 239.1.1.1\n }\n}\n";
    let mut node = TestNode::of(setup(text));
    node.run();
    node.input(join_for(0));
    node.reload(text);
    assert_eq!(node.value("config.reload_status"), Some(&Value::I32(1)));
    let to_peer =
        node.core.transport.udp().unwrap().destinations(totem::Destination::Node(Node(2)));
    assert_eq!(to_peer, [(sansio::edge::Link(0), ([10, 0, 0, 2], 5405).into())]);
}

#[test]
fn implied_udp_stays_when_the_file_gains_a_nodelist() {
    let interface = "interface {\n bindnetaddr: 10.0.0.0\n mcastaddr: 239.1.1.1\n }";
    let old = format!("totem {{\n version: 2\n nodeid: 1\n {interface}\n}}\n");
    for transport in ["", "transport: udpu"] {
        let mut node = TestNode::of(setup(&old));
        node.reload(&with_nodes(interface, &[1, 2]).replace("transport: udpu", transport));
        assert_eq!(node.nodelist(), [1, 2]);
        assert_eq!(node.core.config.totem.transport.name(), "udp");
        assert_eq!(node.value("totem.transport"), None);
        assert!(node.last_log("totem.transport").contains("cannot be changed at run-time"));
    }
}

#[test]
fn implied_knet_keeps_its_links_when_the_file_looks_like_one_of_corosync_2() {
    let named = with_nodes("cluster_name: a\n rrp_mode: passive", &[1, 2])
        .replace("transport: udpu", "")
        .replace("10.0.0.1", "10.0.0.1\n ring1_addr: 10.0.1.1")
        .replace("10.0.0.2", "10.0.0.2\n ring1_addr: 10.0.1.2");
    let mut node = TestNode::of(setup(&named));
    node.reload(&named.replace("name: n2", ""));
    let config = &node.core.config;
    assert_eq!((config.totem.transport.name(), config.links.len()), ("knet", 2));
    assert!(node.last_log("Unable to reload").contains("a name for every node"));
}
