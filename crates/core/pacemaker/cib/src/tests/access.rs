//! Restricted users, and their attempts to bypass the ACLs.

use ha_xml::{Document, Form};

use super::{code, element};
use crate::{Call, CallOptions, Cib, Operation, Outcome};

/// alice may read the configuration except for one value, and may write the resources and the
/// status of one node. bob has no permissions.
const CIB: &str = r#"<cib crm_feature_set="3.19.6" validate-with="pacemaker-3.9" epoch="5" num_updates="7" admin_epoch="1">
  <configuration>
    <crm_config><cluster_property_set id="o"><nvpair id="o1" name="enable-acl" value="true"/></cluster_property_set></crm_config>
    <nodes><node id="1" uname="n1"/><node id="2" uname="n2"/></nodes>
    <resources>
      <primitive id="p" class="ocf" provider="pacemaker" type="Dummy">
        <instance_attributes id="p-a"><nvpair id="p-secret" name="password" value="swordfish"/></instance_attributes>
      </primitive>
    </resources>
    <constraints/>
    <acls>
      <acl_target id="alice"><role id="r"/></acl_target>
      <acl_target id="bob"/>
      <acl_role id="r">
        <acl_permission id="r1" kind="read" xpath="/cib/configuration"/>
        <acl_permission id="r2" kind="deny" reference="p-secret"/>
        <acl_permission id="r3" kind="write" xpath="/cib/configuration/constraints"/>
        <acl_permission id="r4" kind="write" xpath="/cib/status/node_state[@id='1']"/>
      </acl_role>
    </acls>
  </configuration>
  <status><node_state id="1" uname="n1"/><node_state id="2" uname="n2"/></status>
</cib>"#;

fn cib() -> Cib {
    Cib::parse(CIB.as_bytes()).unwrap()
}

fn perform_as(cib: &mut Cib, user: &str, call: &Call<'_>) -> Outcome {
    let before = cib.document().snapshot();
    let outcome = cib.perform(&Call { user: Some(user), ..*call });
    assert!(outcome.is_ok() || cib.document().same_as(&before), "a refusal changed something");
    outcome
}

fn change(user: &str, operation: Operation, section: Option<&str>, input: &str) -> Outcome {
    let input = element(input);
    let call = Call { section, input: Some(input.root()), ..Call::new(operation) };
    perform_as(&mut cib(), user, &call)
}

fn answer(user: &str, section: Option<&str>, options: CallOptions) -> (i32, String) {
    let call = Call { section, options, ..Call::new(Operation::Query) };
    let outcome = perform_as(&mut cib(), user, &call);
    let text = outcome.answer.as_ref().map(|answer| answer.to_text(Form::UNFORMATTED));
    (code(&outcome), text.unwrap_or_default())
}

pub(super) fn queries_are_answered_from_what_the_user_sees() {
    let (fine, text) = answer("alice", None, CallOptions::NONE);
    assert!(fine == 0 && text.contains("\"p-a\"") && !text.contains("swordfish"), "{text}");
    let (fine, text) = answer("root", None, CallOptions::NONE);
    assert!(fine == 0 && text.contains("swordfish"));
    for expression in
        ["//nvpair[@name='password']", "//nvpair[@value='swordfish']/..", "//*[@id='p-secret']"]
    {
        let (refused, text) = answer("alice", Some(expression), CallOptions::XPATH);
        assert!(refused == -6 && text.is_empty(), "{expression} {text}");
    }
    let (_, text) = answer("alice", Some("//nvpair"), CallOptions::XPATH);
    assert_eq!(text, "<nvpair id=\"o1\" name=\"enable-acl\" value=\"true\"/>");
    for options in [CallOptions::NONE, CallOptions::NO_CHILDREN] {
        assert_eq!(answer("bob", None, options), (-13, String::new()));
    }
    assert_eq!(answer("mallory", Some("nodes"), CallOptions::NONE).0, -13);
}

