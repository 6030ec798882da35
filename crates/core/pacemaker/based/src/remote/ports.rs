//! The listeners that `remote-tls-port` and `remote-clear-port` configure [BASED-28].

use ha_xml::NodeRef;
use sansio::edge::{Level, ListenerId, Security};

/// The attributes of the `cib` element that enable remote access.
pub const PORT_ATTRIBUTES: [&str; 2] = ["remote-tls-port", "remote-clear-port"];

/// The security of each port in [`PORT_ATTRIBUTES`], and the sentence that describes it in the log.
const PROTECTIONS: [(Security, &str); 2] = [
    // The driver chooses the authentication, and warns if it is anonymous.
    (Security::Anonymous, "This port is encrypted with TLS"),
    (
        Security::Clear,
        "This port is not encrypted, so passwords and the CIB can be read in transit",
    ),
];

/// The ports that the CIB had at startup. A listener's number is its attribute's index.
#[derive(Default)]
pub(crate) struct Ports([Option<u16>; 2]);

impl Ports {
    pub(crate) fn from_cib(cib: NodeRef<'_>) -> Self {
        Self(PORT_ATTRIBUTES.map(|name| value(cib, name)?.parse().ok().filter(|port| *port != 0)))
    }

    /// Warnings about values in `cib` that are invalid, or differ from those at startup.
    pub(crate) fn warnings(&self, cib: NodeRef<'_>) -> Vec<String> {
        let settings = PORT_ATTRIBUTES.into_iter().zip(self.0).zip(Self::from_cib(cib).0);
        let warnings =
            settings.filter_map(|((name, active), configured)| match (active, configured) {
                (Some(port), None) => Some(format!(
                    "Remote CIB access on port {port} ({name}) stays enabled until Pacemaker is \
                 restarted on this node"
                )),
                (_, Some(port)) => (active != configured).then(|| {
                    format!(
                        "Not listening on {name}={port} until Pacemaker is restarted on this node"
                    )
                }),
                (None, None) => value(cib, name).filter(|text| text.parse() != Ok(0)).map(|text| {
                    format!("Not listening on {name}={text}: use a port number from 1 to 65535")
                }),
            });
        warnings.collect()
    }

    pub(super) fn listeners(&self) -> impl Iterator<Item = (ListenerId, u16, Security)> {
        let all = (0..).zip(self.0).zip(PROTECTIONS);
        all.filter_map(|((id, port), (security, _))| Some((ListenerId(id), port?, security)))
    }

    /// The log line for a listener that has started, or has failed for the given reason.
    pub(super) fn report(&self, id: ListenerId, failure: Option<&str>) -> Option<(Level, String)> {
        let index = usize::try_from(id.0).ok()?;
        let port = (*self.0.get(index)?)?;
        let (name, (_, risk)) = (PORT_ATTRIBUTES[index], PROTECTIONS[index]);
        Some(match failure {
            None => (
                Level::Warning,
                format!(
                    "Listening for remote CIB clients on {name}={port}, on all addresses. {risk}"
                ),
            ),
            Some(reason) => (
                Level::Error,
                format!(
                    "Continuing without remote CIB access on {name}={port}: {reason}. Correct this \
                     and restart Pacemaker on this node"
                ),
            ),
        })
    }
}

fn value<'a>(cib: NodeRef<'a>, name: &str) -> Option<&'a str> {
    cib.attr(name).map(str::trim).filter(|text| !text.is_empty())
}
