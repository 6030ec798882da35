//! Sends a question to all nodes, and gives a reason for each node that does not answer.

use std::collections::BTreeMap;
use std::hash::{BuildHasher, RandomState};
use std::time::Duration;

use messaging::peer_query::{Answer, ClockOffset, PeerQuery, QueryFailure};
use qb_ipc::BlockingClient;
use sansio::Core;
use sansio::edge::{Conn, Input, Output};
use serde::de::DeserializeOwned;

use super::corosync::CorosyncClient;
use super::questions::{self, Question};
use super::{InspectError, stack};
use crate::system::is_remote_node;

/// Stands for the nodes that cannot be asked without a local Corosync.
pub(super) const OTHER_NODES: &str = "the other nodes";
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(15);
/// Responses have no descriptor to wait on, so they are polled between events.
const POLL: Duration = Duration::from_millis(2);

/// Why a node has no answer. Each message completes "No answer from NODE: ...".
#[derive(Debug, thiserror::Error)]
enum PeerError {
    #[error("it is not a member of this partition")]
    NotAMember,
    /// The node is a member, but has not joined the process group for queries.
    #[error("its Pacemaker is stopped, or does not support queries")]
    NoResponder,
    #[error("the local Corosync is stopped or does not respond")]
    NoCorosync,
    #[error("this is a remote node, and only a cluster node can ask them")]
    OnRemoteNode,
    #[error(transparent)]
    Query(QueryFailure),
    /// This process could not answer for the local node.
    #[error(transparent)]
    Local(InspectError),
    #[error("its answer is invalid ({0})")]
    InvalidAnswer(serde_json::Error),
}

/// The results by node name.
pub(super) struct Replies<T> {
    pub(super) answers: BTreeMap<String, (T, ClockOffset)>,
    /// The nodes that should have answered, with the reasons.
    pub(super) silent: BTreeMap<String, String>,
    /// This is a remote node, which cannot ask the others.
    pub(super) is_only_local: bool,
}

impl<T> Replies<T> {
    /// The reason for each missing answer.
    pub(super) fn unanswered(&self) -> BTreeMap<String, String> {
        let not_asked = (OTHER_NODES.to_owned(), PeerError::OnRemoteNode.to_string());
        self.silent.clone().into_iter().chain(self.is_only_local.then_some(not_asked)).collect()
    }
}

pub(super) fn random() -> u64 {
    RandomState::new().hash_one(std::process::id())
}

/// Sends a question to all nodes and collects their answers. If the local daemons are down, this
/// process answers for the local node, because that is when its logs matter most.
pub(super) fn ask<T: DeserializeOwned>(
    question: &Question,
    timeout: Option<Duration>,
) -> Result<Replies<T>, InspectError> {
    questions::require_privilege()?;
    let timeout = timeout.unwrap_or(DEFAULT_TIMEOUT);
    let text = serde_json::to_vec(question).map_err(InspectError::InvalidQuestion)?;
    let (sender, receiver) = std::sync::mpsc::channel();
    std::thread::spawn(move || sender.send(ask_cluster(text, timeout)));
    let (local, mut results) = receiver
        .recv_timeout(timeout + Duration::from_secs(1))
        .ok()
        .flatten()
        .unwrap_or_else(without_cluster);
    results.entry(local).or_insert_with(|| ask_locally(question.clone(), timeout));
    let mut replies =
        Replies { answers: BTreeMap::new(), silent: BTreeMap::new(), is_only_local: false };
    for (node, result) in results {
        let decode = |answer: Answer| {
            Ok((questions::decode(&answer.bytes).map_err(PeerError::InvalidAnswer)?, answer.clock))
        };
        match result.and_then(decode) {
            Ok(answer) => _ = replies.answers.insert(node, answer),
            Err(PeerError::OnRemoteNode) => replies.is_only_local = true,
            Err(reason) => {
                _ = replies
                    .silent
                    .insert(node, reason.to_string().trim_start_matches("systole: ").to_owned());
            }
        }
    }
    Ok(replies)
}

