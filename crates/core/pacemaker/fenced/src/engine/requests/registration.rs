//! Handles the requests that add or remove a fence device or a topology level (FENCE-11).

use agents::fence::{DeviceDefinition, Parameters};
use pcmk_proto::fencer::{ActionResult, Message};
use pcmk_types::codes::ExitCode;
use sansio::Now;
use sansio::edge::Level as LogLevel;

use super::no_device;
use crate::engine::device::Registrant;
use crate::engine::replies::NotificationKind;
use crate::engine::topology::{LevelTarget, TopologyLevel};
use crate::engine::{Client, Engine};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::engine) enum Registration {
    AddDevice,
    RemoveDevice,
    AddLevel,
    RemoveLevel,
}

impl Registration {
    /// The notification that the request causes. It has the same name as the request.
    fn notification(self) -> NotificationKind {
        match self {
            Self::AddDevice => NotificationKind::DeviceAdded,
            Self::RemoveDevice => NotificationKind::DeviceRemoved,
            Self::AddLevel => NotificationKind::LevelAdded,
            Self::RemoveLevel => NotificationKind::LevelRemoved,
        }
    }
}

impl Engine {
    /// Adds or removes a device or level. Only privileged local clients may do that. Others must
    /// change the CIB, where ACLs apply. Subscribers are notified whatever the result is.
    pub(super) fn on_registration_request(
        &mut self,
        now: Now,
        client: Option<&Client>,
        request: Registration,
        message: &Message,
    ) -> ActionResult {
        let mut level = message.find_element("fencing-level").map(TopologyLevel::read);
        if let Some(level) = &mut level
            && self.settings.stand_alone
        {
            // Without a CIB there are no node attributes, so such a target is invalid.
            level.target.take_if(|target| matches!(target, LevelTarget::Attribute(..)));
        }
        let device = message.find_element("st_device_id");
        let subject = match request {
            Registration::AddLevel | Registration::RemoveLevel => {
                level.as_ref().map_or("missing".into(), TopologyLevel::label)
            }
            Registration::AddDevice | Registration::RemoveDevice => {
                device.and_then(|node| node.attr("id")).unwrap_or_default().to_owned()
            }
        };
        let result = match (request, level, device) {
            _ if !client.is_some_and(|client| client.privileged) => {
                self.reject_unprivileged(client, request)
            }
            (Registration::AddLevel, Some(level), _) => {
                let usable = level.check_usable(self.settings.pattern_matcher);
                let outcome = usable.and_then(|()| self.topology.add(&level));
                self.level_change_result(&level, outcome)
            }
            (Registration::RemoveLevel, Some(level), _) => {
                let outcome =
                    self.config.check_removal(&level).and_then(|()| self.topology.remove(&level));
                self.level_change_result(&level, outcome)
            }
            (Registration::AddDevice, _, Some(node)) => self.register_for_client(now, node),
            (Registration::RemoveDevice, _, Some(_)) => {
                self.unregister_device(now, &subject, Registrant::Client);
                ActionResult::ok()
            }
            _ => ActionResult::incomplete(),
        };
        self.notify_change(request.notification(), &result, &subject);
        result
    }

    fn reject_unprivileged(
        &mut self,
        client: Option<&Client>,
        request: Registration,
    ) -> ActionResult {
        let op = request.notification().name();
        let text = match client {
            Some(Client { name, .. }) => {
                format!("Rejecting IPC request '{op}' from unprivileged client {name}")
            }
            None => format!("Rejecting '{op}' from a peer: only local clients may request it"),
        };
        self.log(LogLevel::Warning, text);
        let (verb, noun) = match request {
            Registration::AddDevice => ("register", "device"),
            Registration::RemoveDevice => ("delete", "device"),
            Registration::AddLevel => ("add", "level"),
            Registration::RemoveLevel => ("delete", "level"),
        };
        let reason = format!("Unprivileged users must {verb} {noun} via CIB");
        ActionResult::invalid(ExitCode::INSUFFICIENT_PRIV, reason)
    }

    fn register_for_client(&mut self, now: Now, node: ha_xml::NodeRef<'_>) -> ActionResult {
        let Some(def) = parse_definition(node) else { return ActionResult::incomplete() };
        match self.register_device(now, def, Registrant::Client) {
            Ok(()) => ActionResult::ok(),
            Err(error) => {
                let reason = error.to_string();
                self.log(LogLevel::Error, &*reason);
                no_device(&reason)
            }
        }
    }
}

/// Parses the device in a registration request. Returns `None` if it lacks an ID or an agent.
fn parse_definition(node: ha_xml::NodeRef<'_>) -> Option<DeviceDefinition> {
    let mut params: Parameters = node
        .child("attributes")
        .into_iter()
        .flat_map(ha_xml::NodeRef::attrs)
        .map(|attr| (attr.name.to_owned(), attr.value.to_owned()))
        .collect();
    let children = node.child("attributes").into_iter().flat_map(ha_xml::NodeRef::elements);
    for param in children.filter(|node| node.is("param")) {
        if let Some((name, value)) = param.attr("name").zip(param.attr("value")) {
            params.insert(name.to_owned(), value.to_owned());
        }
    }
    Some(DeviceDefinition {
        id: node.attr("id").filter(|id| !id.is_empty())?.to_owned(),
        agent: node.attr("agent").filter(|agent| !agent.is_empty())?.to_owned(),
        namespace: node.attr("namespace").map(str::to_owned),
        params,
        provides_unfencing: node
            .attr("rsc_provides")
            .is_some_and(|value| value.eq_ignore_ascii_case("unfencing")),
    })
}
