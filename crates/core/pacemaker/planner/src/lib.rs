//! Prepares the scheduler's input, for the DC and for every tool that predicts the DC's actions.
//!
//! The scheduler takes a missing history entry for "stopped". The planner corrects the status
//! section where that would be wrong, and adds [`Hold`]s for what is in doubt. The scheduler
//! blocks the held actions, so that every tool can name their reasons. [`Guard`] is a second
//! barrier, for the DC's dispatch. `docs/spec/planner.md` has the requirements.
//!
//! [`simulation`] predicts the CIB that results from an event or from a transition.

mod absences;
mod attempts;
mod clock_skew;
mod connection_hosts;
mod corrections;
mod doubts;
mod expiry;
mod guard;
mod guests;
mod late_arrivals;
mod leases;
mod lost_probes;
mod members;
mod migrations;
mod notable;
mod parameters;
mod pending;
mod placeholders;
mod reach;
mod readdressed;
mod remotes;
mod requests;
pub mod simulation;
mod status;
mod stranded;
mod superseded;
mod unlisted;
mod unprobed;
mod unprobed_targets;
mod unreachable;
mod unseen;
mod unseen_guests;
mod version;

use std::collections::BTreeSet;
use std::sync::Arc;

pub use cib_status::{Held, Hold};
use cib_status::{History, NodeState, Verdict};
use ha_xml::Document;
use pcmk_types::boolean::is_true;
use sched_model::UnpackOptions;
use sched_model::options::ClusterOptions;
use sched_model::role::NoQuorumPolicy;
use sched_model::rules::RuleContext;

pub use self::absences::Absence;
pub use self::attempts::Attempt;
pub use self::doubts::Doubts;
pub use self::guard::{Guard, Holder};
pub use self::guests::containers as guest_containers;
pub use self::late_arrivals::{PendingMigration, Source};
use self::notable::Notable;
pub use self::pending::{busy_resources, pending_actions};
pub use self::status::{carried_claim, is_lost, may_be_active, may_be_promoted};
pub use self::stranded::Removal;
pub use self::unlisted::unlisted_nodes;
pub use self::version::dc_version;

/// The mutations of the specification.
pub const MUTANTS: &[&str] = &[
    "CTRL-40/remove",
    "CTRL-40/weaken",
    "CTRL-43/remove",
    "CTRL-43/weaken",
    "CTRL-44/remove",
    "CTRL-44/weaken",
    "CTRL-45/remove",
    "CTRL-45/weaken",
    "CTRL-52/remove",
    "CTRL-52/weaken",
    "PLAN-1/remove",
    "PLAN-1/weaken",
    "PLAN-4/remove",
    "PLAN-4/weaken",
    "PLAN-8/remove",
    "PLAN-8/weaken",
    "PLAN-9/remove",
    "PLAN-9/weaken",
    "PLAN-15/remove",
    "PLAN-15/weaken",
    "PLAN-19/remove",
    "PLAN-19/weaken",
    "REM-8/remove",
    "REM-8/weaken",
    "REM-16/remove",
    "REM-16/weaken",
    "REM-36/remove",
    "REM-36/weaken",
    "REM-38/remove",
    "REM-38/weaken",
];

/// A scheduler input, and what the DC needs to execute the resulting graph.
#[derive(Debug)]
pub struct Input {
    /// The corrected CIB, with the holds.
    pub cib: Document,
    /// What is unknown about nodes.
    pub doubts: Doubts,
    /// The resources that may be active.
    pub guard: Guard,
    /// Whether a probe has yet to verify a claim.
    pub has_claims: bool,
    /// The remote nodes whose states must get the attribute `NodeState::ADDED`.
    pub added_remotes: Vec<String>,
}

/// The planner of one DC. It remembers what the earlier inputs of that DC have shown.
#[derive(Debug, Default)]
pub struct Planner {
    unseen: unseen::UnseenRemotes,
    failures: clock_skew::SeenFailures,
    permitted: reach::Permitted,
    requests: requests::Requests,
    notable: Notable,
    /// The instances that the guard has found in the way of an action.
    contradicted: Vec<corrections::Contradicted>,
}