pub(super) fn changes_are_judged_by_what_they_do() {
    use Operation::{ApplyPatch, Create, Delete, Erase, Modify, Replace};
    let location = "<rsc_location id='l' rsc='p' node='n1' score='1'/>";
    assert_eq!(code(&change("alice", Create, Some("constraints"), location)), 0);
    assert_eq!(code(&change("alice", Modify, Some("status"), "<node_state id='1' join='x'/>")), 0);
    assert_eq!(code(&change("root", Modify, None, "<node id='1' uname='x'/>")), 0);
    let all = CIB.replace("epoch=\"5\"", "epoch=\"6\"");
    let granted = "<acl_permission id='r9' kind='write' xpath='/cib'/>";
    let refused = [
        ("alice", Modify, Some("nodes"), "<node id='1' uname='x'/>".to_owned()),
        ("alice", Modify, Some("constraints"), "<cib><configuration/></cib>".to_owned()),
        ("alice", Modify, Some("status"), "<node_state id='2' join='x'/>".to_owned()),
        (
            "alice",
            Create,
            Some("acls"),
            "<acl_target id='alice2'><role id='r'/></acl_target>".to_owned(),
        ),
        ("alice", Create, Some("nosuch"), "<constraints x='y'/>".to_owned()),
        ("alice", Modify, None, format!("<acl_role id='r'>{granted}</acl_role>")),
        ("alice", Replace, None, "<nodes/>".to_owned()),
        ("alice", Replace, None, all.replace("\"n1\"", "\"nX\"")),
        ("alice", Replace, None, all.replace("swordfish", "guess")),
        ("alice", Delete, None, "<node id='1'/>".to_owned()),
        ("alice", Delete, Some("status"), "<node_state/>".replace('/', " id='2'/")),
        ("alice", Erase, None, "<x/>".to_owned()),
        ("alice", ApplyPatch, None, patch("/cib/configuration/nodes/node[@id='1']")),
        ("bob", Create, Some("constraints"), location.to_owned()),
        ("mallory", Modify, Some("status"), "<node_state id='1' join='x'/>".to_owned()),
    ];
    for (user, operation, section, input) in refused {
        let outcome = change(user, operation, section, &input);
        // A whole CIB that lacks the named section counts as no input.
        let expected = if input.starts_with("<cib><") { -22 } else { -13 };
        assert_eq!(code(&outcome), expected, "{user} {operation:?} {input} {:?}", outcome.reason);
    }
}

fn patch(path: &str) -> String {
    format!(
        "<diff format='2'><version><source admin_epoch='1' epoch='5' num_updates='7'/>\
         <target admin_epoch='1' epoch='6' num_updates='0'/></version>\
         <change operation='delete' path=\"{path}\"/></diff>"
    )
}

/// The requests of a transaction are authorized one by one, and together with the permissions from
/// before the first.
pub(super) fn transactions_lead_no_way_round() {
    let command = |operation: &str, section: &str, input: &str| {
        format!(
            "<cib_command cib_op='{operation}' cib_section='{section}' cib_user='root'>\
             <cib_calldata>{input}</cib_calldata></cib_command>"
        )
    };
    let transaction = |commands: &str| {
        let input = element(&format!("<cib_transaction>{commands}</cib_transaction>"));
        let call = Call { input: Some(input.root()), ..Call::new(Operation::CommitTransaction) };
        code(&perform_as(&mut cib(), "alice", &call))
    };
    let mine = command("cib_modify", "status", "<node_state id='1' join='x'/>");
    let other = command("cib_modify", "status", "<node_state id='2' join='x'/>");
    let back = command("cib_modify", "status", "<node_state id='2' uname='n2'/>");
    let off = command("cib_modify", "crm_config", "<nvpair id='o1' value='false'/>");
    assert_eq!(transaction(&mine), 0);
    assert_eq!(transaction(&format!("{mine}{other}")), -13);
    assert_eq!(transaction(&format!("{other}{back}")), -13);
    assert_eq!(transaction(&format!("{off}{other}")), -13);
}

