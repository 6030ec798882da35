use std::net::IpAddr;

use crate::quorum::ExpectedVotes;
use crate::totem::{Cipher, Hash, Transport};
use crate::{
    Config, ConfigError, Files, Host, Interface, SourceFile, check_startable, configure, parse,
};
use sansio::cluster::Node;

fn host() -> Host {
    let interface = |address: &str| Interface {
        address: address.parse::<IpAddr>().unwrap(),
        prefix_len: 24,
        name: None,
    };
    Host {
        nodename: "old".to_owned(),
        interfaces: vec![interface("127.0.0.1"), interface("192.168.5.11")],
        ..Host::default()
    }
}

fn config(text: &str) -> Result<Config, ConfigError> {
    configure(parse(&Files::main("c", text), &host())?, &host())
}

const MULTICAST: &str = "compatibility: whitetank\n\
    totem {\n version: 2\n threads: 0\n interface {\n  ringnumber: 0\n  bindnetaddr: 192.168.5.0\n\
    mcastaddr: 226.94.1.1\n  mcastport: 5405\n  ttl: 1\n }\n}\n\
    amf {\n mode: disabled\n}\naisexec {\n user: root\n group: root\n}\n";

fn plugin(version: u8) -> String {
    format!("service {{\n name: pacemaker\n ver: {version}\n}}\n")
}

#[test]
fn a_multicast_file_with_the_plugin_starts_as_it_did() {
    let config = config(&format!("{MULTICAST}{}", plugin(0))).unwrap();
    assert_eq!(check_startable(&config), Ok(()));
    assert_eq!((config.totem.transport, config.totem.transport_is_implied), (Transport::Udp, true));
    let protection = &config.totem.protection;
    assert_eq!((protection.cipher, protection.hash), (Cipher::Aes256, Hash::Sha256));
    assert!(config.legacy.starts_pacemakerd && config.legacy.implies_votequorum);
    assert_eq!(config.local.node, Node(u32::from_be_bytes([192, 168, 5, 11])));
    let link = &config.links[0];
    assert_eq!((link.multicast.unwrap().to_string(), link.port), ("226.94.1.1".to_owned(), 5405));
    let quorum = config.quorum.as_ref().unwrap();
    assert_eq!((quorum.expected, quorum.waits_for_all()), (ExpectedVotes::HighestSeen, true));
    assert_eq!(config.keys.text("quorum.provider"), Some("corosync_votequorum"));
    assert_eq!(config.document.unknown, [], "nothing of 1.x is unknown");
}

#[test]
fn the_remedy_is_one_line_and_changes_nothing_else() {
    let text = format!("{MULTICAST}{}quorum {{\n expected_votes: 3\n}}\n", plugin(1));
    let config = config(&text).unwrap();
    assert_eq!(check_startable(&config), Ok(()));
    let quorum = config.quorum.as_ref().unwrap();
    assert_eq!((quorum.expected, quorum.waits_for_all()), (ExpectedVotes::Votes(3), false));
    assert!(config.legacy.implies_secauth && !config.legacy.starts_pacemakerd);
}

#[test]
fn without_the_plugin_nothing_is_added() {
    let config = config(MULTICAST).unwrap();
    assert_eq!(config.quorum, None);
    assert_eq!(config.totem.protection.hash, Hash::None);
    assert!(!config.legacy.loads_pacemaker && config.legacy.implies_udp);
}

#[test]
fn explicit_crypto_options_are_kept() {
    for (line, hash) in [("secauth: off", Hash::None), ("crypto_hash: sha1", Hash::Sha1)] {
        let text = MULTICAST.replace("threads: 0", line);
        assert_eq!(config(&format!("{text}{}", plugin(1))).unwrap().totem.protection.hash, hash);
    }
    for (value, hash) in [("yes", Hash::Sha256), ("perhaps", Hash::Sha256), ("false", Hash::None)] {
        let config = config(&MULTICAST.replace("threads: 0", &format!("secauth: {value}")));
        assert_eq!(config.unwrap().totem.protection.hash, hash, "{value}");
    }
}

