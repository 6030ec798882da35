//! Failures of remote connections that a node has dated in the DC's future.

use std::collections::BTreeMap;

use cib_status::{History, set};
use ha_xml::{Document, NodeRef};
use pcmk_types::Task;

use crate::notable::Notable;

/// [REM-19] Remembers the failures of connections whose time is in the DC's future.
/// `reconnect_interval` counts from the time that the connection's host has recorded. If its clock
/// was an hour ahead, the node would stay disconnected for that hour.
#[derive(Debug, Default)]
pub(crate) struct FutureFailures {
    /// When this DC first saw each failure, by connection and recorded time.
    first_seen_s: BTreeMap<(String, i64), i64>,
}

impl FutureFailures {
    /// Dates each such failure of a stopped connection to the first input that had it.
    pub(crate) fn backdate(&mut self, input: &mut Document, notable: &Notable, now_s: i64) {
        let earlier = std::mem::take(&mut self.first_seen_s);
        let mut changes = Vec::new();
        for connection in notable.histories(input.root()).filter(|it| is_stopped_connection(*it)) {
            for (element, attribute) in failure_times(connection) {
                let recorded_s = element.attr(attribute).and_then(|time| time.trim().parse().ok());
                let Some(recorded_s) = recorded_s else { continue };
                let key = (connection.id().to_owned(), recorded_s);
                let seen_s = earlier.get(&key).map_or(now_s, |seen_s| now_s.min(*seen_s));
                if seen_s < recorded_s {
                    self.first_seen_s.insert(key, seen_s);
                    changes.push((element.id(), attribute, seen_s));
                }
            }
        }
        for (element, attribute, seen_s) in changes {
            set(input, element, attribute, &seen_s.to_string());
        }
    }
}

fn is_stopped_connection(history: History<'_>) -> bool {
    history.is_connection()
        && history.last_action().is_some_and(|last| last.is_success_of(&Task::Stop))
}

/// The history entry and the node attributes that hold the time of a connection's last failure.
fn failure_times(connection: History<'_>) -> Vec<(NodeRef<'_>, &'static str)> {
    let Some((failure, host)) = connection.last_failure().zip(connection.node()) else {
        return Vec::new();
    };
    let prefix = format!("last-failure-{}#", connection.id());
    let pairs = host.attributes(|name| name.starts_with(&prefix));
    pairs.map(|pair| (pair, "value")).chain([(failure.0, "last-rc-change")]).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failure_in_the_future_counts_from_its_first_input() {
        let cib = |last: &str, time: i64| {
            let text = format!(
                "<cib><status><node_state><transient_attributes><nvpair \
                 name='last-failure-far#monitor_9' value='{time}'/></transient_attributes><lrm>\
                 <lrm_resources><lrm_resource id='far' provider='pacemaker' type='remote'>\
                 <lrm_rsc_op id='far_last_failure_0' interval='9' last-rc-change='{time}'/>\
                 <lrm_rsc_op operation='{last}' interval='0' rc-code='0'/></lrm_resource>\
                 </lrm_resources></lrm></node_state></status></cib>"
            );
            Document::parse(text.as_bytes()).expect("XML")
        };
        let mut failures = FutureFailures::default();
        for (last, recorded, now, expected) in [
            ("stop", 90, 100, 90),
            ("start", 500, 100, 500),
            ("stop", 500, 110, 110),
            ("stop", 500, 130, 110),
            ("stop", 500, 600, 110),
            ("stop", 900, 610, 610),
        ] {
            let mut input = cib(last, recorded);
            let notable = Notable::of(&input);
            failures.backdate(&mut input, &notable, now);
            let form = ha_xml::Form::default();
            assert_eq!(input.to_text(form), cib(last, expected).to_text(form), "at {now}");
        }
    }
}