pub(super) fn unanswered_lines(
    unanswered: &BTreeMap<String, String>,
) -> impl Iterator<Item = String> {
    unanswered.iter().map(|(node, reason)| format!("No answer from {node}: {reason}."))
}

/// The local node's name, and the results by node name. The local node has no result if its
/// Pacemaker is not answering queries.
type Outcome = (String, BTreeMap<String, Result<Answer, PeerError>>);

fn ask_cluster(question: Vec<u8>, timeout: Duration) -> Option<Outcome> {
    let mut corosync = CorosyncClient::connect().ok()?;
    let (names, local) = (corosync.node_names(), corosync.local_node().ok()?);
    let query = PeerQuery::new(host::now(), std::process::id(), random(), question, timeout);
    let replies = drive(query).ok()?.into_results()?;
    let members = corosync.members().unwrap_or_default();
    let name = |id: u32| names.get(&id).cloned().unwrap_or_else(|| format!("node {id}"));
    let absent = names.keys().chain(&members).filter(|id| **id != local).map(|id| {
        let reason = match members.contains(id) {
            true => PeerError::NoResponder,
            false => PeerError::NotAMember,
        };
        (name(*id), Err(reason))
    });
    let mut results: BTreeMap<_, _> = absent.collect();
    results.extend(
        replies.into_iter().map(|(node, result)| (name(node.0), result.map_err(PeerError::Query))),
    );
    Some((name(local), results))
}

/// Answers the question in this process, on another thread. That thread is left behind after the
/// timeout, because a read from a failing disk cannot be interrupted.
fn ask_locally(question: Question, timeout: Duration) -> Result<Answer, PeerError> {
    let (sender, receiver) = std::sync::mpsc::channel();
    let answer = move || sender.send(questions::answer(&question).map_err(PeerError::Local));
    stack::builder().spawn(answer).map_err(|reason| PeerError::Local(InspectError::Io(reason)))?;
    let bytes =
        receiver.recv_timeout(timeout).map_err(|_| PeerError::Query(QueryFailure::TimedOut))??;
    Ok(Answer { bytes, clock: ClockOffset::default() })
}

fn without_cluster() -> Outcome {
    let local = nix::unistd::gethostname().unwrap_or_default().to_string_lossy().into_owned();
    let reason = if is_remote_node() { PeerError::OnRemoteNode } else { PeerError::NoCorosync };
    (local, BTreeMap::from([(OTHER_NODES.to_owned(), Err(reason))]))
}

/// Runs a query against the local Corosync until it has finished.
fn drive(mut query: PeerQuery) -> Result<PeerQuery, qb_ipc::Error> {
    let mut link: Option<(Conn, BlockingClient)> = None;
    while let Some(deadline) = query.poll_timeout() {
        let now = host::now();
        match (query.poll_output(), &mut link) {
            (Some(Output::Connect { conn, service }), _) => {
                let client = BlockingClient::connect(&service, 1 << 20)?;
                query.handle(now, Input::Connected { conn, peer: client.server() });
                link = Some((conn, client));
            }
            (Some(Output::Frame { conn, frame }), Some((_, client))) => {
                // Corosync refuses requests while a membership forms. The query then starts over.
                if let Err(why) = client.send_request(frame.id, &frame.body) {
                    query.handle(now, Input::Closed { conn, why: why.to_string() });
                }
            }
            (Some(_), _) => link = None,
            (None, _) if deadline <= now.mono => query.handle_timeout(now),
            (None, None) => std::thread::sleep(deadline.since(now.mono)),
            (None, Some((conn, client))) => {
                match client
                    .recv_response(Some(Duration::ZERO))
                    .or_else(|_| client.recv_event(Some(POLL)))
                {
                    Err(qb_ipc::Error::TimedOut) => {}
                    frame => {
                        query.handle(host::now(), Input::Frame { conn: *conn, frame: frame? });
                    }
                }
            }
        }
    }
    Ok(query)
}
