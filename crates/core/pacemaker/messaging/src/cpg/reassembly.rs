//! Messages that come in parts, as those of more than a mebibyte do.

use std::collections::BTreeMap;

use crate::cluster::{HEAD_LEN, Leaving, Member, TEXT_MAX};

use crate::cpg::layout::cpg::{FIRST, LAST, Part};

/// A message is not longer; bytes.
const WHOLE_MAX: usize = TEXT_MAX + HEAD_LEN;
/// All that wait for their rest are not longer together; bytes.
const ALL_MAX: usize = 2 * WHOLE_MAX;

/// Beginnings by their senders.
#[derive(Clone, Debug, Default)]
pub(crate) struct Assembly {
    begun: BTreeMap<(u32, u32), Begun>,
}

#[derive(Clone, Debug)]
struct Begun {
    whole_len: usize,
    bytes: Vec<u8>,
}

impl Assembly {
    /// Adds a part; the whole with the last one. A first part forgets what was
    /// begun: its sender was interrupted and starts anew.
    pub(crate) fn add(
        &mut self,
        from: Member,
        part: Part,
        bytes: &[u8],
    ) -> Result<Option<Vec<u8>>, String> {
        let sender = (from.node.0, from.pid);
        let mut begun = match self.begun.remove(&sender) {
            Some(begun) if part.kind != FIRST => begun,
            _ if part.kind == FIRST => Begun { whole_len: part.whole_len, bytes: Vec::new() },
            // Its beginning was before our time.
            _ => return Ok(None),
        };
        let others: usize = self.begun.values().map(|other| other.bytes.len()).sum();
        let len = begun.bytes.len() + bytes.len();
        if begun.whole_len > WHOLE_MAX || len > begun.whole_len || others + len > ALL_MAX {
            return Err(format!(
                "the fragmented message exceeds its announced size or the limit ({len} of {} bytes \
                 received)",
                begun.whole_len
            ));
        }
        begun.bytes.extend_from_slice(bytes);
        if part.kind != LAST {
            self.begun.insert(sender, begun);
            return Ok(None);
        }
        if begun.bytes.len() != begun.whole_len {
            return Err(format!(
                "the fragmented message is incomplete ({len} of {} bytes received)",
                begun.whole_len
            ));
        }
        Ok(Some(begun.bytes))
    }

    /// Forgets what those that have left had begun.
    pub(crate) fn left(&mut self, left: &[Leaving]) {
        for gone in left {
            self.begun.remove(&(gone.member.node.0, gone.member.pid));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::Reason;
    use crate::cpg::layout::cpg::CONTINUED;
    use sansio::cluster::Node;

    fn part(kind: u32) -> Part {
        Part { whole_len: 6, kind }
    }

    #[test]
    fn parts_of_several_senders_become_wholes() {
        let (a, b) = (Member { node: Node(1), pid: 1 }, Member { node: Node(2), pid: 1 });
        let mut parts = Assembly::default();
        assert_eq!(parts.add(a, part(CONTINUED), b"zz"), Ok(None));
        assert_eq!(parts.add(a, part(FIRST), b"xx"), Ok(None));
        assert_eq!(parts.add(a, part(FIRST), b"ab"), Ok(None));
        assert_eq!(parts.add(b, part(FIRST), b"uvw"), Ok(None));
        assert_eq!(parts.add(a, part(CONTINUED), b"cd"), Ok(None));
        assert_eq!(parts.add(b, part(LAST), b"xyz"), Ok(Some(b"uvwxyz".to_vec())));
        assert_eq!(parts.add(a, part(LAST), b"ef"), Ok(Some(b"abcdef".to_vec())));
    }

    #[test]
    fn wholes_have_their_length_and_end_with_their_sender() {
        let a = Member { node: Node(1), pid: 1 };
        let mut parts = Assembly::default();
        assert_eq!(parts.add(a, part(FIRST), b"abc"), Ok(None));
        assert!(parts.add(a, part(LAST), b"de").is_err());
        assert_eq!(parts.add(a, part(FIRST), b"abc"), Ok(None));
        assert!(parts.add(a, part(CONTINUED), b"defg").is_err());
        assert_eq!(parts.add(a, part(FIRST), b"abc"), Ok(None));
        parts.left(&[Leaving { member: a, reason: Reason::NodeDown }]);
        assert_eq!(parts.add(a, part(LAST), b"def"), Ok(None));
        let huge = Part { whole_len: usize::MAX, kind: FIRST };
        assert!(parts.add(a, huge, b"abc").is_err());
    }
}
