//! Transactions.

use ha_xml::{Document, Form, patchset};

use super::{NEWEST, cib, code, element};
use crate::{Call, CallOptions, Cib, Operation, Outcome};

fn command(operation: &str, section: &str, input: &str) -> String {
    format!(
        "<cib_command cib_op='{operation}' cib_section='{section}' cib_callopt='1024'>\
         <cib_calldata>{input}</cib_calldata></cib_command>"
    )
}

fn commit(cib: &mut Cib, commands: &[String]) -> Outcome {
    commit_with(cib, commands, CallOptions::NONE)
}

fn commit_with(cib: &mut Cib, commands: &[String], options: CallOptions) -> Outcome {
    let before = cib.document().to_text(Form::FORMATTED);
    let input = element(&format!("<cib_transaction>{}</cib_transaction>", commands.concat()));
    let call = Call {
        input: Some(input.root()),
        options,
        stamp: "now",
        newest_schema: NEWEST,
        ..Call::new(Operation::CommitTransaction)
    };
    let outcome = cib.perform(&call);
    if !outcome.is_ok() {
        assert_eq!(cib.document().to_text(Form::FORMATTED), before, "not all or nothing");
    }
    outcome
}

#[test]
fn each_request_is_counted_and_then_the_whole() {
    let mut cib = cib();
    let mut copy = cib.document().snapshot();
    let outcome = commit(
        &mut cib,
        &[
            command("cib_create", "nodes", "<node id='3' uname='carol'/>"),
            command("cib_modify", "nodes", "<node id='3' uname='caro'/>"),
            command("cib_modify", "status", "<node_state id='1' join='x'/>"),
        ],
    );
    assert!(outcome.is_ok() && outcome.configuration_changed, "{:?}", outcome.reason);
    // Two increments for the nodes, and one for the transaction.
    assert_eq!(cib.version().0, [1, 8, 0]);
    let patch = outcome.patch.unwrap();
    patchset::apply(&mut copy, patch.root(), patchset::ApplyChecks { version: true, digest: None })
        .unwrap();
    let filtered = |document: &Document| document.to_text(Form::UNFORMATTED.filtered());
    assert_eq!(filtered(&copy), filtered(cib.document()));
    assert_eq!(patch.root().elements().filter(|c| c.is("change")).count(), 3);
}

#[test]
fn a_request_that_fails_takes_all_with_it() {
    let mut cib = cib();
    assert!(cib.validate(NEWEST).is_ok());
    let fine = command("cib_create", "resources", "<primitive id='q' class='lsb' type='x'/>");
    let wrong = command("cib_create", "resources", "<primitive id='q' class='lsb' type='x'/>");
    let outcome = commit(&mut cib, &[fine.clone(), wrong]);
    assert_eq!(code(&outcome), -17);
    assert!(outcome.reason.unwrap().starts_with("request 2 of the transaction: "));
    let invalid = command("cib_modify", "nodes", "<node id='1' color='red'/>");
    assert_eq!(code(&commit(&mut cib, &[fine.clone(), invalid])), -203);
    // The cache of IDs was rolled back too, so `q` is unused.
    assert_eq!(code(&commit(&mut cib, &[fine])), 0);
    let again =
        command("cib_create", "constraints", "<rsc_location id='q' rsc='p' node='n' score='1'/>");
    assert_eq!(code(&commit(&mut cib, &[again])), -203, "q is taken");
}

#[test]
fn changes_that_cancel_out_still_raise_the_version() {
    let mut cib = cib();
    let outcome = commit(
        &mut cib,
        &[
            command("cib_create", "nodes", "<node id='3' uname='carol'/>"),
            command("cib_delete", "nodes", "<node id='3'/>"),
        ],
    );
    assert!(outcome.is_ok());
    // Only the epoch differs from before, which counts as a status update.
    assert_eq!(cib.version().0, [1, 7, 1]);
    assert!(outcome.configuration_changed, "the epoch is kept on disk");
}

#[test]
fn only_operations_on_the_cib_fit_in() {
    let mut cib = cib();
    for (operation, expected) in
        [("cib_query", -95), ("cib_commit_transact", -95), ("cib_sync", -95), ("cib_explode", -22)]
    {
        assert_eq!(code(&commit(&mut cib, &[command(operation, "nodes", "")])), expected);
    }
    let to_one = command("cib_bump", "", "").replace("<cib_command", "<cib_command cib_host='n1'");
    assert_eq!(code(&commit(&mut cib, &[to_one])), -95);
    let mut call = Call::new(Operation::CommitTransaction);
    assert_eq!(code(&cib.perform(&call)), -201);
    let input = element("<cib_command/>");
    call.input = Some(input.root());
    assert_eq!(code(&cib.perform(&call)), -201);
}

#[test]
fn an_empty_transaction_changes_nothing() {
    let mut cib = cib();
    let outcome = commit(&mut cib, &[]);
    assert!(outcome.is_ok() && !outcome.changed && outcome.patch.is_none());
    let same = command("cib_modify", "nodes", "<node id='1' uname='alice'/>");
    assert!(!commit(&mut cib, &[same]).changed);
    let dry = command("cib_modify", "nodes", "<node id='1' uname='x'/>").replace("1024", "512");
    let outcome = commit(&mut cib, &[dry]);
    assert!(outcome.is_ok() && !outcome.changed);
    let real = command("cib_modify", "nodes", "<node id='1' uname='x'/>");
    let before = cib.document().snapshot();
    let outcome = commit_with(&mut cib, &[real], CallOptions::DRY_RUN);
    assert!(outcome.is_ok() && outcome.patch.is_some() && !outcome.changed);
    assert!(cib.document().same_as(&before));
}

#[test]
fn expressions_are_bounded_together() {
    let request = command("cib_delete", "//*/nothing", "<x/>").replace("'1024'", "'1026'");
    let requests = |number: usize| {
        let commands = request.repeat(number);
        element(&format!("<cib_transaction>{commands}</cib_transaction>"))
    };
    let with_budget = |number: usize, steps: u64| {
        let (input, budget) = (requests(number), std::cell::Cell::new(steps));
        let call = Call {
            input: Some(input.root()),
            budget: Some(&budget),
            newest_schema: NEWEST,
            ..Call::new(Operation::CommitTransaction)
        };
        cib().perform(&call)
    };
    let nodes = cib().document().count() as u64;
    assert_eq!(code(&with_budget(10, 100 * nodes)), 0);
    let outcome = with_budget(200, 100 * nodes);
    assert_eq!(code(&outcome), -62, "{:?}", outcome.reason);
    assert!(outcome.reason.is_some_and(|why| why.contains("too many steps")));
}
