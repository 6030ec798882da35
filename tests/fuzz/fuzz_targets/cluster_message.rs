//! Decodes a message between Pacemaker's daemons, sent by node 2 to node 1.
#![no_main]

use messaging::cluster::{LocalAddress, Message, TEXT_MAX};
use sansio::cluster::Node;

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    let local = LocalAddress { node: Node(1), name: "n1" };
    if let Ok(Some(read)) = Message::decode(bytes, Node(2), 7, local) {
        assert_eq!(read.node, Node(2));
        assert!(read.text.len() < TEXT_MAX && !read.text.contains(&0));
    }
});
