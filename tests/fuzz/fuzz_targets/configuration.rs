//! Parses and validates a corosync.conf on a host that has the addresses used in the corpus.
#![no_main]

use corosync_conf::{Files, Host, Interface, check_startable, configure, parse};

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    let interface =
        |address: [u8; 4]| Interface { address: address.into(), prefix_len: 24, name: None };
    let host = Host {
        nodename: "alpha".into(),
        interfaces: vec![interface([10, 7, 0, 1]), interface([10, 8, 0, 1])],
        ..Host::default()
    };
    let files = Files::main("corosync.conf", bytes);
    if let Ok(config) = parse(&files, &host).and_then(|document| configure(document, &host)) {
        let _ = check_startable(&config);
    }
});
