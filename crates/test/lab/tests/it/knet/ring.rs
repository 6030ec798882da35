//! Three nodes with Corosync alone, whose corosync.conf the tests write themselves.

use std::time::Duration;

use lab::{Lab, Mix, NODE_SHARE, Spec};

use crate::support::{compiled, light, tree, wait_for};

pub(super) const NODES: [u32; 3] = [1, 2, 3];
pub(super) const TIMEOUT: Duration = Duration::from_secs(60);
pub(super) const OURS: &str = "all:corosync=ours";
/// Node 2 is upstream's.
pub(super) const MIXED: &str = "n1:corosync=ours,n3:corosync=ours";
pub(super) const ENCRYPTED: &str = "crypto_cipher: aes256\ncrypto_hash: sha256";
const LOG: &str = "/var/log/corosync/corosync.log";

/// What the tests vary in corosync.conf.
#[derive(Clone, Copy)]
pub(super) struct Conf<'a> {
    pub(super) totem: &'a str,
    /// Link 1 is IPv6, and the others are IPv4. All are on eth0.
    pub(super) links: &'a [u8],
    pub(super) nodes: &'a [u32],
    pub(super) sections: &'a str,
}

pub(super) const USUAL: Conf<'_> =
    Conf { totem: ENCRYPTED, links: &[0], nodes: &NODES, sections: "" };

pub(super) fn address(node: u32, link: u8) -> String {
    if link == 1 { format!("fd00:88::{node}") } else { format!("10.{}.{link}.{node}", lab::NET) }
}

impl Conf<'_> {
    fn text(self) -> String {
        let Self { totem, links, nodes, sections } = self;
        let node = |node: &u32| {
            let line = |link: &u8| format!("ring{link}_addr: {}\n", address(*node, *link));
            let addresses: String = links.iter().map(line).collect();
            format!("node {{\nnodeid: {node}\nname: n{node}\n{addresses}}}\n")
        };
        let nodes: String = nodes.iter().map(node).collect();
        format!(
            "totem {{\nversion: 2\ncluster_name: lab\n{totem}\n}}\nnodelist {{\n{nodes}}}\nquorum {{\n\
             provider: corosync_votequorum\n}}\nlogging {{\nto_logfile: yes\nlogfile: {LOG}\n\
             to_syslog: no\ntimestamp: hires\n}}\n{sections}"
        )
    }
}

pub(super) struct Ring {
    pub(super) lab: Lab,
    _machine: lab::layout::MachineLock,
}

impl Ring {
    /// Starts the daemons of the configuration's nodes, and waits for their ring.
    pub(super) fn form(mix: &str, conf: Conf<'_>) -> Self {
        Self::form_edited(mix, conf, "true", "")
    }

    /// Like `form`, after a script has run on every node and `sed` has edited corosync.conf.
    pub(super) fn form_edited(mix: &str, conf: Conf<'_>, script: &str, sed: &str) -> Self {
        let mut spec = Spec::new(3);
        (spec.pacemaker, spec.mix, spec.dist) = (false, Mix::parse(mix).unwrap(), Some(tree()));
        let (lab, _machine) = light(spec);
        std::fs::copy(compiled("storm", &["-lcpg"]), lab.dir().path().join("share/storm")).unwrap();
        let ring = Self { lab, _machine };
        for node in NODES {
            ring.sh(node, &format!("ip address add {}/64 dev eth0 nodad", address(node, 1)));
            ring.sh(node, &format!("ip address add {}/24 dev eth0", address(node, 2)));
        }
        ring.configure(conf);
        ring.everywhere(&format!("{script} && sed -i '{sed}' /etc/corosync/corosync.conf"));
        conf.nodes.iter().for_each(|node| drop(ring.sh(*node, "corosync")));
        ring.wait_for_members(conf.nodes);
        ring
    }

    #[track_caller]
    pub(super) fn sh(&self, node: u32, script: &str) -> String {
        self.try_sh(node, script).unwrap()
    }

    pub(super) fn try_sh(&self, node: u32, script: &str) -> Result<String, String> {
        self.lab.run_in(node, &["sh", "-c", script])
    }

    pub(super) fn configure(&self, conf: Conf<'_>) {
        std::fs::write(self.lab.dir().path().join("share/conf"), conf.text()).unwrap();
        self.everywhere(&format!("cp {NODE_SHARE}/conf /etc/corosync/corosync.conf"));
    }

    pub(super) fn reload(&self, conf: Conf<'_>) {
        self.configure(conf);
        self.sh(1, "corosync-cfgtool -R");
    }

    pub(super) fn everywhere(&self, script: &str) {
        NODES.iter().for_each(|node| drop(self.sh(*node, script)));
    }

    #[track_caller]
    pub(super) fn wait_until(&self, node: u32, script: &str) {
        wait_for(&format!("n{node}: {script}"), TIMEOUT, || self.try_sh(node, script).is_ok());
    }

    #[track_caller]
    pub(super) fn wait_for_members(&self, nodes: &[u32]) {
        let count = format!("corosync-quorumtool -s | grep '^Nodes: *{}$'", nodes.len());
        nodes.iter().for_each(|node| self.wait_until(*node, &count));
    }

    /// Waits until `corosync-cfgtool -sb` shows these lines, one for each link.
    #[track_caller]
    pub(super) fn wait_for_links(&self, node: u32, status: &str) {
        let shown = "corosync-cfgtool -sb | sed -n 's/.*status.*= //p' | xargs";
        self.wait_until(node, &format!("test \"$({shown})\" = '{status}'"));
    }

    pub(super) fn ring_id(&self) -> String {
        self.sh(1, "corosync-quorumtool -s | grep '^Ring ID'")
    }

    pub(super) fn logged(&self, node: u32, text: &str) -> usize {
        self.sh(node, &format!("cat {LOG}")).matches(text).count()
    }

    pub(super) fn counter(&self, node: u32, key: &str) -> u64 {
        let line = self.sh(node, &format!("corosync-cmapctl -m stats -g stats.knet.{key}"));
        line.rsplit(' ').next().unwrap().trim().parse().unwrap()
    }

    /// Drops the incoming packets that match an nftables expression, instead of any earlier ones.
    pub(super) fn drop_incoming(&self, node: u32, expression: &str) {
        let chain = format!("chain in {{ type filter hook input priority 0; {expression} drop; }}");
        self.sh(node, &format!("nft flush ruleset; nft 'table inet test {{ {chain}; }}'"));
    }

    /// Runs `meanwhile` while each node sends messages of up to 200 KB. All must arrive unharmed.
    #[track_caller]
    pub(super) fn with_traffic(&self, messages: u32, meanwhile: impl FnOnce()) {
        let run = format!("{NODE_SHARE}/storm /run/storm 3 {messages} 7 200000");
        self.everywhere(&format!(
            "rm -f /run/storm; setsid {run} </dev/null >/dev/null 2>&1 & echo $! >/run/storm.pid"
        ));
        self.wait_until(1, "grep -q ^M /run/storm");
        meanwhile();
        for node in NODES {
            self.wait_until(node, &format!("test $(grep -c ^M /run/storm) = {}", 3 * messages));
        }
        self.everywhere("pid=$(cat /run/storm.pid); kill $pid; while grep -qs . /proc/$pid/cmdline; do sleep 0.02; done");
    }
}

impl Drop for Ring {
    fn drop(&mut self) {
        for node in NODES.into_iter().filter(|_| std::thread::panicking()) {
            let log = self.try_sh(node, &format!("tail -n 25 {LOG}"));
            eprintln!("n{node}:\n{}", log.unwrap_or_else(|error| error));
        }
    }
}
