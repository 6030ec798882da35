use crate::system::Nice;
use crate::testing::{CONF, load, load_files, with_totem};
use crate::totem::{Hash, Transport};
use crate::{Files, SourceFile};

#[test]
fn secauth_is_enabled_only_by_the_value_that_upstream_accepts() {
    for value in ["off", "Off", "false", "False", "no", "0", "none", "disabled", "\"off\""] {
        let config = load(with_totem(&format!("secauth: {value}"))).unwrap();
        assert_eq!(config.totem.protection.hash, Hash::None, "{value}");
        assert!(config.warnings.is_empty(), "{value}: {:?}", config.warnings);
    }
    for value in ["true", "yes", "On", "1", "\"on\"", "on # comment", "perhaps", ""] {
        let config = load(with_totem(&format!("secauth: {value}"))).unwrap();
        assert_eq!(config.totem.protection.hash, Hash::None, "{value}");
        let [warning] = config.warnings.as_slice() else { panic!("{:?}", config.warnings) };
        assert!(warning.starts_with("c:5: secauth") && warning.contains("clear text"), "{warning}");
    }
    assert_eq!(load(with_totem("secauth: on")).unwrap().totem.protection.hash, Hash::Sha256);
    let hashed = load(with_totem("secauth: yes\n crypto_hash: sha1")).unwrap();
    assert!(hashed.warnings[0].contains("clear text"), "{:?}", hashed.warnings);
}

#[test]
fn secauth_that_other_options_override_causes_a_warning() {
    let load_with = |hash: &str| {
        load(with_totem(&format!("secauth: on\n crypto_cipher: none\n crypto_hash: {hash}")))
    };
    let config = load_with("none").unwrap();
    let [warning] = config.warnings.as_slice() else { panic!("{:?}", config.warnings) };
    assert!(warning.starts_with("c:5: 'crypto_hash: none' overrides 'secauth: on'"), "{warning}");
    assert_eq!(load_with("sha256").unwrap().warnings, [""; 0]);
}

#[test]
fn values_that_upstream_starts_with_are_accepted() {
    let config = load(with_totem("config_version: -1")).unwrap();
    assert_eq!(config.totem.config_version, u64::MAX);
    let config = load(format!("{CONF}system {{\n priority:\n}}\n")).unwrap();
    assert_eq!(config.system.nice, Nice::Default);
    // A cluster name in Latin-1 still gives the multicast address.
    let text = CONF.replace("udpu", "udp").replace("shop", "sh?p");
    let latin1: Vec<u8> = text.bytes().map(|byte| if byte == b'?' { 0xf6 } else { byte }).collect();
    assert!(load(latin1).unwrap().links[0].multicast.is_some());
}

#[test]
fn a_broken_file_in_service_d_does_not_stop_a_file_with_a_nodelist() {
    let mut files = Files::main("c", CONF);
    let bytes = b"service {\n name: pacemaker\n".to_vec();
    files.service.push(SourceFile { name: "s".to_owned(), bytes });
    let config = load_files(&files).unwrap();
    assert_eq!(config.warnings, ["ignoring s: line 2: Missing closing brace"]);
    assert!(!config.legacy.loads_pacemaker);
}

#[test]
fn options_without_effect_are_named() {
    let section = |name: &str, lines: &str| format!("{CONF}{name} {{\n {lines}\n}}\n");
    for (text, named) in [
        (with_totem("knet_pmtud_interval: 60"), "totem.knet_pmtud_interval (line 5)"),
        (with_totem("link_mode: active"), "totem.link_mode (line 5)"),
        (with_totem("keyfile: /k"), "totem.keyfile (line 5)"),
        (with_totem("threads: 4"), "totem.threads (line 5)"),
        (with_totem("block_unlisted_ips: false"), "totem.block_unlisted_ips (line 5)"),
        (with_totem("interface {\n knet_pong_count: 3\n }"), "interface.0.knet_pong_count"),
        (section("system", "priority: max"), "system.priority"),
        (section("nozzle", "name: noz0"), "nozzle.name"),
        (section("logging", "fileline: on"), "logging.fileline"),
        (section("logging", "to_logfile: yes"), "logging.to_logfile"),
        (section("logging", "tags: enter|leave"), "logging.tags"),
        (section("logging", "to_file: no"), "logging.to_file is obsolete: use to_logfile"),
        (section("logging", "syslog_level: info"), "use syslog_priority"),
    ] {
        let warnings = load(text).unwrap().warnings;
        assert!(warnings.len() == 1 && warnings[0].contains(named), "{named}: {warnings:?}");
    }
    for text in [
        with_totem("threads: 0\n vsftype: none\n block_unlisted_ips: no"),
        section("logging", "fileline: off\n to_logfile: yes\n logfile: /l"),
        section("system", "sched_rr: no\n priority: max"),
    ] {
        assert_eq!(load(text).unwrap().warnings, [""; 0]);
    }
}