#[test]
fn the_plugin_may_be_named_in_a_file_of_its_own() {
    let mut files = Files::main("c", MULTICAST);
    files.service.push(SourceFile { name: "s".to_owned(), bytes: plugin(1).into_bytes() });
    let config = configure(parse(&files, &host()).unwrap(), &host()).unwrap();
    assert!(config.legacy.implies_votequorum && config.legacy.implies_secauth);
    files.service[0].bytes = b"service {\n".to_vec();
    let refused = parse(&files, &host()).unwrap_err();
    assert_eq!(refused.to_string(), "parser error: s:1: Missing closing brace");
}

const MEMBERS: &str = "totem {\n version: 2\n transport: udpu\n rrp_mode: passive\n interface {\n  ringnumber: 0\n\
    bindnetaddr: 192.168.5.0\n  member {\n   memberaddr: 192.168.5.10\n  }\n  member {\n   memberaddr: 192.168.5.11\n  }\n\
    member {\n   memberaddr: 192.168.5.12\n  }\n }\n interface {\n  ringnumber: 1\n  bindnetaddr: 10.0.0.0\n\
    member {\n   memberaddr: 10.0.0.1\n  }\n }\n}\n";

#[test]
fn a_member_list_makes_nodes_and_votes() {
    let config = config(&format!("{MEMBERS}{}", plugin(1))).unwrap();
    assert_eq!(check_startable(&config), Ok(()));
    let nodes: Vec<u32> = config.links[0].members.iter().map(|m| m.node.0 & 0xff).collect();
    assert_eq!(nodes, [10, 11, 12]);
    assert_eq!(config.local.node, config.links[0].members[1].node);
    let quorum = config.quorum.as_ref().unwrap();
    assert_eq!((quorum.expected, quorum.votes), (ExpectedVotes::Votes(3), 1));
    assert_eq!(config.totem.timing.token_ms, 3650);
    assert!(config.warnings.contains(&"member section is deprecated.".to_owned()));
    let rings: Vec<_> = config.warnings.iter().filter(|w| w.contains("rrp_mode")).collect();
    assert_eq!(rings.len(), 1, "{:?}", config.warnings);
    assert!(rings[0].starts_with("rrp_mode passive: "), "{rings:?}");
    assert!(rings[0].contains("interface 1 is not used"), "{rings:?}");
}

#[test]
fn a_network_that_is_not_here_and_an_id_that_cannot_be_made_are_refused() {
    let refused = config(&MULTICAST.replace("192.168.5.0", "192.168.6.0")).unwrap_err();
    let text = "parse error in config: bindnetaddr 192.168.6.0 does not match any network or \
                address of this host (c:7)";
    assert_eq!(refused.to_string(), text);
    let refused = config(&MEMBERS.replace("192.168.5.12", "fd00::1")).unwrap_err();
    assert!(refused.reason.contains("node ID be specified for address 'fd00::1'"), "{refused}");
    let config = config(&MULTICAST.replace("threads: 0", "nodeid: 4")).unwrap();
    assert_eq!(config.local.node, Node(4));
}

#[test]
fn knet_is_the_default_and_starts_unless_it_uses_sctp() {
    let nodes =
        "nodelist {\n node {\n  nodeid: 1\n  name: old\n  ring0_addr: 192.168.5.11\n }\n}\n";
    let with = |lines: &str| config(&format!("totem {{\n version: 2\n{lines}}}\n{nodes}")).unwrap();
    assert_eq!(with("").totem.transport, Transport::Knet);
    assert_eq!(check_startable(&with("")), Ok(()));
    let refused = check_startable(&with(" interface {\n  knet_transport: sctp\n }\n")).unwrap_err();
    assert!(refused.to_string().ends_with("then remove this link (c:4)"), "{refused}");
}

#[test]
fn one_ring_with_rrp_mode_is_warned_of_and_none_is_not() {
    let with = |mode: &str| config(&MULTICAST.replace("threads: 0", &format!("rrp_mode: {mode}")));
    let warned = |mode: &str| with(mode).unwrap().warnings.iter().any(|w| w.contains("rrp_mode"));
    assert!(warned("active") && warned("passive") && !warned("none"));
}
