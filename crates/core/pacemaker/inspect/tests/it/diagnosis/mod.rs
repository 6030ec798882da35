//! Every action and every stopped resource of the golden cases has a cause in the CIB.

#![allow(clippy::disallowed_methods, reason = "the test reads its cases")]

mod incidents;
mod rules;
mod unconfirmed;
mod undo;

use std::collections::BTreeSet;

use ha_xml::Document;
use inspect::diagnosis::{Cause, Diagnosis, Subject};
use planner::simulation::SimulatedCib;
use sched_model::UnpackOptions;
use transition::ActionKind;

/// The start of 2027, for the cases that have no date.
const DEFAULT_DATE: i64 = 1_798_761_600;

fn options_for(cib: &Document) -> UnpackOptions {
    let now = cib.root().attr("execution-date").map_or(DEFAULT_DATE, |date| date.parse().unwrap());
    UnpackOptions { now, patterns: Some(&sched_cases::PosixMatcher), ..UnpackOptions::default() }
}

fn diagnose(cib: &Document) -> Diagnosis {
    Diagnosis::new(cib, options_for(cib)).unwrap()
}

/// The CIB after its transition has succeeded.
fn executed(cib: &Document) -> Document {
    let diagnosis = diagnose(cib);
    let mut next = SimulatedCib::new(cib.snapshot(), diagnosis.plan().feature_set);
    next.execute(diagnosis.plan(), &[], DEFAULT_DATE - 90, &mut |_| {}).unwrap();
    next.into_document()
}

fn ends_in_the_cib(causes: &[Cause]) -> bool {
    causes.iter().all(|cause| cause.kind != "unknown")
        && causes.last().is_some_and(|cause| !cause.sources.is_empty())
}

#[test]
#[ignore = "needs upstream's scheduler cases"]
fn golden_cases_end_in_a_cause() {
    let (mut faults, mut actions, mut stopped) = (Vec::new(), 0, 0);
    for file in testkit::scheduler_inputs() {
        let cib = Document::parse(&std::fs::read(&file).unwrap()).unwrap();
        let diagnosis = diagnose(&cib);
        let case = file.file_stem().unwrap().display();

        let graph = diagnosis.plan().graph().synapses.iter().flat_map(|synapse| &synapse.actions);
        let mut unexplained: BTreeSet<u32> = graph
            .filter(|it| it.header.kind != ActionKind::Pseudo)
            .map(|it| it.header.id)
            .collect();
        actions += unexplained.len();
        let mut subjects: BTreeSet<Subject> =
            diagnosis.primitives().map(Subject::Resource).collect();
        subjects.retain(|subject| diagnosis.is_stopped(*subject));
        stopped += subjects.len();
        subjects.extend(diagnosis.busy_subjects());
        for subject in subjects {
            let answer = diagnosis.explain(subject);
            if !ends_in_the_cib(&answer.causes) || answer.next_step.is_empty() {
                faults.push(format!("{case}: {} {:?}", answer.subject, answer.causes.last()));
            }
            if let Subject::Resource(rsc) = subject {
                let plan = diagnosis.plan();
                let is_stuck = plan.final_node(rsc).is_none() && !plan.is_removed(rsc);
                let is_idle = answer.answer.contains(" will stay there");
                if (is_stuck && answer.next_step == scheduler::NO_ACTION)
                    || (is_idle && diagnosis.is_changed(subject))
                {
                    faults.push(format!("{case}: {} {}", answer.answer, answer.next_step));
                }
            }
            for action in answer.actions {
                if action.cause.is_none() || ends_in_the_cib(action.cause.as_slice()) {
                    unexplained.remove(&action.id);
                }
            }
        }
        faults.extend(unexplained.iter().map(|id| format!("{case}: action {id}")));
    }
    println!("{actions} actions and {stopped} stopped resources");
    assert!(faults.is_empty(), "{} have no cause:\n{}", faults.len(), faults.join("\n"));
}

