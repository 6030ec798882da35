//! [PLAN-19] Cases with a lease on the ticket.

use super::*;

/// `a` and `db` need the ticket, whose lease has ended when the actions follow.
fn expired(actions: &[Action]) -> Case {
    let mut case = case(&[&[Action::LeaseTicketS(3)], actions].concat());
    let needs_ticket = |rsc: &str| Constraint::Ticket { rsc: rsc.into(), loss_policy: "stop" };
    case.config.constraints.extend(["a", "db"].map(needs_ticket));
    case
}

fn runs_a(case: &Case) -> bool {
    let mut driver = Driver::new(case, &case.config, TraceRetention::Hash);
    assert_eq!(driver.run(case).err().map(|it| it.text), None, "{:#?}", driver.story);
    !driver.truth.serving("a", Role::Started).is_empty()
}

#[test]
fn nothing_is_recovered_on_an_expired_lease_until_the_next_grant() {
    assert!(runs_a(&expired(&[])));
    for fault in [crash(), Action::PowerOff(N1)] {
        assert!(!runs_a(&expired(std::slice::from_ref(&fault))), "{fault:?}");
        assert!(runs_a(&expired(&[fault, Action::GrantTicket(true)])));
    }
}

#[test]
fn a_start_that_was_planned_during_the_lease_does_not_begin_after_it() {
    let mut case = expired(&[]);
    case.config.resources[1].members[0].duration_ms = 15_000;
    let needs_ticket = Constraint::Ticket { rsc: "b".into(), loss_policy: "stop" };
    case.config.constraints.extend([needs_ticket, Constraint::Order(Order::starts("b", "a"))]);
    assert!(!runs_a(&case));
}

#[test]
fn a_start_after_the_lease_is_caught() {
    let mut case = expired(&[crash()]);
    let mut installed = case.config.clone();
    installed.constraints.retain(|it| !matches!(it, Constraint::Ticket { .. }));
    // Without the constraints, the resources also start before the first grant.
    case.steps[0].0 = Trigger::InState("S_INTEGRATION");
    assert_caught(Checker::Ticket, &case, &installed);
}
