//! Requests to the executor.

use ha_xml::NodeId;
use pcmk_types::Task;

use super::{CallOptions, IS_REFRESH, PROTOCOL, RegisteredAgent, SERVICE, WANTS_CLAIMS};
use crate::xml::XmlBuilder;

/// An action to run on a registered resource.
#[derive(Clone, Copy, Debug)]
pub struct Action<'a> {
    /// The resource's ID.
    pub rsc: &'a str,
    /// The action's name, such as `start`.
    pub name: &'a Task,
    /// Text that comes back with the result. The controller sends the transition key.
    pub user_data: Option<&'a str>,
    /// 0 for an action that runs once.
    pub interval_ms: u32,
    /// How long the agent may run.
    pub timeout_ms: i32,
    /// How long the executor waits before the first run.
    pub start_delay_ms: i32,
    /// The agent's parameters and the action's meta-attributes.
    pub parameters: &'a [(String, String)],
}

/// A request of a registered client.
#[derive(Clone, Copy, Debug)]
pub enum Request<'a> {
    /// Asks whether the resource with this ID is registered, and with which agent.
    Info(&'a str),
    /// Registers a resource. Its recurring actions end with this client's connection.
    Register {
        /// The resource's ID.
        rsc: &'a str,
        /// The agent's standard, such as `ocf`.
        class: &'a str,
        /// The provider of an OCF agent.
        provider: Option<&'a str>,
        /// The agent's name.
        agent: &'a str,
    },
    /// Unregisters the resource with this ID, and releases its claim.
    Unregister(&'a str),
    /// Unregisters the resource with this ID, but keeps its claim until the next probe.
    Refresh(&'a str),
    /// Asks for a page of the claims that follow the resource with this ID.
    Claims(&'a str),
    /// Records a service that is migrating to the node. Only an executor with claims supports this.
    ExpectArrival {
        /// The resource's ID.
        rsc: &'a str,
        /// The service's agent.
        agent: &'a RegisteredAgent,
        /// The parameters with which the service is running.
        parameters: &'a [(String, String)],
    },
    /// Runs an action. A recurring one is reported only when its result changes.
    Execute(Action<'a>),
    /// Cancels a recurring action.
    Cancel {
        /// The resource's ID.
        rsc: &'a str,
        /// The action's name.
        action: &'a Task,
        /// The action's interval.
        interval_ms: u32,
    },
    /// Runs an alert agent. Only this client is notified of the result.
    Alert {
        /// The alert's ID.
        id: &'a str,
        /// The agent's path.
        path: &'a str,
        /// How long the agent may run.
        timeout_ms: i32,
        /// The agent's environment.
        variables: &'a [(String, String)],
    },
}

impl Request<'_> {
    /// The request's XML. `origin` names the sender, and serves only for debugging.
    pub fn to_xml(self, origin: &str) -> String {
        let none = CallOptions::empty();
        let (operation, timeout_ms, options) = match self {
            Self::Info(_) => ("lrmd_rsc_info", 0, none),
            Self::Register { .. } => ("lrmd_rsc_register", 0, CallOptions::DROP_RECURRING),
            Self::Unregister(_) | Self::Refresh(_) => ("lrmd_rsc_unregister", 0, none),
            Self::Claims(_) => ("lrmd_get_claims", 0, none),
            Self::ExpectArrival { .. } => ("lrmd_expect_arrival", 0, none),
            Self::Execute(action) => {
                ("lrmd_rsc_exec", action.timeout_ms, CallOptions::CHANGES_ONLY)
            }
            Self::Cancel { .. } => ("lrmd_rsc_cancel", 0, none),
            Self::Alert { timeout_ms, .. } => {
                ("lrmd_alert_exec", timeout_ms, CallOptions::ORIGINATOR_ONLY)
            }
        };
        let mut xml = command(operation);
        xml.set_number("lrmd_timeout", timeout_ms).set_number("lrmd_callopt", options.bits());
        self.add_data(&mut xml, origin);
        xml.to_xml()
    }

    fn add_data(self, xml: &mut XmlBuilder, origin: &str) {
        let wrapper = xml.add_element(xml.root(), "lrmd_calldata");
        let name = if matches!(self, Self::Alert { .. }) { "lrmd_alert" } else { "lrmd_rsc" };
        let data = xml.add_element(wrapper, name);
        xml.set_on(data, "lrmd_origin", origin);
        match self {
            Self::Info(rsc) | Self::Unregister(rsc) | Self::Claims(rsc) => {
                xml.set_on(data, "lrmd_rsc_id", rsc);
            }
            Self::Refresh(rsc) => {
                xml.set_all(data, &[("lrmd_rsc_id", Some(rsc)), (IS_REFRESH, Some("true"))]);
            }
            Self::Register { rsc, class, provider, agent } => {
                set_resource(xml, data, rsc, (class, provider, agent));
            }
            Self::ExpectArrival { rsc, agent, parameters } => {
                set_resource(
                    xml,
                    data,
                    rsc,
                    (&agent.class, agent.provider.as_deref(), &agent.name),
                );
                xml.add_parameters(data, parameters);
            }
            Self::Execute(action) => {
                xml.set_on(data, "lrmd_rsc_id", action.rsc);
                xml.set_on(data, "lrmd_rsc_action", action.name.as_str());
                xml.set_all(data, &[("lrmd_rsc_userdata_str", action.user_data)]);
                xml.set_on(data, "lrmd_rsc_interval", &action.interval_ms.to_string());
                xml.set_on(data, "lrmd_timeout", &action.timeout_ms.to_string());
                xml.set_on(data, "lrmd_rsc_start_delay", &action.start_delay_ms.to_string());
                xml.add_parameters(data, action.parameters);
            }
            Self::Cancel { rsc, action, interval_ms } => {
                xml.set_on(data, "lrmd_rsc_id", rsc);
                xml.set_on(data, "lrmd_rsc_action", action.as_str());
                xml.set_on(data, "lrmd_rsc_interval", &interval_ms.to_string());
            }
            Self::Alert { id, path, timeout_ms, variables } => {
                xml.set_on(data, "lrmd_alert_id", id);
                xml.set_on(data, "lrmd_alert_path", path);
                xml.set_on(data, "lrmd_timeout", &timeout_ms.to_string());
                xml.add_parameters(data, variables);
            }
        }
    }
}

/// The first request on a connection.
pub fn registration(client_name: &str) -> String {
    let mut xml = command("register");
    xml.set("lrmd_clientname", client_name).set("lrmd_protocol_version", PROTOCOL);
    xml.set(WANTS_CLAIMS, "true").to_xml()
}

fn set_resource(
    xml: &mut XmlBuilder,
    data: NodeId,
    rsc: &str,
    (class, provider, agent): (&str, Option<&str>, &str),
) {
    xml.set_on(data, "lrmd_rsc_id", rsc);
    xml.set_all(data, &[("lrmd_class", Some(class)), ("lrmd_provider", provider)]);
    xml.set_on(data, "lrmd_type", agent);
}

fn command(operation: &str) -> XmlBuilder {
    XmlBuilder::with_attrs("lrmd_command", &[("t", Some(SERVICE)), ("lrmd_op", Some(operation))])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_action_carries_its_timeout_twice() {
        let action = Action {
            rsc: "db",
            name: &Task::Monitor,
            user_data: Some("key"),
            interval_ms: 10,
            timeout_ms: 20,
            start_delay_ms: 0,
            parameters: &[("a".into(), "b".into())],
        };
        let expected = "<lrmd_command t='lrmd' lrmd_op='lrmd_rsc_exec' lrmd_timeout='20' \
            lrmd_callopt='4'><lrmd_calldata><lrmd_rsc lrmd_origin='test' lrmd_rsc_id='db' \
            lrmd_rsc_action='monitor' lrmd_rsc_userdata_str='key' lrmd_rsc_interval='10' \
            lrmd_timeout='20' lrmd_rsc_start_delay='0'><attributes a='b'/></lrmd_rsc>\
            </lrmd_calldata></lrmd_command>";
        assert_eq!(Request::Execute(action).to_xml("test").replace('"', "'"), expected);
    }
}
