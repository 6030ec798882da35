//! XPath requests that must fail rather than do something else.

use super::{cib, code, element, run_with};
use crate::{Call, CallOptions, Operation};

const EINVAL: i32 = -22;
const EMSGSIZE: i32 = -90;

fn call(operation: Operation, xpath: &str) -> Call<'_> {
    let options = CallOptions::XPATH.union(CallOptions::MULTIPLE);
    Call { section: Some(xpath), options, ..Call::new(operation) }
}

#[test]
fn an_attribute_match_does_not_delete_or_replace_its_element() {
    for operation in [Operation::Delete, Operation::Replace] {
        for xpath in ["//primitive/@type", "//node | //@uname"] {
            let outcome = run_with(&mut cib(), "<x/>", |_| call(operation, xpath));
            assert_eq!(code(&outcome), EINVAL, "{xpath}");
            assert_eq!(code(&cib().admit(&call(operation, xpath)).unwrap_err()), EINVAL);
        }
    }
    assert!(cib().admit(&call(Operation::Delete, "//@uname/..")).is_ok());
    let answer = cib().query(&call(Operation::Query, "//primitive/@type")).answer.unwrap();
    assert_eq!(answer.root().xml_id(), Some("p"));
}

#[test]
fn a_transaction_is_admitted_by_its_requests() {
    let transaction = element(&format!(
        "<cib_transaction><cib_command cib_op='cib_delete' cib_section='//@uname' \
         cib_callopt='{}'/></cib_transaction>",
        CallOptions::XPATH.bits()
    ));
    let commit =
        Call { input: Some(transaction.root()), ..Call::new(Operation::CommitTransaction) };
    assert_eq!(code(&cib().admit(&commit).unwrap_err()), EINVAL);
}

#[test]
fn a_request_that_a_peer_admitted_is_executed_as_pacemaker_executes_it() {
    let mut cib = cib();
    let request = Call { admitted: true, ..call(Operation::Delete, "//primitive/@type") };
    assert_eq!(code(&cib.perform(&request)), 0);
    assert_eq!(cib.document().by_id("p").count(), 0);
}

#[test]
fn a_long_union_matches_and_an_exceeded_limit_is_an_error() {
    let mut cib = cib();
    let union: String = (0..1000).map(|n| format!("//primitive[@id='r{n}']|")).collect();
    assert_eq!(code(&cib.perform(&call(Operation::Delete, &format!("{union}//primitive")))), 0);
    assert_eq!(cib.document().by_id("p").count(), 0);
    let deep = format!("{}//node{}", "(".repeat(200), ")".repeat(200));
    for operation in [Operation::Query, Operation::Modify, Operation::Delete] {
        assert_eq!(code(&cib.perform(&call(operation, &deep))), EMSGSIZE);
    }
}

#[test]
fn a_deletion_with_an_invalid_expression_does_not_report_success() {
    for xpath in ["//node[", "count(//node)"] {
        assert_eq!(code(&cib().perform(&call(Operation::Delete, xpath))), EINVAL, "{xpath}");
    }
}
