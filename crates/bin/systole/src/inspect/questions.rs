//! The questions that nodes answer [QUERY-5]. A question is JSON, and an answer is gzipped JSON.

use std::io::{self, Read, Write};

use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use messaging::peer_query::ANSWER_MAX;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::{InspectError, facts, journal, logs, saved_inputs};

const DECODED_MAX: u64 = 16 << 20;

/// A question to a node. It never names a file or a program, so a peer cannot choose what is read
/// or run. Times are in seconds since the epoch.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(tag = "question", rename_all = "snake_case")]
pub(super) enum Question {
    Decisions {
        subject: String,
        at: Option<i64>,
    },
    Events {
        since: Option<i64>,
        until: Option<i64>,
        /// Whether the answer may have records of the event journal. An older release neither sets
        /// nor reads this, and exchanges only the events in the logs.
        #[serde(default)]
        journal: bool,
    },
    Facts {
        salt: u64,
    },
}

pub(crate) fn answer_stdin() -> Result<(), InspectError> {
    require_privilege()?;
    let question = serde_json::from_reader(io::stdin()).map_err(InspectError::InvalidQuestion)?;
    let mut out = io::stdout();
    out.write_all(&answer(&question)?)?;
    Ok(out.flush()?)
}

pub(super) fn require_privilege() -> Result<(), InspectError> {
    let user = nix::unistd::geteuid();
    let is_privileged = user.is_root()
        || pcmk_client::ipc::ClusterUser::find().is_ok_and(|it| it.uid == user.as_raw());
    is_privileged.then_some(()).ok_or(InspectError::NotPrivileged)
}

/// The name of the effective user, or its ID if it has none.
pub(super) fn user_name() -> String {
    let uid = nix::unistd::geteuid();
    nix::unistd::User::from_uid(uid).ok().flatten().map_or(uid.to_string(), |user| user.name)
}

pub(super) fn answer(question: &Question) -> Result<Vec<u8>, InspectError> {
    Ok(match question {
        Question::Decisions { subject, at } => encode(&saved_inputs::search(subject, *at)?),
        Question::Events { since, until, journal: false } => encode(&logs::events(*since, *until)?),
        Question::Events { since, until, journal: true } => {
            let mut found = journal::events(*since, *until)?;
            loop {
                match encode(&found)? {
                    bytes if bytes.len() <= ANSWER_MAX || !found.drop_older_half() => {
                        break Ok(bytes);
                    }
                    _ => {}
                }
            }
        }
        Question::Facts { salt } => encode(&facts::of_this_node(*salt)),
    }?)
}

pub(super) fn decode<T: DeserializeOwned>(answer: &[u8]) -> serde_json::Result<T> {
    serde_json::from_reader(io::BufReader::new(GzDecoder::new(answer).take(DECODED_MAX)))
}

fn encode(answer: &impl Serialize) -> io::Result<Vec<u8>> {
    let mut encoder = GzEncoder::new(Vec::new(), flate2::Compression::default());
    encoder.write_all(&serde_json::to_vec(answer)?)?;
    encoder.finish()
}
