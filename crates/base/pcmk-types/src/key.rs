//! Keys of operations: `RESOURCE_TASK_INTERVAL`.

/// The key of an operation.
pub fn op_key(rsc: &str, task: &str, interval_ms: u32) -> String {
    let mut key = String::with_capacity(rsc.len() + task.len() + "__3600000".len());
    key.extend([rsc, "_", task, "_"]);
    match interval_ms {
        0 => key.push('0'),
        _ => key.push_str(&interval_ms.to_string()),
    }
    key
}

/// Whether a key is that of a task that does not recur, whatever the case of its letters.
pub fn is_key_of(key: &str, rsc: &str, task: &str) -> bool {
    let (key, rsc, task) = (key.as_bytes(), rsc.as_bytes(), task.as_bytes());
    key.len() == rsc.len() + task.len() + "__0".len()
        && key.ends_with(b"_0")
        && key[rsc.len()] == b'_'
        && key[rsc.len() + 1..][..task.len()].eq_ignore_ascii_case(task)
        && key[..rsc.len()].eq_ignore_ascii_case(rsc)
}

/// The key of a notification: `RESOURCE_TYPE_notify_TASK_0`.
pub fn notify_key(rsc: &str, kind: &str, task: &str) -> String {
    format!("{rsc}_{kind}_notify_{task}_0")
}

/// Takes a key apart: resource, task, interval in milliseconds.
pub fn parse_op_key(key: &str) -> Option<(&str, &str, u32)> {
    if key.len() < 5 {
        return None;
    }
    let interval_at = key[..key.len() - 1].rfind('_').filter(|at| *at > 2)?;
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

/// Where the name without an instance's number ends.
fn base_end(id: &str) -> usize {
    let digits = id.bytes().rev().take_while(u8::is_ascii_digit).count();
    let rest = id.len() - digits;
    // A name that is all digits, or begins with the colon, has no instance.
    if rest > 1 && id.as_bytes()[rest - 1] == b':' {
        if digits == 0 { id.len() } else { rest - 1 }
    } else {
        id.len()
    }
}

/// A resource's name without the number of its instance.
pub fn clone_strip(id: &str) -> &str {
    &id[..base_end(id)]
}

/// The name of the first instance.
pub fn clone_zero(id: &str) -> String {
    format!("{}:0", clone_strip(id))
}

/// A transition key taken apart: action, transition, expected status, UUID.
pub fn parse_transition_key(key: &str) -> Option<(i64, i64, i32, &str)> {
    let mut parts = key.splitn(4, ':');
    let action = parts.next()?.parse().ok()?;
    let transition = parts.next()?.parse().ok()?;
    let target_rc = parts.next()?.parse().ok()?;
    Some((action, transition, target_rc, parts.next()?))
}

/// The key inside a transition magic (`STATUS:RC;KEY`).
pub fn key_of_magic(magic: &str) -> Option<&str> {
    magic.split_once(';').map(|(_, key)| key)
}
