//! Resolves a client's request against the attribute table and the known nodes [ATTR-1].

use ha_xml::NodeId;
use sansio::cluster::Node;

use crate::config::{PatternError, PatternMatcher};
use crate::increment::expand_increment;
use crate::message::{Message, PROTOCOL_VERSION, Task, parse_number};
use crate::peers::ClusterLink;
use crate::table::AttributeTable;
use crate::update::UpdateKind;

/// Why an update request cannot be broadcast.
#[derive(Debug, thiserror::Error)]
pub(crate) enum RequestError {
    #[error("the request has no attribute name or pattern")]
    MissingNameAndPattern,
    #[error("an update in the request has no attribute name")]
    PartWithoutName,
    #[error("the request contains an operation that is not an update")]
    PartNotAnUpdate,
    #[error("invalid pattern '{pattern}': {error}")]
    InvalidPattern { pattern: String, error: PatternError },
    /// Only the dampening of an existing attribute can be changed.
    #[error("Attribute {0} does not exist")]
    UnknownAttribute(String),
}

/// A read-only view of what requests refer to.
#[derive(Clone, Copy)]
pub(crate) struct Resolver<'a> {
    pub(crate) table: &'a AttributeTable,
    pub(crate) cluster: &'a ClusterLink,
    pub(crate) patterns: &'a dyn PatternMatcher,
}

impl Resolver<'_> {
    /// Replaces the request's pattern with one part for each matching attribute.
    pub(crate) fn expand_pattern(&self, request: &mut Message) -> Result<(), RequestError> {
        let pattern = request.attr("attr_regex").ok_or(RequestError::MissingNameAndPattern)?;
        let names: Vec<&str> = self.table.names().collect();
        let matches = self
            .patterns
            .matching(pattern, &names)
            .map_err(|error| RequestError::InvalidPattern { pattern: pattern.to_owned(), error })?;
        request.remove("attr_regex");
        for (name, _) in names.iter().zip(matches).filter(|(_, is_match)| *is_match) {
            let part = request.add_child("op");
            request.set_on(part, "attr_name", name);
        }
        Ok(())
    }

    /// Like [`Resolver::complete_part`], for a request that is a single update.
    pub(crate) fn complete(&self, request: &mut Message) -> Result<(), RequestError> {
        let root = request.root().id();
        self.complete_part(request, root)
    }

    /// Makes one update mean the same on every node: names the local node if no node is given, and
    /// replaces `value++` or `value+=N` with its result.
    pub(crate) fn complete_part(
        &self,
        request: &mut Message,
        part: NodeId,
    ) -> Result<(), RequestError> {
        let attr =
            |name| request.part(part).attr(name).or_else(|| request.attr(name)).map(str::to_owned);
        let name = attr("attr_name").ok_or(RequestError::PartWithoutName)?;
        if UpdateKind::from_task(attr("task").as_deref()) == Some(UpdateKind::Dampening)
            && self.table.get(&name).is_none()
        {
            return Err(RequestError::UnknownAttribute(name));
        }
        let (host, value) = (attr("attr_host"), attr("attr_value"));
        if host.is_none()
            && let Some(local) = self.cluster.local()
        {
            request.set_on(part, "attr_host", &local.name);
            request.set_on(part, "attr_host_id", &local.id.0.to_string());
        }
        let current = self.table.value(&name, host.as_deref().unwrap_or(self.cluster.local_name()));
        if let Some(sum) = value.and_then(|value| expand_increment(&value, current)) {
            request.set_on(part, "attr_value", &sum.to_string());
        }
        Ok(())
    }

    /// The node that a `peer-remove` request names, by its name or by its ID.
    pub(crate) fn node_to_remove(&self, request: &Message) -> Option<String> {
        let by_id = || {
            let id = u32::try_from(parse_number(request.attr("attr_host_id"))?).ok()?;
            self.cluster.name_of(Node(id))
        };
        request.attr("attr_host").map(str::to_owned).or_else(by_id)
    }

    /// The reply to a query for an attribute's value on `host`, or on all nodes.
    pub(crate) fn query_reply(&self, name: &str, host: Option<&str>) -> Message {
        let mut reply = Message::new(Task::Query);
        // A reply names its operation in `subt` instead.
        reply.remove("task");
        reply.set("t", "attrd");
        reply.set("subt", "query");
        reply.set("attr_version", &PROTOCOL_VERSION.to_string());
        let Some(attribute) = self.table.get(name) else { return reply };
        reply.set("attr_name", name);
        let mut add_node = |host: &str, value: Option<&str>| {
            let node = reply.add_child("node");
            reply.set_on(node, "attr_host", host);
            if let Some(value) = value {
                reply.set_on(node, "attr_value", value);
            }
        };
        if let Some(host) = host {
            let is_local = host.eq_ignore_ascii_case("localhost");
            let host = if is_local { self.cluster.local_name() } else { host };
            add_node(host, self.table.value(name, host));
        } else {
            // Upstream's clients print the values in reverse order.
            for value in attribute.values().rev() {
                add_node(&value.host, value.current.as_deref());
            }
        }
        reply
    }
}
