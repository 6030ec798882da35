//! Short-lived clients that send what `crm_resource --refresh` and `attrd_updater` send.

use std::collections::BTreeMap;

use messaging::ipc::{Codec, Flags};
use sansio::NoJob;
use sansio::edge::{Channel, Conn, Frame, Input, Output};
use sansio::observe::Node;

/// The first connection ID, above those of the session with the CIB manager.
const FIRST_CONN: u64 = 2 * pcmk_proto::cib::session::CONN_ID_COUNT;

/// The running tools, each with the requests that it sends once it is connected.
pub(crate) struct Tools {
    codec: Codec,
    node: Node,
    next: u64,
    running: BTreeMap<Conn, Vec<String>>,
}

impl Tools {
    pub(crate) fn new(codec: Codec, node: Node) -> Self {
        Self { codec, node, next: FIRST_CONN, running: BTreeMap::new() }
    }

    /// Clears the history of a resource on this node, so that the resource is probed again.
    pub(crate) fn refresh(&mut self, rsc: &str) -> Output<NoJob> {
        self.start(controld::SERVICE, vec![hello(), self.delete_request(rsc)])
    }

    /// Sets a transient attribute of this node.
    pub(crate) fn set_attribute(&mut self, name: &str, value: &str) -> Output<NoJob> {
        let update = format!(
            "<attrd_request t=\"attrd\" src=\"attrd_updater\" task=\"update\" \
             attr_name=\"{name}\" attr_value=\"{value}\"/>"
        );
        self.start(pcmk_proto::attrd::SERVICE, vec![update])
    }

    fn start(&mut self, service: &str, requests: Vec<String>) -> Output<NoJob> {
        let conn = Conn(self.next);
        self.next += 1;
        self.running.insert(conn, requests);
        Output::Connect { conn, service: service.into() }
    }

    /// Returns the tools' response to an input, or `None` if the input is not for one of them.
    pub(crate) fn try_handle(&mut self, input: &Input<NoJob>) -> Option<Vec<Output<NoJob>>> {
        match input {
            Input::Connected { conn, .. } => {
                let requests = self.running.get(conn)?.iter().zip(1..);
                Some(requests.map(|(text, id)| self.send(*conn, id, text)).collect())
            }
            Input::Frame { conn, frame } if self.running.contains_key(conn) => {
                Some(self.on_frame(*conn, frame).into_iter().collect())
            }
            Input::Closed { conn, .. } => self.running.remove(conn).map(|_| Vec::new()),
            _ => None,
        }
    }

    /// A tool disconnects when it receives the event that completes its request.
    fn on_frame(&self, conn: Conn, frame: &Frame) -> Option<Output<NoJob>> {
        let is_answer = frame.channel == Channel::Event;
        is_answer.then(|| Output::Close { conn, why: "it has its answer".into() })
    }

    fn send(&self, conn: Conn, id: i32, text: &str) -> Output<NoJob> {
        let frame = self.codec.request(id, Flags::CLIENT_RESPONSE, text.as_bytes());
        Output::Frame { conn, frame: frame.expect("it is short") }
    }

    fn delete_request(&self, rsc: &str) -> String {
        let data = format!(
            "<rsc_op transition-key=\"7:0:0:xxxxxxxx-xrsc-opxx-xcrm-resourcexxxx\" on_node=\"{0}\">\
             <primitive id=\"{rsc}\" class=\"ocf\" provider=\"heartbeat\" type=\"Dummy\"/>\
             <attributes crm_feature_set=\"3.16.1\" CRM_meta_timeout=\"60000\"/></rsc_op>",
            self.node
        );
        request("lrm_delete", &format!("crm_host_to=\"{}\"", self.node), &data)
    }
}

pub(crate) fn hello() -> String {
    request("hello", "", "<hello client_name=\"refresh\" major_version=\"0\" minor_version=\"1\"/>")
}

pub(crate) fn request(task: &str, attributes: &str, data: &str) -> String {
    format!(
        "<create_request_adv origin=\"refresh\" t=\"crmd\" version=\"3.16.1\" subt=\"request\" \
         reference=\"{task}-1\" crm_task=\"{task}\" crm_sys_to=\"crmd\" crm_sys_from=\"7_refresh\" \
         {attributes}><crm_xml>{data}</crm_xml></create_request_adv>"
    )
}
