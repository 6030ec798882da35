//! The request and reply of a query, and their encoding.

use sansio::cluster::Node;
use sansio::wire::{Malformed, Reader, Writer};

use crate::peer_query::ANSWER_MAX;

const REQUEST: u8 = 1;
const REPLY: u8 = 2;
const MAX_QUESTION_BYTES: usize = 4096;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum QueryMessage {
    Request {
        id: u64,
        sent_ms: i64,
        /// The nodes that have not replied yet.
        nodes: Vec<Node>,
        question: Vec<u8>,
    },
    Reply {
        id: u64,
        /// When the request was sent and received, and when the reply was sent.
        times_ms: [i64; 3],
        /// The answer, or the error message that is sent to the client in its place.
        result: Result<Vec<u8>, String>,
    },
}

impl QueryMessage {
    pub(crate) fn encode(&self) -> Vec<u8> {
        let mut out = Writer::new();
        match self {
            Self::Request { id, sent_ms, nodes, question } => {
                let nodes: Vec<u8> = nodes.iter().flat_map(|node| node.0.to_le_bytes()).collect();
                out.u8(REQUEST).u64(*id).i64(*sent_ms).blob(&nodes).blob(question)
            }
            Self::Reply { id, times_ms: [sent, received, replied], result } => {
                out.u8(REPLY).u64(*id).i64(*sent).i64(*received).i64(*replied);
                match result {
                    Ok(answer) => out.u8(0).blob(answer),
                    Err(reason) => out.u8(1).text(reason),
                }
            }
        }
        .finish()
    }

    /// Decodes a message. Trailing bytes are ignored, so that a later release can append fields.
    pub(crate) fn decode(bytes: &[u8]) -> Result<Self, Malformed> {
        let mut r = Reader::new(bytes);
        let (kind, id, sent_ms) = (r.u8("a type")?, r.u64("an ID")?, r.i64("a time")?);
        match kind {
            REQUEST => {
                let nodes = r.blob(MAX_QUESTION_BYTES, "node IDs")?.as_chunks().0.iter();
                let nodes = nodes.map(|id| Node(u32::from_le_bytes(*id))).collect();
                let question = r.blob(MAX_QUESTION_BYTES, "a question")?.to_vec();
                Ok(Self::Request { id, sent_ms, nodes, question })
            }
            REPLY => {
                let times_ms = [sent_ms, r.i64("a time")?, r.i64("a time")?];
                let result = match r.u8("a status")? {
                    0 => Ok(r.blob(ANSWER_MAX, "an answer")?.to_vec()),
                    _ => Err(r.text(ANSWER_MAX, "an error")?.to_owned()),
                };
                Ok(Self::Reply { id, times_ms, result })
            }
            _ => Err(r.refuse("a known type")),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn whole_messages_decode_and_truncated_ones_do_not() {
        let reply = |result| QueryMessage::Reply { id: 7, times_ms: [1, -2, 3], result };
        let request = QueryMessage::Request {
            id: 7,
            sent_ms: 1,
            nodes: vec![Node(2)],
            question: b"q".into(),
        };
        for message in [request, reply(Ok(b"a".into())), reply(Err("no".into()))] {
            let bytes = message.encode();
            assert!((0..bytes.len()).all(|len| QueryMessage::decode(&bytes[..len]).is_err()));
            assert_eq!(QueryMessage::decode(&bytes), Ok(message));
        }
    }
}
