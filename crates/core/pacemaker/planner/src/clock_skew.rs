//! Dates a failure by when the DC first saw it, where its node's clock would distort a timeout.
//!
//! Other failures keep their times. A new DC sees every failure for the first time, so expired
//! ones would return. The scheduler also orders a monitor's success and failure by their times.

use std::collections::BTreeMap;

use cib_status::{Entry, History, set};
use ha_xml::{Document, NodeRef};
use pcmk_types::{Task, ocf};

use crate::expiry;
use crate::notable::Notable;

/// Remembers when this DC first saw each failure, until an input lacks it.
#[derive(Debug, Default)]
pub(crate) struct SeenFailures {
    first_seen_s: BTreeMap<FailureId, i64>,
}

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
enum FailureId {
    /// [REM-19] The failure of a stopped connection. If its host's clock was an hour ahead,
    /// `reconnect_interval` would keep the node disconnected for that hour.
    Connection { resource: String, recorded_s: i64 },
    /// [PLAN-13] A probe that returned "invalid parameter" or "not installed", and that no action
    /// has followed. The scheduler repeats it once it has expired. If the node's clock is behind,
    /// each new result would have expired on arrival, and would abort the transition.
    MaskedProbe { node: String, resource: String, transition_key: Option<String> },
}

impl SeenFailures {
    /// Dates a connection's failure no later, and a masked probe no earlier, than the first input
    /// that had it.
    pub(crate) fn correct_times(&mut self, input: &mut Document, notable: &Notable, now_s: i64) {
        let earlier = std::mem::take(&mut self.first_seen_s);
        let mut first_seen_s = |id: FailureId| {
            let seen_s = earlier.get(&id).map_or(now_s, |seen_s| now_s.min(*seen_s));
            self.first_seen_s.insert(id, seen_s);
            seen_s
        };
        let (mut ahead, mut behind) = (Vec::new(), Vec::new());
        for history in notable.histories(input.root()) {
            if is_stopped_connection(history) {
                for (element, attribute) in failure_times(history) {
                    let time = element.attr(attribute).unwrap_or_default();
                    let Ok(recorded_s) = time.trim().parse::<i64>() else { continue };
                    let resource = history.id().to_owned();
                    let seen_s = first_seen_s(FailureId::Connection { resource, recorded_s });
                    if seen_s < recorded_s {
                        ahead.push((element.id(), attribute, seen_s));
                    }
                }
            } else if let Some(probe) = masked_probe(history) {
                let seen_s = first_seen_s(probe);
                // A failure is recorded twice, as `_last_failure_0` and as `_last_0`.
                let copies = history.entries().filter(|entry| {
                    is_masked(*entry) && entry.changed_s().is_some_and(|time_s| time_s < seen_s)
                });
                behind.extend(copies.map(|entry| (entry.0.id(), seen_s)));
            }
        }
        for (element, attribute, seen_s) in ahead {
            set(input, element, attribute, &seen_s.to_string());
        }
        for (entry, seen_s) in behind {
            expiry::advance(input, entry, seen_s);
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

fn masked_probe(history: History<'_>) -> Option<FailureId> {
    let probe = history.last_action().filter(|it| is_masked(*it))?;
    Some(FailureId::MaskedProbe {
        node: history.node()?.id().to_owned(),
        resource: history.id().to_owned(),
        transition_key: probe.transition_key().map(str::to_owned),
    })
}

fn is_masked(entry: Entry<'_>) -> bool {
    entry.is_probe() && matches!(entry.rc(), Some(ocf::INVALID_PARAM | ocf::NOT_INSTALLED))
}

#[cfg(test)]
mod tests {
    use sched_model::UnpackOptions;

    use super::*;
    use crate::Planner;

    /// The attributes of a result that its node has dated 77.
    fn result(task: &str, call: u32, rc: i32) -> String {
        format!(
            "operation='{task}' interval='0' call-id='{call}' rc-code='{rc}' op-status='0' \
             transition-key='4:{call}:7:dc' last-rc-change='77'"
        )
    }

    /// The times of the two entries in the scheduler's input.
    fn times(planner: &mut Planner, failure: &str, last: &str, now: i64) -> Vec<i64> {
        let cib = format!(
            "<cib><configuration/><status><node_state id='2' uname='n2' in_ccm='5' crmd='5' \
             join='member' expected='member'><lrm><lrm_resources><lrm_resource id='web'>\
             <lrm_rsc_op id='web_last_failure_0' {failure}/><lrm_rsc_op id='web_last_0' {last}/>\
             </lrm_resource></lrm_resources></lrm></node_state></status></cib>"
        );
        let cib = Document::parse(cib.as_bytes()).expect("XML");
        let input = planner.prepare(cib, UnpackOptions { now, ..UnpackOptions::default() });
        Entry::all_in(input.cib.root()).filter_map(Entry::changed_s).collect()
    }

    /// [PLAN-13]
    #[test]
    fn a_masked_probe_ages_from_its_first_input() {
        for rc in [ocf::INVALID_PARAM, ocf::NOT_INSTALLED] {
            let mut planner = Planner::default();
            for (call, now, expected) in [(4, 50, 77), (5, 500, 500), (5, 600, 500), (6, 601, 601)]
            {
                let probe = result("monitor", call, rc);
                assert_eq!(
                    times(&mut planner, &probe, &probe, now),
                    [expected; 2],
                    "{rc} at {now}"
                );
            }
        }
    }

    #[test]
    fn a_masked_probe_before_a_start_keeps_its_time() {
        let (probe, start) =
            (result("monitor", 5, ocf::NOT_INSTALLED), result("start", 7, ocf::OK));
        assert_eq!(times(&mut Planner::default(), &probe, &start, 500), [77; 2]);
    }

    /// [REM-19]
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
        let mut failures = SeenFailures::default();
        for (last, recorded, now, expected) in [
            ("stop", 90, 100, 90),
            ("start", 500, 100, 500),
            ("stop", 500, 110, 110),
            ("stop", 500, 130, 110),
            ("stop", 500, 600, 110),
            ("stop", 900, 610, 610),
            // The DC's clock steps back past a failure that was not in its future.
            ("stop", 700, 800, 700),
            ("stop", 700, 650, 650),
            ("stop", 700, 660, 650),
        ] {
            let mut input = cib(last, recorded);
            let notable = Notable::of(&input);
            failures.correct_times(&mut input, &notable, now);
            let form = ha_xml::Form::default();
            assert_eq!(input.to_text(form), cib(last, expected).to_text(form), "at {now}");
        }
    }
}
