//! What the log says of the daemon's life, in the sentences that administrators
//! and their scripts look for.

use corosync_conf::Config;
use corosync_conf::link::Member;
use corosync_conf::totem::Transport;
use sansio::edge::{Level, Output};

use crate::Membership;

/// The services, in the order in which the reference loads them, with the
/// number and the name that the log shows.
const LOADED: [(u16, &str); 8] = [
    (0, "corosync configuration map access"),
    (1, "corosync configuration service"),
    (2, "corosync cluster closed process group service v1.01"),
    (4, "corosync profile loading service"),
    (6, "corosync resource monitoring service"),
    (7, "corosync watchdog service"),
    (VOTEQUORUM, "corosync vote quorum service v1.0"),
    (3, "corosync cluster quorum service v0.1"),
];
const VOTEQUORUM: u16 = 5;

impl Membership {
    /// The transport, the network and the services, at the start.
    pub(crate) fn say_start(&mut self) {
        let transport = match self.config.totem.transport {
            Transport::Udp => "UDP/IP Multicast",
            Transport::Udpu => "UDP/IP Unicast",
            Transport::Knet => "Kronosnet",
        };
        self.log("TOTEM", Level::Notice, format!("Initializing transport ({transport})."));
        let counts_votes = self.config.quorum.is_some();
        for (number, name) in loaded(counts_votes) {
            if number == VOTEQUORUM {
                let text = "Using quorum provider corosync_votequorum";
                self.log("QUORUM", Level::Notice, text);
            }
            let text = format!("Service engine loaded: {name} [{number}]");
            self.log("SERV", Level::Notice, text);
        }
        let members = self.config.links.first().map(|link| link.members.clone());
        self.say_members("adding new", &members.unwrap_or_default());
    }

    /// Who comes or goes with the list of a udpu ring.
    pub(crate) fn say_members(&mut self, what: &str, members: &[Member]) {
        if self.config.totem.transport != Transport::Udpu {
            return;
        }
        for member in members {
            let text = format!("{what} UDPU member {{{}}}", member.address);
            self.log("TOTEM", Level::Notice, text);
        }
    }

    /// The daemon ends with this status.
    pub(crate) fn exit(&mut self, code: u8) {
        if code == 0 {
            self.resources.end();
            while let Some(output) = self.resources.poll_output() {
                self.resources_want(output);
            }
            self.log("SERV", Level::Notice, "Unloading all Corosync service engines.");
            for (_, name) in loaded(self.config.quorum.is_some()) {
                let text = format!("Service engine unloaded: {name}");
                self.log("SERV", Level::Notice, text);
            }
            self.log("MAIN", Level::Notice, "Corosync Cluster Engine exiting normally");
        } else {
            let text = format!("Corosync Cluster Engine exiting with status {code}");
            self.log("MAIN", Level::Error, text);
        }
        self.out.push_back(Output::Exit { code });
    }
}

fn loaded(counts_votes: bool) -> impl Iterator<Item = (u16, &'static str)> {
    LOADED.into_iter().filter(move |(number, _)| counts_votes || *number != VOTEQUORUM)
}

/// Members of the first link, for the log.
pub(crate) fn of_first_link(config: &Config, members: &[(u8, Member)]) -> Vec<Member> {
    let first = config.links.first().map(|link| link.number);
    members.iter().filter(|(link, _)| Some(*link) == first).map(|(_, member)| *member).collect()
}
