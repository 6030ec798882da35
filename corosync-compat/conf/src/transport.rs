//! The transports that corosync.conf can select.

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Transport {
    /// UDP multicast or broadcast.
    Udp,
    /// UDP unicast to each member.
    Udpu,
    /// Kronosnet.
    Knet,
}

impl Transport {
    /// The value of `totem.transport` that selects it.
    pub fn name(self) -> &'static str {
        match self {
            Self::Udp => "udp",
            Self::Udpu => "udpu",
            Self::Knet => "knet",
        }
    }
}
