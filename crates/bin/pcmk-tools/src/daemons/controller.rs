//! The controller, as tools ask it to forget what it knows of resources.
//!
//! Source: Pacemaker 2.1.9's `crm_resource` as observed, and `lib/common/ipc_controld.c`.

use std::time::{Duration, Instant};

use ha_xml::{Document, EditError, Form};
use pcmk_client::ipc::Client;
use pcmk_types::FeatureSet;
use pcmk_types::codes::{ExitCode, ReturnCode};
use pcmk_types::key::transition_key;

use crate::daemons::{code, message, request, unreachable, with_data};

const WAIT: Duration = Duration::from_secs(30);
const EINVAL: ReturnCode = ReturnCode(22);
/// A controller drops a client that lets some hundred answers wait.
const MOST_UNREAD: u32 = 100;
const EPROTO: ReturnCode = ReturnCode(71);
/// Whose transition these operations seem to be of, as the reference has it.
const NO_TRANSITION: &str = "xxxxxxxx-xrsc-opxx-xcrm-resourcexxxx";
/// How long an operation may take that a tool asks for.
const TIMEOUT_MS: &str = "60000";

/// A connection to the controller of this node.
pub(crate) struct Controller {
    client: Client,
    tool: &'static str,
    requests: u32,
    /// So many answers are to come.
    pub(crate) expected: u32,
}

/// A resource's operation that a tool asks for.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Wanted<'a> {
    /// `lrm_delete`: forget its history; `lrm_fail`: it has failed.
    pub(crate) task: &'static str,
    pub(crate) node: &'a str,
    /// The node that has the connection, where `node` is a remote one.
    pub(crate) router: &'a str,
    /// The node is not there: the CIB alone is cleaned.
    pub(crate) cib_only: bool,
    pub(crate) id: &'a str,
    /// Its name with the instance's number, where it has another.
    pub(crate) long_id: Option<&'a str>,
    pub(crate) class: &'a str,
    pub(crate) provider: Option<&'a str>,
    pub(crate) kind: &'a str,
}

impl Controller {
    /// Connects and says who asks.
    ///
    /// # Errors
    /// Nobody serves.
    pub(crate) fn connect(tool: &'static str) -> Result<Self, ReturnCode> {
        let mut client = Client::connect("crmd").map_err(|why| unreachable(&why))?;
        let hello = crate::daemons::hello(tool);
        client.request(hello.as_bytes(), Some(WAIT)).map_err(|why| code(&why))?;
        Ok(Self { client, tool, requests: 0, expected: 0 })
    }

    fn send(&mut self, task: &str, host: Option<&str>, data: &Document) -> Result<(), ReturnCode> {
        let from = format!("{}_{}", std::process::id(), self.tool);
        let plain = request(&from, task, Some("crmd"));
        let mut head = Document::parse(plain.as_bytes()).map_err(|_| EPROTO)?;
        let root = head.root().id();
        self.requests += 1;
        let reference = format!("{task}-{from}-{}", self.requests);
        let host = host.map(|host| ("crm_host_to", host));
        for (name, value) in host.into_iter().chain([("reference", reference.as_str())]) {
            head.set_attr(root, name, value).map_err(|_| EINVAL)?;
        }
        let text = with_data(&head.to_text(Form::UNFORMATTED), &data.to_text(Form::UNFORMATTED));
        self.client.request(text.as_bytes(), Some(WAIT)).map_err(|why| code(&why))?;
        self.expected += 1;
        while self.expected > MOST_UNREAD && self.answer(Instant::now()).is_ok() {}
        Ok(())
    }

    /// Asks for an operation of a resource.
    ///
    /// # Errors
    /// It could not be asked.
    pub(crate) fn operate(&mut self, wanted: Wanted<'_>) -> Result<(), ReturnCode> {
        let data = operation(wanted).map_err(|_| EINVAL)?;
        self.send(wanted.task, Some(wanted.router), &data)
    }

    /// Has all resources of a node looked for anew, or of all nodes.
    ///
    /// # Errors
    /// It could not be asked.
    pub(crate) fn reprobe(
        &mut self,
        node: Option<&str>,
        router: Option<&str>,
    ) -> Result<(), ReturnCode> {
        let other = router.filter(|router| node != Some(router));
        let text = message("data_for_probe_again", &[("on_node", node), ("router_node", other)]);
        let data = Document::parse(text.as_bytes()).map_err(|_| EINVAL)?;
        self.send("probe_again", router.or(node), &data)
    }

    /// Waits for the next answer.
    ///
    /// # Errors
    /// None came in time, or what went wrong.
    pub(crate) fn answer(&mut self, end: Instant) -> Result<(), ExitCode> {
        loop {
            let left = end.saturating_duration_since(Instant::now());
            let event = self.client.event(Some(left)).map_err(|why| match why {
                pcmk_client::ipc::Error::Connection(qb_ipc::Error::TimedOut) => ExitCode::TIMEOUT,
                _ => ExitCode::DISCONNECT,
            })?;
            let answer = Document::parse(&event.text).map_err(|_| ExitCode::PROTOCOL)?;
            if !answer.root().is("ack") {
                self.expected = self.expected.saturating_sub(1);
                return Ok(());
            }
        }
    }
}

fn operation(wanted: Wanted<'_>) -> Result<Document, EditError> {
    let mut data = Document::new("rsc_op")?;
    let root = data.root().id();
    let key = transition_key(std::process::id(), 0, 0, NO_TRANSITION);
    let mut set = |node, attributes: &[(&str, Option<&str>)]| {
        attributes.iter().try_for_each(|(name, value)| match value {
            Some(value) => data.set_attr(node, name, value).map(drop),
            None => Ok(()),
        })
    };
    let router = (!wanted.router.eq_ignore_ascii_case(wanted.node)).then_some(wanted.router);
    set(root, &[("transition-key", Some(&key)), ("on_node", Some(wanted.node))])?;
    set(root, &[("router_node", router), ("mode", wanted.cib_only.then_some("cib"))])?;
    let rsc = data.add_element(root, "primitive")?;
    let attributes = [
        ("id", Some(wanted.id)),
        ("long-id", wanted.long_id),
        ("class", Some(wanted.class)),
        ("provider", wanted.provider),
        ("type", Some(wanted.kind)),
    ];
    for (name, value) in attributes {
        if let Some(value) = value {
            data.set_attr(rsc, name, value)?;
        }
    }
    let parameters = data.add_element(root, "attributes")?;
    data.set_attr(parameters, "crm_feature_set", FeatureSet::DEFAULT_TEXT)?;
    data.set_attr(parameters, "CRM_meta_timeout", TIMEOUT_MS)?;
    Ok(data)
}
