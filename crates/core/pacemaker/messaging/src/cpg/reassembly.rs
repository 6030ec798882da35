//! Reassembles fragmented messages, which are those of about 1 MiB or more.

use std::collections::BTreeMap;

use corosync_proto::cpg::{Fragment, FragmentKind};

use crate::cluster::{GroupMember, HEADER_LEN, MemberChange, TEXT_MAX};

/// The longest message, in bytes.
const MAX_MESSAGE_LEN: usize = TEXT_MAX + HEADER_LEN;
/// The limit for all incomplete messages together, in bytes.
const MAX_PENDING_LEN: usize = 2 * MAX_MESSAGE_LEN;

/// The incomplete message of each sender, by node ID and PID.
#[derive(Clone, Debug, Default)]
pub(super) struct Reassembly {
    partial: BTreeMap<(u32, u32), Partial>,
}

#[derive(Clone, Debug)]
struct Partial {
    total_len: usize,
    bytes: Vec<u8>,
}

/// Why a fragmented message was dropped.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum ReassemblyError {
    #[error(
        "the fragmented message exceeds its announced size or the limit ({received} of {total} \
         bytes received)"
    )]
    TooLong { received: usize, total: usize },
    #[error("the fragmented message is incomplete ({received} of {total} bytes received)")]
    Incomplete { received: usize, total: usize },
}

impl Reassembly {
    /// Adds a fragment, and returns the message if that completes it. A first fragment discards the
    /// sender's incomplete message, because the sender was interrupted and has started again.
    pub(super) fn add(
        &mut self,
        from: GroupMember,
        fragment: Fragment,
        bytes: &[u8],
    ) -> Result<Option<Vec<u8>>, ReassemblyError> {
        let sender = (from.node.0, from.pid);
        let mut partial = match self.partial.remove(&sender) {
            Some(partial) if fragment.kind != FragmentKind::FIRST => partial,
            _ if fragment.kind == FragmentKind::FIRST => {
                Partial { total_len: fragment.total_len as usize, bytes: Vec::new() }
            }
            // The first fragment was delivered before this process joined, or has been dropped.
            _ => return Ok(None),
        };
        let others: usize = self.partial.values().map(|other| other.bytes.len()).sum();
        let len = partial.bytes.len() + bytes.len();
        if partial.total_len > MAX_MESSAGE_LEN
            || len > partial.total_len
            || others + len > MAX_PENDING_LEN
        {
            return Err(ReassemblyError::TooLong { received: len, total: partial.total_len });
        }
        partial.bytes.extend_from_slice(bytes);
        if fragment.kind != FragmentKind::LAST {
            self.partial.insert(sender, partial);
            return Ok(None);
        }
        if partial.bytes.len() != partial.total_len {
            return Err(ReassemblyError::Incomplete { received: len, total: partial.total_len });
        }
        Ok(Some(partial.bytes))
    }

    /// Discards the incomplete messages of processes that have left the group.
    pub(super) fn discard_from(&mut self, left: &[MemberChange]) {
        for change in left {
            self.partial.remove(&(change.member.node.0, change.member.pid));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::ChangeReason;

    use sansio::cluster::Node;

    fn fragment(kind: FragmentKind) -> Fragment {
        Fragment { total_len: 6, kind }
    }

    #[test]
    fn fragments_of_several_senders_are_reassembled() {
        let (a, b) = (GroupMember { node: Node(1), pid: 1 }, GroupMember { node: Node(2), pid: 1 });
        let mut reassembly = Reassembly::default();
        assert_eq!(reassembly.add(a, fragment(FragmentKind::CONTINUED), b"zz"), Ok(None));
        assert_eq!(reassembly.add(a, fragment(FragmentKind::FIRST), b"xx"), Ok(None));
        assert_eq!(reassembly.add(a, fragment(FragmentKind::FIRST), b"ab"), Ok(None));
        assert_eq!(reassembly.add(b, fragment(FragmentKind::FIRST), b"uvw"), Ok(None));
        assert_eq!(reassembly.add(a, fragment(FragmentKind::CONTINUED), b"cd"), Ok(None));
        assert_eq!(
            reassembly.add(b, fragment(FragmentKind::LAST), b"xyz"),
            Ok(Some(b"uvwxyz".to_vec()))
        );
        assert_eq!(
            reassembly.add(a, fragment(FragmentKind::LAST), b"ef"),
            Ok(Some(b"abcdef".to_vec()))
        );
    }

    #[test]
    fn wrong_lengths_and_senders_that_left_discard_the_message() {
        let a = GroupMember { node: Node(1), pid: 1 };
        let mut reassembly = Reassembly::default();
        assert_eq!(reassembly.add(a, fragment(FragmentKind::FIRST), b"abc"), Ok(None));
        assert!(reassembly.add(a, fragment(FragmentKind::LAST), b"de").is_err());
        assert_eq!(reassembly.add(a, fragment(FragmentKind::FIRST), b"abc"), Ok(None));
        assert!(reassembly.add(a, fragment(FragmentKind::CONTINUED), b"defg").is_err());
        assert_eq!(reassembly.add(a, fragment(FragmentKind::FIRST), b"abc"), Ok(None));
        reassembly.discard_from(&[MemberChange { member: a, reason: ChangeReason::NodeDown }]);
        assert_eq!(reassembly.add(a, fragment(FragmentKind::LAST), b"def"), Ok(None));
        let huge = Fragment { total_len: u32::MAX, kind: FragmentKind::FIRST };
        assert!(reassembly.add(a, huge, b"abc").is_err());
    }
}