pub(super) fn a_refused_document_is_shown_as_far_as_it_may_be_read() {
    let wrong = "<rsc_location id='l' rsc='nosuch' node='n1' score='1'/>";
    let outcome = change("alice", Operation::Create, Some("constraints"), wrong);
    assert_eq!(code(&outcome), -203);
    let shown = outcome.answer.as_ref().map(|shown| shown.to_text(Form::UNFORMATTED)).unwrap();
    assert!(shown.contains("rsc_location") && !shown.contains("swordfish"), "{shown}");
    let all: Document =
        change("root", Operation::Create, Some("constraints"), wrong).answer.unwrap();
    assert!(all.to_text(Form::UNFORMATTED).contains("swordfish"));
}

macro_rules! tests {
    ($($name:ident,)+) => {
        $(
            #[test]
            fn $name() {
                super::$name();
            }
        )+
    };
}

mod run {
    tests! {
        queries_are_answered_from_what_the_user_sees,
        changes_are_judged_by_what_they_do,
        transactions_lead_no_way_round,
        what_is_hidden_cannot_be_guessed,
        a_refused_document_is_shown_as_far_as_it_may_be_read,
    }
}

/// Every mutant of the requirements must be found by one of the tests.
#[cfg(debug_assertions)]
#[test]
fn every_mutant_is_found() {
    let tests: [fn(); 4] = [
        what_is_hidden_cannot_be_guessed,
        queries_are_answered_from_what_the_user_sees,
        changes_are_judged_by_what_they_do,
        transactions_lead_no_way_round,
    ];
    let mutants = [
        "CIB-10/remove",
        "CIB-10/weaken",
        "CIB-11/remove",
        "CIB-11/weaken",
        "CIB-13/remove",
        "CIB-13/weaken",
    ];
    for mutant in mutants {
        sansio::mutant::set(Some(mutant));
        let found = tests.iter().any(|test| std::panic::catch_unwind(test).is_err());
        sansio::mutant::set(None);
        assert!(found, "{mutant} survives");
    }
}

