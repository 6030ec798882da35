//! Tests of requests, calculations and the saved inputs.

use sansio::Job;
use sansio::edge::{FileStep, FilesFailed, User};

use super::*;

mod deltas;
mod large_inputs;
mod older_clusters;

const ROOT: Credentials = Credentials { pid: 9, uid: 0, gid: 0 };
const MEMBER: Credentials = Credentials { pid: 9, uid: 1000, gid: 190 };
const CLIENT: Conn = Conn(1);

/// The daemon's core, with the test as its driver.
struct Kit {
    core: Schedulerd,
    codec: Codec,
    number: i32,
    now: Now,
}

impl Kit {
    fn new() -> Self {
        let user = Some(User { uid: 189, gid: 190 });
        let config = Config { buffer: 1 << 17, cluster_user: user, seed: 1 };
        let core = Schedulerd::new(config, &sched_cases::PosixMatcher);
        let mut kit =
            Self { core, codec: Codec { buffer: 1 << 17 }, number: 0, now: Now::default() };
        let outputs = kit.drain();
        assert!(matches!(&outputs[..], [Output::Files { id: READ_NUMBERS, .. }]));
        kit
    }

    fn started(numbers: [&str; 3]) -> Self {
        let mut kit = Self::new();
        let found = numbers.map(|text| FileStepResult::Content(Some(text.as_bytes().to_vec())));
        let outputs = kit.input(Input::FilesDone { id: READ_NUMBERS, outcome: Ok(found.to_vec()) });
        assert!(outputs.contains(&Output::Ready));
        kit
    }

    fn drain(&mut self) -> Vec<Output<SchedulerJob>> {
        std::iter::from_fn(|| self.core.poll_output()).collect()
    }

    fn input(&mut self, input: Input<JobResult>) -> Vec<Output<SchedulerJob>> {
        self.core.handle(self.now, input);
        self.drain()
    }

    fn connect(&mut self, conn: Conn, peer: Credentials) {
        self.input(Input::Accepted { conn, service: SERVICE.into(), peer });
    }

    /// Sends a request. Returns the status of its acknowledgement, and the other outputs.
    fn send(&mut self, conn: Conn, text: &str) -> (Option<String>, Vec<Output<SchedulerJob>>) {
        self.number += 1;
        let frame = self.codec.request(self.number, Flags::CLIENT_RESPONSE, text.as_bytes());
        let frame = frame.expect("short");
        let mut outputs = self.input(Input::Frame { conn, frame });
        outputs.retain(|output| !matches!(output, Output::Log { .. }));
        let ack = outputs.iter().position(|output| matches!(output, Output::Frame { .. }));
        let status = ack.map(|at| match outputs.remove(at) {
            Output::Frame { frame, .. } => {
                let text = self.codec.read(&frame).expect("ours").text;
                let ack = Document::parse(&text).expect("XML");
                ack.root().attr("status").unwrap_or_default().to_owned()
            }
            _ => unreachable!("chosen above"),
        });
        (status, outputs)
    }

    /// Runs the calculation in these outputs, and delivers its result.
    fn run_job(&mut self, outputs: &[Output<SchedulerJob>]) -> Vec<Output<SchedulerJob>> {
        let (id, job) = job(outputs).expect("a job");
        let outcome = SchedulerJob::Calculate(job).run(&sansio::Cancel::new(&|| false));
        self.input(Input::JobDone { id, outcome })
    }
}

fn job(outputs: &[Output<SchedulerJob>]) -> Option<(JobId, Calculation)> {
    outputs.iter().find_map(|output| match output {
        Output::Job { id, job: SchedulerJob::Calculate(job) } => Some((*id, job.clone())),
        _ => None,
    })
}

fn created(outputs: &[Output<SchedulerJob>]) -> Vec<String> {
    let steps = outputs.iter().filter_map(|output| match output {
        Output::Files { steps, .. } => Some(steps),
        _ => None,
    });
    let names = steps.flatten().map(|step| match step {
        FileStep::Create { name, .. } => name.clone(),
        other => format!("{other:?}"),
    });
    names.collect()
}

fn request(task: &str, more: &str) -> String {
    format!(
        "<create_request_adv t='crmd' subt='request' reference='r' crm_task='{task}' \
         crm_sys_to='pengine' crm_sys_from='dc' client_name='somebody'>{more}</create_request_adv>"
    )
}

