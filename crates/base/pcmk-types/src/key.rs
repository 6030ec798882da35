//! Operation keys (`RESOURCE_TASK_INTERVAL`), transition keys (`ACTION:TRANSITION:TARGET_RC:UUID`)
//! and transition magic (`STATUS:RC;TRANSITION_KEY`).

use crate::{ExecStatus, Task};

/// The UUID in the transition key of an operation that no transition requested.
const NO_TRANSITION: &str = "xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx";

/// The key of an operation, such as `web_monitor_10000`.
pub fn op_key(rsc: &str, task: &Task, interval_ms: u32) -> String {
    let task = task.as_str();
    let mut key = String::with_capacity(rsc.len() + task.len() + "__3600000".len());
    key.extend([rsc, "_", task, "_"]);
    match interval_ms {
        0 => key.push('0'),
        _ => key.push_str(&interval_ms.to_string()),
    }
    key
}

/// Whether `key` equals `op_key(rsc, task, 0)`, ignoring case. It does not allocate.
pub fn is_key_of(key: &str, rsc: &str, task: &Task) -> bool {
    let (key, rsc, task) = (key.as_bytes(), rsc.as_bytes(), task.as_str().as_bytes());
    key.len() == rsc.len() + task.len() + "__0".len()
        && key.ends_with(b"_0")
        && key[rsc.len()] == b'_'
        && key[rsc.len() + 1..][..task.len()].eq_ignore_ascii_case(task)
        && key[..rsc.len()].eq_ignore_ascii_case(rsc)
}

/// The key of a notification: `RESOURCE_TYPE_notify_TASK_0`. `kind` is `pre` or `post`, with the
/// prefix `confirmed-` for the event that follows all notifications.
pub fn notify_key(rsc: &str, kind: &str, task: &Task) -> String {
    format!("{rsc}_{kind}_notify_{task}_0")
}

/// The ID of the history entry for a resource's latest non-recurring action, migrations excepted.
pub fn last_entry_id(rsc: &str) -> String {
    [rsc, "_last_0"].concat()
}

/// The ID of the history entry for a resource's latest unexpected result.
pub fn last_failure_id(rsc: &str) -> String {
    [rsc, "_last_failure_0"].concat()
}

/// Splits an operation key into the resource ID, the task and the interval in milliseconds.
pub fn parse_op_key(key: &str) -> Option<(&str, Task, u32)> {
    split_op_key(key).map(|(rsc, task, interval_ms)| (rsc, task.into(), interval_ms))
}

/// Like [`parse_op_key`], but borrows the task's name. In the key of a notification, that name is
/// `TYPE_notify_TASK`.
///
/// Resource IDs may contain underscores, so the key is split from the right. The only tasks with
/// underscores that this recognizes are migrations and notifications.
pub fn split_op_key(key: &str) -> Option<(&str, &str, u32)> {
    if key.len() < 5 {
        return None;
    }
    let interval_at = key.rfind('_').filter(|at| *at > 2)?;
    let interval = key[interval_at + 1..].parse::<u32>().ok()?;
    let head = &key[..interval_at];
    let before = |head: &str, names: &[&str]| {
        names.iter().find_map(|name| {
            let at = head.len().checked_sub(name.len() + 1).filter(|at| *at > 0)?;
            (head.is_char_boundary(at) && head[at..].starts_with('_') && head.ends_with(name))
                .then_some(at)
        })
    };
    let mut action_at = match before(head, &["migrate_from", "migrate_to"]) {
        Some(at) => at,
        None => head.rfind('_').filter(|at| *at > 0)?,
    };
    let prefixes = ["pre_notify", "post_notify", "confirmed-pre_notify", "confirmed-post_notify"];
    if let Some(at) = before(&key[..action_at], &prefixes) {
        action_at = at;
    }
    Some((&key[..action_at], &key[action_at + 1..interval_at], interval))
}

/// The length of a resource ID without its `:N` instance suffix.
fn base_end(id: &str) -> usize {
    let digits = id.bytes().rev().take_while(u8::is_ascii_digit).count();
    let rest = id.len() - digits;
    // An ID that has only digits, or nothing before the colon, has no instance suffix.
    if rest > 1 && id.as_bytes()[rest - 1] == b':' {
        if digits == 0 { id.len() } else { rest - 1 }
    } else {
        id.len()
    }
}