/// Every way of stating a hidden value gets the same refusal, whether the value is right or wrong.
pub(super) fn what_is_hidden_cannot_be_guessed() {
    use Operation::{ApplyPatch, CommitTransaction, Create, Modify, Replace};
    let (all, xpath) = (CallOptions::NONE, CallOptions::XPATH);
    type Words<'a> = &'a dyn Fn(&str) -> String;
    let by_id = "//nvpair[@id='p-secret']";
    let cases: [(Operation, Option<&str>, CallOptions, Words<'_>); 12] = [
        (Modify, Some("resources"), all, &pair),
        (Modify, None, all, &set),
        (Modify, Some("resources"), all, &resources),
        (Modify, Some(by_id), xpath, &pair),
        (Replace, Some("resources"), all, &pair),
        (Replace, Some("resources"), all, &resources),
        (Replace, Some(by_id), xpath, &pair),
        (Replace, None, all, &whole),
        (ApplyPatch, None, all, &again),
        (ApplyPatch, None, all, &changed),
        (ApplyPatch, None, all, &first),
        (CommitTransaction, None, all, &transaction),
    ];
    for (operation, section, options, words) in cases {
        let asked = |value: &str| {
            let input = element(&words(value));
            let call = Call { section, options, input: Some(input.root()), ..Call::new(operation) };
            code(&perform_as(&mut cib(), "alice", &call))
        };
        let (right, wrong) = (asked("swordfish"), asked("other"));
        assert_eq!((right, wrong), (-13, -13), "{operation:?} {}", words("x"));
    }
    // A creation ignores values. It reports that the ID exists, which is not secret.
    let there = |value: &str| code(&change("alice", Create, Some("resources"), &pair(value)));
    assert_eq!(there("swordfish"), there("other"));
    // The user may state a value that the user can read.
    let mine = "<primitive id='p' class='ocf' provider='pacemaker' type='Dummy'/>";
    assert_eq!(code(&change("alice", Modify, Some("resources"), mine)), 0);
}

/// This and the following functions each state the hidden value in a different way.
fn pair(value: &str) -> String {
    format!("<nvpair id='p-secret' name='password' value='{value}'/>")
}

fn set(value: &str) -> String {
    format!("<instance_attributes id='p-a'>{}</instance_attributes>", pair(value))
}

fn resources(value: &str) -> String {
    format!(
        "<resources><primitive id='p' class='ocf' provider='pacemaker' type='Dummy'>{}\
             </primitive></resources>",
        set(value)
    )
}

fn whole(value: &str) -> String {
    CIB.replace("swordfish", value)
}

fn again(value: &str) -> String {
    format!(
        "<diff format='2'><version><source admin_epoch='1' epoch='5' num_updates='7'/>\
             <target admin_epoch='1' epoch='6' num_updates='0'/></version>\
             <change operation='delete' path=\"{SECRET}\"/>\
             <change operation='create' path=\"{SECRETS}\" position='0'>{}</change></diff>",
        pair(value)
    )
}

fn changed(value: &str) -> String {
    format!(
        "<diff format='2'><version><source admin_epoch='1' epoch='5' num_updates='7'/>\
             <target admin_epoch='1' epoch='6' num_updates='0'/></version>\
             <change operation='modify' path=\"{SECRET}\"><change-list>\
             <change-attr operation='set' name='value' value='{value}'/></change-list>\
             <change-result>{}</change-result></change></diff>",
        pair(value)
    )
}

fn first(value: &str) -> String {
    format!(
        "<diff crm_feature_set='3.0.8'><diff-removed><cib admin_epoch='1' epoch='5' \
             num_updates='7'/></diff-removed><diff-added><cib admin_epoch='1' epoch='6' \
             num_updates='0'><configuration><resources><primitive id='p'>{}</primitive></resources>\
             </configuration></cib></diff-added></diff>",
        set(value)
    )
}

fn transaction(value: &str) -> String {
    format!(
        "<cib_transaction><cib_command cib_op='cib_modify' cib_section='resources'>\
             <cib_calldata>{}</cib_calldata></cib_command></cib_transaction>",
        pair(value)
    )
}

const SECRETS: &str =
    "/cib/configuration/resources/primitive[@id='p']/instance_attributes[@id='p-a']";
const SECRET: &str = "/cib/configuration/resources/primitive[@id='p']/instance_attributes[@id='p-a']/nvpair[@id='p-secret']";

/// The result of a change reveals no hidden value.
#[test]
pub(super) fn no_change_can_be_used_to_guess() {
    use Operation::{Delete, Modify, Replace};
    let mut cib = cib();
    let mut outcome = |operation, section: Option<&str>, options, input: &str| {
        let input = element(input);
        let call = Call { section, options, input: Some(input.root()), ..Call::new(operation) };
        code(&perform_as(&mut cib, "alice", &call))
    };
    let xpath = CallOptions::XPATH;
    for operation in [Modify, Replace, Delete] {
        let mut guess = |value: &str| {
            let section = format!("//nvpair[starts-with(@value,'{value}')]");
            outcome(operation, Some(&section), xpath, "<nvpair id='p-secret'/>")
        };
        assert_eq!(guess("sword"), guess("other"), "{operation:?}");
        // The same applies to selecting a visible element by a hidden one.
        let mut guess = |value: &str| {
            let section = format!("//primitive[.//@value='{value}']");
            outcome(operation, Some(&section), xpath, "<primitive id='p' type='x'/>")
        };
        assert_eq!(guess("swordfish"), guess("other"), "{operation:?}");
    }
    let mut guess = |value: &str| {
        let input = format!("<nvpair id='p-secret' value='{value}'/>");
        outcome(Delete, None, CallOptions::NONE, &input)
    };
    assert_eq!((guess("swordfish"), guess("other")), (-13, -13));
    let by_value = |value: &str| format!("<nvpair value='{value}'/>");
    let mut guess = |value: &str| outcome(Delete, None, CallOptions::NONE, &by_value(value));
    assert_eq!(guess("swordfish"), guess("other"));
    // Names and IDs are not secret, so this request is denied.
    assert_eq!(outcome(Delete, Some("//nvpair[@id='p-secret']"), xpath, "<x/>"), -13);
    assert_eq!(outcome(Delete, Some("//nvpair[@id='nothing']"), xpath, "<x/>"), 0);
}