fn calculation(epoch: u32) -> String {
    let cib = format!(
        "<crm_xml><cib crm_feature_set='3.16.1' validate-with='pacemaker-3.9' epoch='{epoch}' \
         num_updates='0' admin_epoch='0' have-quorum='1'><configuration><crm_config/><nodes/>\
         <resources/><constraints/></configuration><status/></cib></crm_xml>"
    );
    request("pe_calc", &cib)
}

/// [SCHEDD-1]
fn only_root_and_the_clusters_user_may_ask() {
    let mut kit = Kit::started(["", "", ""]);
    kit.connect(CLIENT, MEMBER);
    assert_eq!(kit.send(CLIENT, &request("hello", "")).0.as_deref(), Some("112"));
    let (status, outputs) = kit.send(CLIENT, &calculation(1));
    assert_eq!(status.as_deref(), Some("4"));
    assert!(job(&outputs).is_none());
    let unnamed = Conn(2);
    kit.connect(unnamed, MEMBER);
    assert!(job(&kit.send(unnamed, &calculation(1)).1).is_none());
    kit.connect(Conn(3), Credentials { uid: 189, ..MEMBER });
    assert!(job(&kit.send(Conn(3), &calculation(1)).1).is_some());
}

#[test]
fn unprivileged_clients_cannot_request_a_calculation() {
    only_root_and_the_clusters_user_may_ask();
}

#[test]
fn requests_are_worked_on_one_at_a_time_and_numbered() {
    let mut kit = Kit::started(["7", "8", "9"]);
    kit.connect(CLIENT, ROOT);
    let (status, first) = kit.send(CLIENT, &calculation(1));
    assert_eq!(status.as_deref(), Some("112"));
    let (_, nothing) = kit.send(CLIENT, &calculation(2));
    assert!(job(&nothing).is_none(), "the first job is still running");
    let second = kit.run_job(&first);
    // Fencing is enabled without a fence device, which is a configuration error.
    assert_eq!(created(&second), ["pe-error-7.bz2", "pe-error.last"]);
    let third = kit.run_job(&second);
    assert_eq!(created(&third), ["pe-error-8.bz2", "pe-error.last"]);
    let numbers: Vec<u32> = [&first, &second]
        .iter()
        .filter_map(|outputs| job(outputs))
        .map(|job| job.1.transition)
        .collect();
    assert_eq!(numbers, [0, 1]);
    // An identical input is answered but not saved again.
    let (_, again) = kit.send(CLIENT, &calculation(2));
    let again = kit.run_job(&again);
    assert_eq!(created(&again), [""; 0]);
    assert!(again.iter().any(|output| matches!(output, Output::Frame { .. })));
}

#[test]
fn transition_numbers_wrap_within_31_bits() {
    let max = messaging::counter::INT_MAX;
    for (feature_set, numbers) in [("3.16.1", [max - 1, max, 1]), ("3.20.0", [max, 1, 2])] {
        let mut kit = Kit::started(["", "", ""]);
        kit.connect(CLIENT, ROOT);
        kit.core.transition = max - 1;
        for number in numbers {
            let (_, outputs) = kit.send(CLIENT, &calculation(1).replace("3.16.1", feature_set));
            let frame = kit.run_job(&outputs).into_iter().find_map(|output| match output {
                Output::Frame { frame, .. } => Some(frame),
                _ => None,
            });
            let frame = frame.expect("a reply");
            let reply = Document::parse(&kit.codec.read(&frame).unwrap().text).unwrap();
            let id = reply.root().descendants().find_map(|it| it.attr("transition_id"));
            assert_eq!(id, Some(number.to_string().as_str()), "{feature_set}");
        }
    }
}

#[test]
fn the_queue_is_bounded_and_drops_requests_of_closed_clients() {
    let mut kit = Kit::started(["", "", ""]);
    kit.connect(CLIENT, ROOT);
    let (_, first) = kit.send(CLIENT, &calculation(0));
    for epoch in 0..MAX_QUEUED_REQUESTS {
        let epoch = u32::try_from(epoch).expect("few");
        assert_eq!(kit.send(CLIENT, &calculation(epoch)).0.as_deref(), Some("112"));
    }
    assert_eq!(kit.send(CLIENT, &calculation(99)).0.as_deref(), Some("69"));
    kit.input(Input::Closed { conn: CLIENT, why: String::new() });
    let after = kit.run_job(&first);
    assert!(job(&after).is_none() && !after.iter().any(|o| matches!(o, Output::Frame { .. })));
}

