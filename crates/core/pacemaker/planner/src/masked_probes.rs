//! Failed probes that the scheduler treats as "not running".

use std::collections::BTreeMap;

use cib_status::{Entry, nodes};
use ha_xml::Document;
use pcmk_types::ocf;

use crate::expiry;
use crate::notable::Notable;

/// [PLAN-13] Remembers when this DC first saw each probe that returned "invalid parameter" or "not
/// installed". The scheduler repeats such a probe once it has expired. If the node's clock is
/// behind, each new result would have expired on arrival, and would abort the transition.
#[derive(Debug, Default)]
pub(crate) struct MaskedProbes {
    first_seen_s: BTreeMap<ProbeId, i64>,
}

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct ProbeId {
    node: String,
    resource: String,
    transition_key: Option<String>,
}

impl MaskedProbes {
    /// Dates each such probe no earlier than the first input that had it. A probe that another
    /// action has followed keeps its time, so that an expired ban does not return with a new DC.
    pub(crate) fn postdate(&mut self, input: &mut Document, notable: &Notable, now_s: i64) {
        let earlier = std::mem::take(&mut self.first_seen_s);
        let mut changes = Vec::new();
        for node in nodes(input.root()) {
            for history in notable.on(node) {
                let Some(probe) = history.last_action().filter(|it| is_masked(*it)) else {
                    continue;
                };
                let id = ProbeId {
                    node: node.id().to_owned(),
                    resource: history.id().to_owned(),
                    transition_key: probe.transition_key().map(str::to_owned),
                };
                let seen_s = earlier.get(&id).map_or(now_s, |seen_s| now_s.min(*seen_s));
                self.first_seen_s.insert(id, seen_s);
                // A failure is recorded twice, as `_last_failure_0` and as `_last_0`.
                let copies = history.entries().filter(|entry| {
                    is_masked(*entry) && entry.changed_s().is_some_and(|time_s| time_s < seen_s)
                });
                changes.extend(copies.map(|entry| (entry.0.id(), seen_s)));
            }
        }
        for (entry, seen_s) in changes {
            expiry::advance(input, entry, seen_s);
        }
    }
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
}
