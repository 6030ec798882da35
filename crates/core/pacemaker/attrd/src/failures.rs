//! Which attributes hold the failures of a resource: `fail-count-` and
//! `last-failure-`, then the resource, then `#OPERATION_INTERVAL`, which attributes of
//! before 1.1.17 lack.

/// Whose failures.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Failures<'a> {
    /// None: of all.
    pub(crate) resource: Option<&'a str>,
    /// Operation and its interval; None: of all operations.
    pub(crate) operation: Option<(&'a str, u32)>,
}

impl Failures<'_> {
    /// Whether an attribute is about them.
    pub(crate) fn has(self, attribute: &str) -> bool {
        let prefixes = ["fail-count-", "last-failure-"];
        let Some(rest) = prefixes.iter().find_map(|prefix| attribute.strip_prefix(prefix)) else {
            return false;
        };
        let Some(resource) = self.resource else { return true };
        let Some(of_operation) = rest.strip_prefix(resource) else { return false };
        match (of_operation.strip_prefix('#'), self.operation) {
            (None, _) => of_operation.is_empty(),
            (Some(is), Some((operation, interval_ms))) => {
                is.strip_prefix(operation) == Some(&format!("_{interval_ms}"))
            }
            (Some(is), None) => is.rsplit_once('_').is_some_and(|(operation, interval)| {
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
        let of = |resource, operation| Failures { resource, operation };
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
                [all, one, monitor].map(|failures| failures.has(attribute)),
                found,
                "{attribute}"
            );
        }
        // A name is no pattern.
        assert!(!of(Some("d."), None).has("fail-count-db"));
    }
}