#[test]
fn a_default_whose_date_has_passed_is_not_cited() {
    let defaults = |id: &str, operation: &str| {
        format!(
            "<meta_attributes id='{id}-set'><rule id='{id}-rule' score='INFINITY'><date_expression \
             id='{id}-date' operation={operation}='2020-01-01'/></rule><nvpair id='{id}' \
             name='target-role' value='Stopped'/></meta_attributes>"
        )
    };
    let cib = format!(
        "<cib have-quorum='1' crm_feature_set='3.19.6'><configuration><crm_config>\
         <cluster_property_set id='o'><nvpair id='f' name='stonith-enabled' value='false'/>\
         </cluster_property_set></crm_config><nodes><node \
         id='1' uname='n1'/></nodes><resources><primitive id='web' class='lsb' type='web'/>\
         </resources><constraints/><rsc_defaults>{}{}</rsc_defaults></configuration><status>\
         <node_state id='1' uname='n1' in_ccm='true' crmd='online' join='member' \
         expected='member'/></status></cib>",
        defaults("past", "'lt' end"),
        defaults("current", "'gt' start"),
    );
    let diagnosis = diagnose(&Document::parse(cib.as_bytes()).unwrap());
    let answer = diagnosis.explain(Subject::Resource(diagnosis.primitives().next().unwrap()));
    let sources = answer.causes.iter().flat_map(|cause| &cause.sources);
    let ids: Vec<_> = sources.filter_map(|source| source.id.as_deref()).collect();
    assert_eq!(ids, ["current", "current-date"], "{}", answer.answer);
}

#[test]
fn a_blocked_shutdown_names_the_resource() {
    let cib = "<cib have-quorum='1' dc-uuid='1' crm_feature_set='3.19.6'><configuration><crm_config>\
        <cluster_property_set id='o'><nvpair id='f' name='stonith-enabled' value='false'/>\
        </cluster_property_set></crm_config><nodes><node id='1' uname='n1'/></nodes><resources>\
        <primitive id='db' class='lsb' type='db'/></resources><constraints/></configuration><status>\
        <node_state id='1' uname='n1' in_ccm='5' crmd='5' join='member' expected='member'>\
        <transient_attributes id='1'><instance_attributes id='s'><nvpair id='d' name='shutdown' \
        value='9'/></instance_attributes></transient_attributes><lrm id='1'><lrm_resources>\
        <lrm_resource id='db' class='lsb' type='db'><lrm_rsc_op id='db_last_0' operation='stop' \
        operation_key='db_stop_0' interval='0' call-id='3' rc-code='1' op-status='0' \
        transition-key='2:1:0:x'/></lrm_resource></lrm_resources></lrm></node_state></status></cib>";
    let diagnosis = diagnose(&Document::parse(cib.as_bytes()).unwrap());
    let answer = diagnosis.explain(Subject::Node(diagnosis.plan().node_order[0]));
    assert!(answer.answer.contains("because db is blocked on n1"), "{}", answer.answer);
    assert!(answer.next_step.contains("systole why db"), "{}", answer.next_step);

    // [SCHED-100] The same failure is on a remote node, whose connection runs on n1.
    let far = "class='ocf' provider='pacemaker' type='remote'";
    let cib = cib.replace("<resources>", &format!("<resources><primitive id='far' {far}/>"));
    let host = format!(
        "<lrm_resource id='far' {far}><lrm_rsc_op id='far_last_0' operation='start' \
         operation_key='far_start_0' interval='0' call-id='1' rc-code='0' op-status='0' \
         transition-key='1:1:0:x'/></lrm_resource></lrm_resources></lrm></node_state>\
         <node_state id='far' uname='far' remote_node='true' in_ccm='5'><lrm id='far'>\
         <lrm_resources><lrm_resource id='db'"
    );
    let cib = cib.replace("<lrm_resource id='db'", &host);
    let diagnosis = diagnose(&Document::parse(cib.as_bytes()).unwrap());
    let answer = diagnosis.explain(Subject::Node(diagnosis.plan().node_named("n1").unwrap()));
    assert!(answer.answer.contains("because db is blocked on far"), "{}", answer.answer);
}

/// [PLAN-17]
#[test]
fn an_unseen_remote_node_is_not_fenced_while_all_hosts_are_in_maintenance() {
    let outcome = |attribute: &str| {
        let cib = format!(
            "<cib have-quorum='1' crm_feature_set='3.19.6'><configuration><crm_config/><nodes>\
             <node id='1' uname='n1'><instance_attributes id='i'><nvpair id='a' name='{attribute}' \
             value='true'/></instance_attributes></node></nodes><resources><primitive id='f' \
             class='stonith' type='fence_x'/><primitive id='far' class='ocf' provider='pacemaker' \
             type='remote'/></resources><constraints/></configuration><status><node_state id='1' \
             uname='n1' in_ccm='true' crmd='online' join='member' expected='member'/></status></cib>"
        );
        let diagnosis = diagnose(&Document::parse(cib.as_bytes()).unwrap());
        let answer = diagnosis.explain(Subject::Node(diagnosis.plan().node_named("far").unwrap()));
        (diagnosis.plan().node_changes().len(), answer.answer, answer.next_step)
    };
    assert_eq!(outcome("standby").0, 1);
    let (fencings, answer, next_step) = outcome("maintenance");
    assert_eq!(fencings, 0);
    assert!(next_step.contains("-N n1 --name maintenance --delete"), "{next_step}");
    assert!(answer.contains("will not be fenced because no node can connect"), "{answer}");
}

