//! Attribute alerts: the writer has the executor run the configured alert agents for each value
//! that it writes [ATTR-13].

mod executor;

use std::collections::BTreeSet;

use agents::alerts::{Alert, Event, Timestamp, ZoneName, alert_invocations, unpack, validity};
use ha_xml::Document;
use messaging::ipc::Codec;
use pcmk_proto::cib::Incoming;
use pcmk_types::time::{LocalClock, Time};
use rules::{Findings, RuleInput};
use sansio::edge::{Input, Level};
use sansio::{Mono, NoJob, Now};

use crate::cib_link::CibLink;
use crate::cib_notification::ALERTS_PATH;
use crate::outputs::Outputs;
use crate::peers::ClusterLink;
use crate::table::Value;
use executor::ExecutorLink;

pub(crate) struct Alerts {
    configured: Vec<Alert>,
    /// If the alerts depend on rules: the CIB manager's reply, and when to evaluate it again.
    with_rules: Option<(Document, Mono)>,
    /// The pending queries for the CIB's `alerts` section.
    config_calls: BTreeSet<i32>,
    zone_name: Option<ZoneName>,
    executor: ExecutorLink,
}

impl Alerts {
    /// Creates an instance without alerts. Its connections to the executor use the numbers after
    /// `first_conn`.
    pub(crate) fn new(codec: Codec, first_conn: u64) -> Self {
        Self {
            configured: Vec::new(),
            with_rules: None,
            config_calls: BTreeSet::new(),
            zone_name: None,
            executor: ExecutorLink::new(codec, first_conn),
        }
    }

    pub(crate) fn set_zone_name(&mut self, zone_name: ZoneName) {
        self.zone_name = Some(zone_name);
    }

    pub(crate) fn query_config(&mut self, cib: &mut CibLink, now: Now) {
        self.config_calls.extend(cib.query(now, ALERTS_PATH));
    }

    /// Handles the result of a CIB call if it was a query for the `alerts` section, and returns
    /// whether it was.
    pub(crate) fn on_config_result(
        &mut self,
        out: &mut Outputs,
        now: Now,
        call: i32,
        reply: Option<&Document>,
    ) -> bool {
        if !self.config_calls.remove(&call) {
            return false;
        }
        // A timeout or a lost connection does not mean that there are no alerts.
        let Some(reply) = reply else { return true };
        for issue in self.evaluate(now, reply).issues {
            out.log(Level::Warning, issue.text);
        }
        true
    }

    fn evaluate(&mut self, now: Now, reply: &Document) -> Findings {
        let section = Incoming(reply.root()).output().filter(|section| section.is("alerts"));
        let (time, mut findings) = (local_time(now), Findings::default());
        self.configured = section
            .map(|section| unpack(section, &RuleInput::at(time), &mut findings))
            .unwrap_or_default();
        let valid_for = section.and_then(|section| validity(section, &findings, time.epoch_s()));
        self.with_rules = valid_for.map(|duration| (reply.clone(), now.mono + duration));
        findings
    }

    /// Runs the alerts for a value whose write was just sent to the CIB manager.
    pub(crate) fn on_value_written(
        &mut self,
        out: &mut Outputs,
        now: Now,
        cluster: &ClusterLink,
        name: &str,
        value: &Value,
    ) {
        if let Some((reply, _)) = self.with_rules.take_if(|(_, until)| *until <= now.mono) {
            self.evaluate(now, &reply);
        }
        // A node's controller deletes `shutdown` when it starts, although it has no such value.
        if self.configured.is_empty() || !value.was_set {
            return;
        }
        let (id, current) = (cluster.node_id_of(value).unwrap_or(0), value.current.as_deref());
        let event = Event::Attribute { node: &value.host, id, name, value: current };
        let microseconds = now.wall.0.rem_euclid(1_000_000_000) / 1000;
        let timestamp = Timestamp {
            time: local_time(now),
            microseconds: u32::try_from(microseconds).unwrap_or(0),
            zone: &agents::alerts::zone_abbreviation(local_time(now), self.zone_name),
        };
        for invocation in alert_invocations(&self.configured, &event, &timestamp) {
            out.log(Level::Info, invocation.log_line(&event));
            self.executor.submit(out, &invocation);
        }
    }

    /// Handles an input from the executor, or returns any other input.
    pub(crate) fn handle_input(
        &mut self,
        out: &mut Outputs,
        now: Now,
        input: Input<NoJob>,
    ) -> Option<Input<NoJob>> {
        self.executor.handle_input(out, now, input)
    }

    pub(crate) fn poll_timeout(&self) -> Option<Mono> {
        self.executor.poll_timeout()
    }

    pub(crate) fn handle_timeout(&mut self, out: &mut Outputs, now: Now) {
        self.executor.handle_timeout(out, now);
    }
}

fn local_time(now: Now) -> Time {
    let epoch_s = now.wall.0.div_euclid(1_000_000_000);
    Time::at(LocalClock { epoch_s, utc_offset_s: now.utc_offset_s })
}
