//! The connection to the CIB manager, and the feature set that the CIB prescribes.

use std::collections::BTreeSet;

use cib::{CallOptions, Operation};
use ha_xml::Document;
use messaging::ipc::Codec;
use pcmk_proto::cib::session::{self, Call, Session};
use pcmk_proto::cib::{DIFF_NOTIFY, Incoming, REFRESH_NOTIFY};
use pcmk_types::FeatureSet;
use sansio::edge::{Input, Level};
use sansio::{Mono, NoJob, Now};

use crate::outputs::Outputs;

/// The result code of a call that the ACLs deny.
pub(crate) const EACCES: i32 = -13;

const CLIENT_NAME: &str = "attrd";
/// The notifications that the daemon subscribes to. Pacemaker 2.1.5 sends the refresh notification
/// when the CIB has been replaced.
const NOTIFICATIONS: &[&str] = &[DIFF_NOTIFY, REFRESH_NOTIFY];

pub(crate) struct CibLink {
    session: Session,
    /// The feature set that this daemon follows: the CIB's, within the supported range.
    feature_set: FeatureSet,
    feature_limit: FeatureSet,
    /// The pending queries for the CIB's feature set.
    feature_set_calls: BTreeSet<i32>,
}

impl CibLink {
    pub(crate) fn new(codec: Codec, first_conn: u64, feature_limit: FeatureSet) -> Self {
        Self {
            session: Session::new(codec, CLIENT_NAME, NOTIFICATIONS, first_conn),
            feature_set: feature_limit.min(FeatureSet::DEFAULT),
            feature_limit,
            feature_set_calls: BTreeSet::new(),
        }
    }

    pub(crate) fn connect(&mut self) {
        self.session.start();
    }

    pub(crate) fn is_ready(&self) -> bool {
        self.session.is_ready()
    }

    /// Sends a request and returns its call ID, or `None` while there is no connection. Every call
    /// gets a result, even if the connection is lost.
    pub(crate) fn call(&mut self, now: Now, call: Call<'_>) -> Option<i32> {
        self.session.call(now, call)
    }

    /// Queries the local CIB with an XPath expression.
    pub(crate) fn query(&mut self, now: Now, xpath: &str) -> Option<i32> {
        let options = CallOptions::XPATH.union(CallOptions::SCOPE_LOCAL);
        self.call(now, Call { section: Some(xpath), options, ..Call::new(Operation::Query) })
    }

    /// Handles an input from the CIB manager, or returns any other input.
    pub(crate) fn handle_input(&mut self, now: Now, input: Input<NoJob>) -> Option<Input<NoJob>> {
        self.session.try_handle(now, input)
    }

    pub(crate) fn poll_output(&mut self) -> Option<session::Output> {
        self.session.poll_output()
    }

    pub(crate) fn poll_timeout(&self) -> Option<Mono> {
        self.session.poll_timeout()
    }

    pub(crate) fn handle_timeout(&mut self, now: Now) {
        self.session.handle_timeout(now);
    }

    pub(crate) fn feature_set(&self) -> FeatureSet {
        self.feature_set
    }

    /// Requests the CIB's root element, which has the feature set.
    pub(crate) fn query_feature_set(&mut self, now: Now) {
        let options = CallOptions::NO_CHILDREN.union(CallOptions::SCOPE_LOCAL);
        let call = Call { options, ..Call::new(Operation::Query) };
        self.feature_set_calls.extend(self.session.call(now, call));
    }

    /// Handles the result of a CIB call if it was a query for the feature set, and returns whether
    /// it was.
    pub(crate) fn on_feature_set_result(
        &mut self,
        out: &mut Outputs,
        call: i32,
        rc: i32,
        reply: Option<&Document>,
    ) -> bool {
        if !self.feature_set_calls.remove(&call) {
            return false;
        }
        let root = reply.and_then(|reply| Incoming(reply.root()).output());
        match root.and_then(|root| root.attr("crm_feature_set")).map(FeatureSet::parse) {
            Some(feature_set) => {
                self.feature_set =
                    feature_set.in_effect().min(self.feature_limit).max(FeatureSet::LOWEST);
            }
            None => {
                let text = format!("Could not read the feature set from the CIB | rc={rc}");
                out.log(Level::Warning, text);
            }
        }
        true
    }

    #[cfg(all(test, debug_assertions))]
    pub(crate) fn set_feature_set(&mut self, feature_set: FeatureSet) {
        self.feature_set = feature_set;
    }
}
