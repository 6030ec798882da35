//! Mocks of the local Pacemaker daemons that the daemon under test connects to.

use messaging::ipc::{Codec, Flags};
use sansio::edge::Frame;

pub(super) const CIB: &str = "<cib crm_feature_set='3.19.6' validate-with='pacemaker-3.9' \
    admin_epoch='0' epoch='5' num_updates='0' remote-clear-port='3122'><configuration>\
    <crm_config/><nodes><node id='1' uname='n1'/><node id='2' uname='n2'/></nodes><resources/>\
    <constraints/></configuration><status/></cib>";

#[derive(Default)]
pub(super) struct Servers {
    /// Replaces the next reply.
    pub(super) next_reply: Option<String>,
    /// Replaces [`CIB`] in the replies to queries.
    pub(super) cib: Option<String>,
}

impl Servers {
    /// Answers a request. Transition graphs and the results of actions come from the script.
    pub(super) fn serve(&mut self, service: &str, id: i32, request: &str) -> Option<Frame> {
        let operation = ["cib_op", "lrmd_op", "st_op"].iter().find_map(|it| attribute(request, it));
        let mut is_event = false;
        let reply = match (service, operation) {
            (_, Some("register")) => "<reply cib_op='register' cib_clientid='c' st_op='register' \
                st_clientid='c' lrmd_op='register' lrmd_clientid='c' lrmd_rc='0'/>"
                .to_owned(),
            ("attrd", _) | (_, Some("cib_notify" | "st_notify")) => "<ack status='0'/>".to_owned(),
            ("lrmd", Some("lrmd_rsc_info")) => "<lrmd_reply lrmd_rc='-19'/>".to_owned(),
            ("lrmd", Some("lrmd_rsc_exec")) => format!("<lrmd_reply lrmd_rc='{id}'/>"),
            ("lrmd", _) => "<lrmd_reply lrmd_rc='0'/>".to_owned(),
            ("cib_ro" | "cib_rw" | "cib_shm", _) => {
                is_event = true;
                let call = attribute(request, "cib_callid")?;
                let data = if operation == Some("cib_query") { self.query(request) } else { "" };
                format!(
                    "<cib-reply t='cib' cib_callid='{call}' cib_rc='0'>\
                     <cib_calldata>{data}</cib_calldata></cib-reply>"
                )
            }
            _ => return None,
        };
        let reply = self.next_reply.take().unwrap_or(reply);
        if is_event {
            Codec::default().event(id, Flags::NONE, reply.as_bytes()).ok()
        } else {
            Codec::default().response(id, Flags::NONE, reply.as_bytes()).ok()
        }
    }

    fn query(&self, request: &str) -> &str {
        match attribute(request, "cib_section") {
            None => self.cib.as_deref().unwrap_or(CIB),
            Some("nodes") => "<nodes><node id='1' uname='n1'/><node id='2' uname='n2'/></nodes>",
            Some("status") => "<status/>",
            Some(section) if section.contains("crm_config") => "<crm_config/>",
            Some(section) if section.contains("alerts") => "<alerts/>",
            Some(_) => "",
        }
    }
}

/// The first value of an attribute in XML that a daemon has written.
pub(super) fn attribute<'a>(xml: &'a str, name: &str) -> Option<&'a str> {
    let (_, rest) = xml.split_once(&format!(" {name}=\""))?;
    rest.split('"').next()
}