/// A resource ID without its instance suffix: `web` for `web:1`.
pub fn clone_strip(id: &str) -> &str {
    &id[..base_end(id)]
}

/// The ID of the first instance of the same clone: `web:0` for `web:1` or `web`.
pub fn clone_zero(id: &str) -> String {
    format!("{}:0", clone_strip(id))
}

/// The transition key of an action. `uuid` identifies the DC's controller.
pub fn transition_key(
    action: impl Into<i64>,
    transition: impl Into<i64>,
    target_rc: i32,
    uuid: &str,
) -> String {
    format!("{}:{}:{target_rc}:{uuid}", action.into(), transition.into())
}

/// The transition key of an operation that no transition requested.
pub fn unplanned_transition_key(call_id: impl Into<i64>, target_rc: i32) -> String {
    transition_key(call_id, -1, target_rc, NO_TRANSITION)
}

/// Splits a transition key into the action ID, the transition ID, the expected exit status and the
/// DC's UUID.
pub fn parse_transition_key(key: &str) -> Option<(i64, i64, i32, &str)> {
    let mut parts = key.splitn(4, [':']);
    let action = parts.next()?.parse().ok()?;
    let transition = parts.next()?.parse().ok()?;
    let target_rc = parts.next()?.parse().ok()?;
    Some((action, transition, target_rc, parts.next()?))
}

/// Orders two transitions of one DC. Their numbers wrap within 31 bits. A negative number belongs
/// to no transition, and is less than the others.
pub fn compare_transition_numbers(one: i64, other: i64) -> std::cmp::Ordering {
    let has_wrapped = one.min(other) >= 0 && one.abs_diff(other) > 1 << 30;
    if has_wrapped { other.cmp(&one) } else { one.cmp(&other) }
}

/// The transition magic of a result.
pub fn transition_magic(status: ExecStatus, rc: i32, key: &str) -> String {
    format!("{}:{rc};{key}", status.number())
}

/// Splits a transition magic into the execution status, the exit status and the transition key.
pub fn parse_transition_magic(magic: &str) -> Option<(ExecStatus, i32, &str)> {
    let (result, key) = magic.split_once(';')?;
    let (status, rc) = result.split_once(':')?;
    Some((ExecStatus::from_history(status.parse().ok()?), rc.parse().ok()?, key))
}

/// The key inside a transition magic (`STATUS:RC;KEY`).
pub fn key_of_magic(magic: &str) -> Option<&str> {
    magic.split_once(';').map(|(_, key)| key)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn transitions_are_ordered_across_the_wrap() {
        let max = i64::from(i32::MAX);
        for (earlier, later) in [(0, 1), (max - 1, max), (max, 1), (-1, 0), (-1, max)] {
            assert!(compare_transition_numbers(earlier, later).is_lt(), "{earlier} {later}");
            assert!(compare_transition_numbers(later, earlier).is_gt(), "{earlier} {later}");
            assert!(compare_transition_numbers(later, later).is_eq(), "{later}");
        }
    }

    #[test]
    fn resources_and_tasks_may_contain_underscores() {
        for (rsc, task, interval_ms) in [
            ("web_ip", "monitor", 10_000),
            ("vm_1", "migrate_to", 0),
            ("db", "confirmed-pre_notify_start", 0),
        ] {
            let task = Task::from(task);
            let key = op_key(rsc, &task, interval_ms);
            assert_eq!(parse_op_key(&key), Some((rsc, task, interval_ms)));
        }
    }

    #[test]
    fn malformed_operation_keys_are_rejected() {
        for key in ["", "web_0", "_start_0", "web_start_", "web_start_0_", "web_start_\u{e9}"] {
            assert_eq!(parse_op_key(key), None, "{key}");
        }
    }

    #[test]
    fn transition_keys_and_magic_round_trip() {
        let key = transition_key(4, 12, 7, "dc");
        assert_eq!(
            (key.as_str(), parse_transition_key(&key)),
            ("4:12:7:dc", Some((4, 12, 7, "dc")))
        );
        let magic = transition_magic(ExecStatus::Pending, 193, &key);
        assert_eq!(magic, "-1:193;4:12:7:dc");
        assert_eq!(parse_transition_magic(&magic), Some((ExecStatus::Pending, 193, key.as_str())));
        assert!(unplanned_transition_key(3, 0).starts_with("3:-1:0:xxxxxxxx-"));
    }
}
