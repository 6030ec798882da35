//! Reads the parameters of a remote connection.

use ha_xml::NodeRef;
use pcmk_types::secret::CIB_SECRET;
use sched_model::attributes::Attrs;

pub(crate) struct Parameters<'a>(Vec<(&'a str, &'a str)>);

impl<'a> Parameters<'a> {
    /// The parameters of a connection, if they are the same on all nodes and at all times.
    pub(crate) fn of(primitive: NodeRef<'a>) -> Option<Self> {
        let mut found = Self(Vec::new());
        for set in primitive.elements().filter(|set| set.is("instance_attributes")) {
            set.xml_id()?;
            for pair in set.elements() {
                let (name, value) = pair.attr("name").zip(pair.attr("value"))?;
                if value == CIB_SECRET || found.get(name).is_some_and(|other| other != value) {
                    return None;
                }
                found.0.push((name, value));
            }
        }
        Some(found)
    }

    /// The parameters that the scheduler has evaluated for one node, unless one is a secret.
    pub(crate) fn evaluated(parameters: &'a Attrs) -> Option<Self> {
        let pairs = Vec::from_iter(parameters.iter().map(|(name, value)| (&**name, &**value)));
        pairs.iter().all(|(_, value)| *value != CIB_SECRET).then_some(Self(pairs))
    }

    pub(crate) fn get(&self, name: &str) -> Option<&'a str> {
        self.0.iter().find(|(other, _)| *other == name).map(|(_, value)| *value)
    }

    /// The server and the port of the connection to `node`.
    pub(crate) fn address(&self, node: &'a str) -> (&'a str, Option<u16>) {
        let mut servers = ["addr", "server"].into_iter().filter_map(|name| self.get(name));
        let server = servers.find(|it| !it.is_empty()).unwrap_or(node);
        (server, self.get("port").and_then(parse_port))
    }
}

pub(crate) fn parse_port(text: &str) -> Option<u16> {
    text.trim().parse().ok().filter(|port| *port > 0)
}