impl Planner {
    /// [PLAN-2] Records that the DC has requested a start or promotion on a remote node, and has had
    /// no success reported. The CIB may lack even its pending entry.
    pub fn note_unconfirmed(&mut self, node: &str, rsc: &str) {
        self.permitted.allow(node, rsc);
        self.requests.note_unconfirmed(node, rsc);
    }

    /// [REM-38] Sets the IDs of the cluster nodes that have listed their pending actions at the join.
    pub fn set_complete_hosts(&mut self, ids: BTreeSet<String>) {
        self.requests.set_complete_hosts(ids);
    }

    /// Turns a CIB into the scheduler's input.
    pub fn prepare(&mut self, cib: Document, unpack_options: UnpackOptions) -> Input {
        let options = options_of(&cib, unpack_options);
        self.notable.update(&cib);
        // [PLAN-22] The corrections both hide and add claims.
        let had_claims = self.has_claims(&cib);
        let (mut input, doubts) = self.correct_histories(cib, unpack_options, &options);
        self.notable.update(&input);
        let guard = Guard::read(input.root(), &self.notable, options.fencing_enabled);
        self.contradicted.retain(|it| guard.has(&it.holder));
        corrections::present_as_failed(&mut input, &mut self.contradicted);
        self.complete(&mut input, unpack_options, &doubts);
        let has_claims = had_claims || self.has_claims(&input);
        let added_remotes = self.unseen.unrecorded(input.root());
        Input { cib: input, doubts, guard, has_claims, added_remotes }
    }

    fn has_claims(&self, cib: &Document) -> bool {
        let mut histories = self.notable.histories(cib.root());
        histories.any(|history| history.last().is_some_and(|entry| entry.claim().is_some()))
    }

    fn correct_histories(
        &mut self,
        mut cib: Document,
        unpack_options: UnpackOptions,
        options: &ClusterOptions,
    ) -> (Document, Doubts) {
        unlisted::restore_entries(&mut cib);
        if trusts_unseen(options) {
            corrections::drop_attribute_only_states(&mut cib);
        }
        let lacks_quorum = !is_true(cib.root().attr("have-quorum"));
        let is_frozen = options.no_quorum == NoQuorumPolicy::Freeze && lacks_quorum;
        let mut unseen = self.unseen.update(cib.root());
        unseen.retain(|_| fences_unseen(options));
        self.notable.update(&cib);
        let has_migrations = self
            .notable
            .histories(cib.root())
            .flat_map(History::entries)
            .any(|entry| entry.task().is_migration());
        let mut doubts = self.read_doubts(&cib, unpack_options, options, unseen);
        if options.fencing_enabled && !is_frozen {
            doubts.add_holds(lost_probes::holds(cib.root(), &self.notable));
        }
        if options.fencing_enabled {
            doubts.add_holds(late_arrivals::holds(cib.root(), &self.notable, &doubts));
        }
        if fences_unseen(options) {
            let constraints = reach::Constraints::new(&cib, unpack_options);
            doubts.add_holds(unseen_guests::holds(cib.root(), &self.notable, &constraints));
        }
        doubts.add_holds(self.unseen.holds_for_deleted());
        doubts.add_holds(stranded::holds(cib.root(), &doubts, options.fencing_enabled));
        let mut input = cib;
        superseded::present_as_claims(&mut input, doubts.superseded());
        corrections::drop_unfinished_shutdowns(&mut input, &doubts);
        corrections::drop_idle_histories(&mut input, &doubts);
        corrections::drop_ended_connections(&mut input);
        unprobed::present_as_unseen(&mut input, &doubts);
        if is_frozen {
            corrections::discount_failed_probes(&mut input);
        }
        // Each of these corrections reads the whole history.
        if has_migrations {
            correct_migrations(&mut input, options, lacks_quorum);
        }
        self.notable.update(&input);
        late_arrivals::claim_on_targets(&mut input, &self.notable, &doubts);
        if is_frozen {
            doubts.hold_fencing_of(&connection_hosts::contested(input.root(), &doubts));
        } else if lacks_quorum
            && options.fencing_enabled
            && options.no_quorum != NoQuorumPolicy::Ignore
        {
            doubts.hold_fencing_of(&connection_hosts::hosted_elsewhere(input.root(), &doubts));
        }
        (input, doubts)
    }

