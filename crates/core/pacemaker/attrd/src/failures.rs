//! Selects the attributes that a `clear-failure` request deletes [ATTR-4].
//!
//! Their names consist of `fail-count-` or `last-failure-`, the resource, and
//! `#OPERATION_INTERVAL`. Versions before Pacemaker 1.1.17 omit the last part.

use crate::message::Message;
use crate::table::AttributeTable;

pub(crate) fn failure_attributes<'a>(table: &'a AttributeTable, request: &Message) -> Vec<&'a str> {
    let interval = request.attr("attr_clear_interval").and_then(pcmk_types::interval::interval_ms);
    let operation = request.attr("attr_clear_operation");
    let filter = FailureFilter {
        resource: request.attr("attr_resource"),
        operation: operation.map(|operation| (operation, interval.unwrap_or(0))),
    };
    table.names().filter(|name| filter.matches(name)).collect()
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct FailureFilter<'a> {
    /// `None` selects all resources.
    resource: Option<&'a str>,
    /// An operation and its interval in milliseconds. `None` selects all operations.
    operation: Option<(&'a str, u32)>,
}

impl FailureFilter<'_> {
    /// Whether the attribute with this name records one of the selected failures.
    fn matches(self, attribute: &str) -> bool {
        let prefixes = ["fail-count-", "last-failure-"];
        let Some(rest) = prefixes.iter().find_map(|prefix| attribute.strip_prefix(prefix)) else {
            return false;
        };
        let Some(resource) = self.resource else { return true };
        let Some(suffix) = rest.strip_prefix(resource) else { return false };
        match (suffix.strip_prefix('#'), self.operation) {
            (None, _) => suffix.is_empty(),
            (Some(op_key), Some((operation, interval_ms))) => {
                op_key.strip_prefix(operation) == Some(&format!("_{interval_ms}"))
            }
            (Some(op_key), None) => op_key.rsplit_once('_').is_some_and(|(operation, interval)| {
                let digits = interval.bytes().all(|byte| byte.is_ascii_digit());
                !operation.is_empty() && !interval.is_empty() && digits
            }),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failures_are_found_by_name() {
        let of = |resource, operation| FailureFilter { resource, operation };
        let all = of(None, None);
        let one = of(Some("db"), None);
        let monitor = of(Some("db"), Some(("monitor", 10_000)));
        for (attribute, found) in [
            ("fail-count-db#monitor_10000", [true, true, true]),
            ("last-failure-db#monitor_10000", [true, true, true]),
            ("fail-count-db#start_0", [true, true, false]),
            ("fail-count-db", [true, true, true]),
            ("fail-count-db2#start_0", [true, false, false]),
            ("fail-count-db#monitor_", [true, false, false]),
            ("fail-count-db#_5", [true, false, false]),
            ("fail-counts", [false; 3]),
            ("db", [false; 3]),
        ] {
            assert_eq!(
                [all, one, monitor].map(|filter| filter.matches(attribute)),
                found,
                "{attribute}"
            );
        }
        // A resource name is not a regular expression.
        assert!(!of(Some("d."), None).matches("fail-count-db"));
    }
}