#[test]
fn a_yellow_node_is_a_problem_if_that_lowers_its_scores() {
    for (strategy, expected) in [("only-green", 1), ("progressive", 1), ("migrate-on-red", 0)] {
        let cib = format!(
            "<cib have-quorum='1'><configuration><crm_config><cluster_property_set id='o'><nvpair \
             id='s' name='node-health-strategy' value='{strategy}'/><nvpair id='y' \
             name='node-health-yellow' value='-10'/></cluster_property_set>\
             </crm_config><nodes><node id='1' uname='n1'><instance_attributes id='i'><nvpair id='h' \
             name='#health-disk' value='yellow'/></instance_attributes></node></nodes></configuration>\
             <status><node_state id='1' uname='n1' in_ccm='5' crmd='5' join='member' \
             expected='member'/></status></cib>"
        );
        let diagnosis = diagnose(&Document::parse(cib.as_bytes()).unwrap());
        let answers = diagnosis.problems().into_iter().map(|it| diagnosis.explain(it).answer);
        assert_eq!(answers.filter(|it| it.contains("health is yellow")).count(), expected);
    }
}

#[test]
fn a_remote_node_is_in_an_unknown_state_if_its_connection_cannot_start() {
    let cib = "<cib have-quorum='0' dc-uuid='1'><configuration><crm_config/><nodes><node id='1' \
        uname='n1'/><node id='2' uname='n2'/></nodes><resources><primitive id='far' class='ocf' \
        provider='pacemaker' type='remote'/><primitive id='web' class='lsb' type='web'/>\
        <primitive id='power' class='stonith' type='fence_x'/></resources></configuration><status>\
        <node_state id='1' uname='n1' in_ccm='5' crmd='5' join='member' expected='member'/>\
        <node_state id='2' uname='n2' in_ccm='0' crmd='0' join='down' expected='down'/>\
        <node_state id='far' uname='far' remote_node='true' in_ccm='5' node_fenced='0'><lrm id='far'>\
        <lrm_resources><lrm_resource id='web' class='lsb' type='web'><lrm_rsc_op id='web_last_0' \
        operation='start' interval='0' call-id='3' rc-code='0' op-status='0' transition-key='1:1:0:x'/>\
        </lrm_resource></lrm_resources></lrm></node_state></status></cib>";
    let diagnosis = diagnose(&Document::parse(cib.as_bytes()).unwrap());
    let answers = diagnosis.problems().into_iter().map(|it| diagnosis.explain(it).answer);
    let answers = Vec::from_iter(answers).join("\n");
    assert!(answers.contains("Node far is in an unknown state"), "{answers}");
    assert!(answers.contains("web was running on far"), "{answers}");
}

/// [PLAN-19]
#[test]
fn an_expired_lease_is_one_warning() {
    let cib = "<cib have-quorum='1'><configuration><crm_config/><nodes/><resources><primitive \
        id='web' class='lsb' type='web'/></resources><constraints><rsc_ticket id='x' rsc='web' \
        ticket='t'/></constraints></configuration><status><tickets><ticket_state id='t' \
        granted='true' last-granted='-900' lease-end='-300'/></tickets></status></cib>";
    let warnings = diagnose(&Document::parse(cib.as_bytes()).unwrap()).warnings();
    let leases = warnings.iter().filter(|it| it.starts_with("The lease on ticket t has expired"));
    assert_eq!(leases.count(), 1, "{warnings:?}");
}

#[test]
fn remote_nodes_are_no_cause_of_a_connection_that_cannot_start() {
    let cib = "<cib have-quorum='1' dc-uuid='1'><configuration><crm_config/><nodes><node id='1' \
        uname='n1'/></nodes><resources><primitive id='far' class='ocf' provider='pacemaker' \
        type='remote'/><primitive id='power' class='stonith' type='fence_x'/></resources>\
        <constraints><rsc_location id='ban' rsc='far' node='n1' \
        score='-INFINITY'/></constraints></configuration><status><node_state id='1' uname='n1' \
        in_ccm='5' crmd='5' join='member' expected='member'/></status></cib>";
    let diagnosis = diagnose(&Document::parse(cib.as_bytes()).unwrap());
    let answer = diagnosis.explain(Subject::Resource(diagnosis.plan().find("far").unwrap()));
    let text = format!("{answer:?}");
    assert!(text.contains("ban") && !text.contains("Pacemaker Remote nodes"), "{text}");
}