    fn read_doubts(
        &mut self,
        cib: &Document,
        unpack_options: UnpackOptions,
        options: &ClusterOptions,
        unseen: BTreeSet<String>,
    ) -> Doubts {
        let Self { notable, permitted, requests, .. } = self;
        let needs_quorum =
            !matches!(options.no_quorum, NoQuorumPolicy::Freeze | NoQuorumPolicy::Ignore);
        requests.update(
            cib.root(),
            notable,
            needs_quorum && is_true(cib.root().attr("have-quorum")),
        );
        Doubts::read(cib, notable, unpack_options, unseen, permitted, requests)
    }

    /// Adjusts times and digests, also those of the entries that the corrections have added, and
    /// writes the holds into the input.
    fn complete(&mut self, input: &mut Document, unpack_options: UnpackOptions, doubts: &Doubts) {
        self.notable.update(input);
        expiry::postpone(input, &self.notable, unpack_options.now);
        corrections::share_restart_digests(input, &self.notable);
        self.failures.correct_times(input, &self.notable, unpack_options.now);
        doubts.verdict().write(input);
    }

    /// [PLAN-5] Makes the next graphs stop or fence an instance that the guard has found in the
    /// way. Returns false if the last graph should have done that already.
    pub fn contradict(&mut self, holder: Holder) -> bool {
        let is_new = self.contradicted.iter().all(|it| it.holder != holder);
        self.contradicted.extend(is_new.then(|| corrections::Contradicted::new(holder)));
        is_new
    }
}

fn correct_migrations(input: &mut Document, options: &ClusterOptions, lacks_quorum: bool) {
    // This compares the recorded times, which the later corrections change.
    if !options.fencing_enabled && !options.shutdown_lock {
        migrations::assume_left_unfenced_source(input);
    }
    connection_hosts::drop_finished(input);
    unprobed_targets::assume_reached(input);
    unprobed_targets::continue_on_claimed(input);
    migrations::drop_stale_migrate_from(input);
    migrations::settle_unanswered(input);
    migrations::drop_unfinished_on_source(input);
    migrations::assume_started_on_target(input);
    if lacks_quorum && options.no_quorum != NoQuorumPolicy::Ignore {
        migrations::suspend_until_fencing(input);
    }
}

/// The input from which a tool predicts the DC's actions. A saved input is returned unchanged.
pub fn predicted(cib: &Document, unpack_options: UnpackOptions) -> Document {
    if is_saved_input(cib) {
        return cib.snapshot();
    }
    let mut planner = Planner::default();
    let mut current = cib.snapshot();
    for attempt in Attempt::find(&current, |_| true) {
        attempt.show_as_stop(&mut current);
    }
    let (mut input, doubts) =
        planner.correct_histories(current, unpack_options, &options_of(cib, unpack_options));
    planner.complete(&mut input, unpack_options, &doubts);
    input
}

/// As [`predicted`], but only if the input has a hold.
pub fn predicted_if_held(cib: &Document, unpack_options: UnpackOptions) -> Option<Document> {
    Some(predicted(cib, unpack_options))
        .filter(|input| !Verdict::read(input.root()).holds.is_empty())
}