const TWO_RINGS: &str = "totem {\n version: 2\n transport: udpu\n rrp_mode: passive\n \
    interface {\n  ringnumber: 0\n  mcastaddr: 239.1.1.1\n  mcastport: 5405\n }\n \
    interface {\n  ringnumber: 1\n  mcastaddr: 239.2.2.2\n  mcastport: 5407\n }\n}\n\
    nodelist {\n node {\n  ring0_addr: 192.0.2.1\n  ring1_addr: unknown-1\n  nodeid: 1\n }\n \
    node {\n  ring0_addr: 192.0.2.2\n  ring1_addr: unknown-2\n  nodeid: 2\n }\n}\n";

#[test]
fn a_corosync_2_file_with_two_rings_runs_on_ring_0() {
    for (text, transport) in [
        (TWO_RINGS.to_owned(), Transport::Udpu),
        (TWO_RINGS.replace("nodeid:", "name: n\n  nodeid:"), Transport::Udpu),
        (TWO_RINGS.replace("udpu", "udp"), Transport::Udp),
        (TWO_RINGS.replace(" transport: udpu\n", ""), Transport::Udp),
    ] {
        let config = load(text).unwrap();
        assert_eq!(config.totem.transport, transport);
        let [link] = config.links.as_slice() else { panic!("{:?}", config.links) };
        assert_eq!((link.port, link.members.len()), (5405, 2));
        assert_eq!(link.multicast, Some([239, 1, 1, 1].into()));
        let warned = config.warnings.iter().any(|w| w.contains("; interface 1 is not used"));
        assert!(warned, "{:?}", config.warnings);
    }
}

/// Corosync 3 runs such a file on knet, and a node on udp could not reach its peers.
#[test]
fn two_rings_with_names_and_no_transport_still_mean_knet() {
    let text = TWO_RINGS.replace(" transport: udpu\n", "").replace("unknown-", "198.51.100.");
    let config = load(text.replace("nodeid:", "name: n\n  nodeid:")).unwrap();
    assert_eq!(config.totem.transport, crate::totem::Transport::Knet);
}

/// Corosync 3 starts with this file, so its meaning must stay the same.
#[test]
fn a_second_ring_that_overrides_the_port_of_link_0_is_named() {
    let text = TWO_RINGS.replace("  ring1_addr: unknown-1\n", "");
    let config = load(text.replace("  ring1_addr: unknown-2\n", "")).unwrap();
    assert_eq!(config.links[0].port, 5407);
    let named = config.warnings.iter().filter(|w| w.contains("ignores 'ringnumber: 1'"));
    assert_eq!(named.count(), 1, "{:?}", config.warnings);
}

#[test]
fn a_key_with_a_space_is_refused_with_the_characters_that_are_allowed() {
    let refused = load(with_totem("token timeout: 3000")).unwrap_err().to_string();
    assert!(refused.contains("c:5:") && refused.contains("letters, digits"), "{refused}");
}

#[test]
fn netmtu_is_limited_to_the_largest_packet() {
    for (transport, limit) in [("udpu", 65_535), ("knet", 65_536)] {
        for netmtu in [limit, limit + 1, u32::MAX] {
            let text = with_totem(&format!("netmtu: {netmtu}")).replace("udpu", transport);
            let config = load(text).unwrap();
            let warning = format!("netmtu {netmtu} is above the limit: using {limit}");
            assert_eq!(config.totem.net_mtu, limit);
            assert_eq!(config.warnings.contains(&warning), netmtu > limit);
        }
    }
}

#[test]
fn an_impossible_knet_mtu_is_ignored_with_a_warning() {
    let config = load(with_totem("knet_mtu: 70000").replace("udpu", "knet")).unwrap();
    assert_eq!(config.totem.knet.fixed_mtu, None);
    assert!(config.warnings.iter().any(|line| line.contains("knet_mtu 70000 is above 65535")));
}

#[test]
fn a_knet_configuration_from_pcs_causes_no_warning() {
    let text = with_totem("cluster_uuid: 0123abcd\n rrp_mode: passive").replace("udpu", "knet");
    assert_eq!(load(text).unwrap().warnings, [""; 0]);
}

#[test]
fn a_nodelist_beyond_the_protocols_limit_is_refused() {
    let refusal = |count: u32| {
        let node = |id| {
            format!(
                "node {{\n nodeid: {id}\n name: n{id}\n ring0_addr: 192.0.{}.{}\n}}\n",
                2 + id / 256,
                id % 256
            )
        };
        let nodes = String::from_iter((1..=count).map(node));
        let text = format!("totem {{\n version: 2\n transport: udpu\n}}\nnodelist {{\n{nodes}}}\n");
        load(text).err().map(|refused| refused.reason)
    };
    assert_eq!(refusal(384), None);
    assert_eq!(refusal(385).as_deref(), Some("385 nodes are listed, and the limit is 384"));
}

#[test]
fn a_window_size_above_the_limit_is_accepted_with_a_warning() {
    assert!(load(with_totem("window_size: 4096")).unwrap().warnings.is_empty());
    let warnings = load(with_totem("window_size: 4097")).unwrap().warnings;
    assert_eq!(warnings, ["window_size 4097 is above the limit: using 4096"]);
}
