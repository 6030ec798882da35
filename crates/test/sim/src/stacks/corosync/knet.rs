//! The knet part of a simulated cluster's corosync.conf.

use std::fmt::Write;

use super::shape::configuration;

/// The knet options of a cluster, and the properties of its links.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KnetShape {
    /// The number of links.
    pub links: u8,
    /// `link_mode`.
    pub mode: &'static str,
    /// `knet_compression_model`.
    pub compression: Option<&'static str>,
    /// Whether the initial configuration has a key.
    pub is_encrypted: bool,
    /// The MTU of the healthy network.
    pub mtu: usize,
    /// Whether the faults always leave a path between all nodes, so that the membership must not
    /// change.
    pub must_stay_whole: bool,
}

impl KnetShape {
    /// The defaults of pcs, with this many links.
    pub fn usual(links: u8) -> Self {
        let (mode, is_encrypted) = ("passive", true);
        Self { links, mode, compression: None, is_encrypted, mtu: 1500, must_stay_whole: false }
    }

    /// The ID of the key in the configuration `number`, or `None` without encryption.
    pub(super) fn key(&self, number: u32) -> Option<u32> {
        match number {
            configuration::OTHER_KEY => Some(2),
            _ => self.is_encrypted.then_some(1),
        }
    }

    /// The numbers of the links in a configuration.
    pub(super) fn link_numbers(&self, number: u32) -> std::ops::Range<u8> {
        match number {
            configuration::SHIFTED_LINKS => 1..self.links + 1,
            _ => 0..self.links,
        }
    }

    /// The knet lines of the `totem` section in the configuration `number`.
    pub(super) fn totem_lines(&self, number: u32) -> String {
        let mut text = format!(" link_mode: {}\n", self.mode);
        // Writing to a string cannot fail.
        if let Some(model) = self.compression {
            let _ = writeln!(text, " knet_compression_model: {model}");
        }
        if let Some(key) = self.key(number) {
            let _ = writeln!(text, " secauth: on\n key: {}", format!("k{key}").repeat(64));
        }
        for link in self.link_numbers(number) {
            let _ = writeln!(text, " interface {{\n  linknumber: {link}\n  mcastport: 5405\n }}");
        }
        text
    }
}