/// The CIB from which a tool shows the status. It has only the corrections that hide nothing.
pub fn observed(cib: &Document, unpack_options: UnpackOptions) -> Document {
    let mut status = cib.snapshot();
    if !is_saved_input(cib) {
        expiry::keep_open_entries(&mut status, &Notable::of(cib), unpack_options.now);
        corrections::drop_ended_connections(&mut status);
        migrations::settle_unanswered(&mut status);
        unlisted::restore_entries(&mut status);
        corrections::reset_shutdowns(&mut status, corrections::is_lost);
        let options = options_of(cib, unpack_options);
        if trusts_unseen(&options) {
            corrections::drop_attribute_only_states(&mut status);
        }
        let unseen = unseen::UnseenRemotes::default().update(cib.root());
        if !unseen.is_empty() && fences_unseen(&options) {
            unprobed::drop_states(&mut status, |node| {
                !node.is_member() && unseen.contains(node.id())
            });
        }
        Verdict::mark_observed(&mut status);
    }
    status
}

/// [REM-34] Whether the state of a node may be removed from the CIB.
pub fn removal(cib: &Document, node: &str, unpack_options: UnpackOptions) -> Removal {
    stranded::removal(cib.root(), node, options_of(cib, unpack_options).fencing_enabled)
}

/// [REM-34] The node states that are the only record of resources that may be active.
pub fn only_records(cib: &Document, unpack_options: UnpackOptions) -> Vec<NodeState<'_>> {
    stranded::only_records(cib.root(), options_of(cib, unpack_options).fencing_enabled).collect()
}

fn fences_unseen(options: &ClusterOptions) -> bool {
    options.fencing_enabled && options.startup_fencing
}

fn trusts_unseen(options: &ClusterOptions) -> bool {
    options.fencing_enabled && !options.startup_fencing
}

fn is_saved_input(cib: &Document) -> bool {
    cib.root().attr("execution-date").is_some()
}

fn options_of(cib: &Document, unpack_options: UnpackOptions) -> ClusterOptions {
    let feature_set =
        unpack_options.feature_set.or(sched_model::feature_set_of(cib).ok()).unwrap_or_default();
    let rule_context = RuleContext {
        now: unpack_options.now,
        utc_offset_s: unpack_options.utc_offset_s,
        feature_set,
        ..RuleContext::default()
    };
    sched_model::options::read(&Arc::new(cib.snapshot()), &rule_context)
}

#[cfg(all(test, debug_assertions))]
#[test]
fn every_mutant_is_found() {
    let rules: [fn(); 17] = [
        migrations::tests::an_earlier_arrival_does_not_answer_a_new_departure,
        corrections::tests::a_failed_probe_counts_as_not_running,
        expiry::tests::a_failure_does_not_expire_before_its_recovery,
        expiry::tests::a_pending_action_does_not_expire,
        guard::tests::a_start_needs_a_vacancy,
        guard::tests::a_lost_node_holds_its_resources_until_it_is_fenced,
        late_arrivals::tests::a_target_is_probed_after_the_end_of_a_migration_that_it_has_stopped,
        leases::tests::an_expired_lease_holds_what_needs_the_ticket,
        members::tests::a_member_without_a_controller_holds_only_what_it_may_run,
        migrations::tests::a_migrating_resource_is_not_started_elsewhere,
        migrations::tests::a_resource_may_run_on_its_lost_target,
        readdressed::tests::a_new_address_is_not_connected_while_resources_may_run_at_the_former,
        remotes::tests::an_unprobed_resource_waits_while_its_remote_node_has_no_host,
        requests::tests::a_resource_waits_if_another_dc_may_have_started_it,
        requests::tests::an_unconfirmed_request_counts_until_the_next_probe,
        unprobed_targets::tests::a_migration_reaches_a_target_without_a_history,
        unprobed::tests::only_an_idle_node_with_missing_probes_is_unseen,
    ];
    for name in MUTANTS {
        sansio::mutant::set(Some(name));
        let is_found = rules.iter().any(|rule| std::panic::catch_unwind(rule).is_err());
        sansio::mutant::set(None);
        assert!(is_found, "{name} survives");
    }
}