#[test]
fn a_calculation_that_fails_changes_nothing_and_is_kept() {
    let mut kit = Kit::started(["3", "", ""]);
    kit.connect(CLIENT, ROOT);
    let (_, outputs) = kit.send(CLIENT, &calculation(1));
    let (id, _) = job(&outputs).expect("a job");
    let outputs = kit.input(Input::JobFailed { id, why: "panicked".into() });
    assert_eq!(created(&outputs), ["pe-error-3.bz2", "pe-error.last"]);
    let reply = outputs.iter().find_map(|output| match output {
        Output::Frame { frame, .. } => Some(kit.codec.read(frame).expect("ours").text),
        _ => None,
    });
    let reply = Document::parse(&reply.expect("a reply")).expect("XML");
    assert_eq!(reply.root().attr("graph-errors"), Some("1"));
    let graph = reply.root().child("crm_xml").and_then(|data| data.child("transition_graph"));
    assert!(graph.is_some_and(|graph| graph.elements().next().is_none()));
}

#[test]
fn shutdown_waits_until_inputs_are_saved() {
    let mut kit = Kit::started(["", "", ""]);
    kit.connect(CLIENT, ROOT);
    let (_, outputs) = kit.send(CLIENT, &calculation(1));
    let outputs = kit.run_job(&outputs);
    let id = outputs.iter().find_map(|output| match output {
        Output::Files { id, .. } => Some(*id),
        _ => None,
    });
    let exits = |outputs: &[Output<SchedulerJob>]| outputs.contains(&Output::Exit { code: 0 });
    assert!(!exits(&kit.input(Input::Stop)));
    let outcome = Err(FilesFailed { step: 0, error: FileError::System(28) });
    assert!(exits(&kit.input(Input::FilesDone { id: id.expect("a file"), outcome })));
}

#[test]
fn an_unreadable_input_directory_is_fatal() {
    for (errno, code) in [(13, 100), (EAGAIN, 1)] {
        let outcome = Err(FilesFailed { step: 0, error: FileError::System(errno) });
        let outputs = Kit::new().input(Input::FilesDone { id: READ_NUMBERS, outcome });
        assert!(outputs.contains(&Output::Exit { code }));
    }
}

#[cfg(debug_assertions)]
#[test]
fn every_mutant_is_found() {
    for mutant in crate::MUTANTS {
        sansio::mutant::set(Some(mutant));
        let found = std::panic::catch_unwind(only_root_and_the_clusters_user_may_ask).is_err();
        sansio::mutant::set(None);
        assert!(found, "{mutant} survives");
    }
}

#[test]
fn the_log_explains_a_resource_that_cannot_run() {
    let dummy =
        |id| format!("<primitive id='{id}' class='ocf' provider='pacemaker' type='Dummy'/>");
    let cib = format!(
        "<crm_xml><cib crm_feature_set='3.16.1' validate-with='pacemaker-3.9' have-quorum='1'>\
         <configuration><crm_config><cluster_property_set id='o'>\
         <nvpair id='f' name='stonith-enabled' value='false'/></cluster_property_set></crm_config>\
         <nodes><node id='1' uname='n1'/></nodes><resources>{}{}</resources><constraints>\
         <rsc_location id='l' rsc-pattern='^w\\w+' node='n1' score='-INFINITY'/></constraints>\
         </configuration><status><node_state id='1' uname='n1' in_ccm='100' crmd='online' \
         join='member' expected='member'><transient_attributes id='1'><instance_attributes id='a'>\
         <nvpair id='c' name='fail-count-db#monitor_10000' value='2'/></instance_attributes>\
         </transient_attributes></node_state></status></cib></crm_xml>",
        dummy("web"),
        dummy("db")
    );
    let mut kit = Kit::started(["", "", ""]);
    kit.connect(CLIENT, ROOT);
    let (_, outputs) = kit.send(CLIENT, &request("pe_calc", &cib));
    let outputs = kit.run_job(&outputs);
    let lines = outputs.iter().filter_map(|output| match output {
        Output::Log { level: Level::Info, text, .. } => Some(text.as_str()),
        _ => None,
    });
    let lines: Vec<&str> = lines.collect();
    for line in [
        "n1 is online",
        "web\t(ocf:pacemaker:Dummy):\t Stopped",
        "db has failed 2 times on n1",
        "db can fail 999998 more times on n1 before reaching migration threshold (1000000)",
        "Resource web cannot run anywhere",
        "Leave   web\t(Stopped)",
    ] {
        assert!(lines.contains(&line), "{line}: {lines:#?}");
    }
    assert!(!lines.iter().any(|line| line.starts_with("Leave   db")), "{lines:#?}");
}
