//! [SCHEDD-5] Large inputs are compressed after the reply.

use std::io::Read;

use super::*;

type Outputs = Vec<Output<SchedulerJob>>;

fn connected() -> Kit {
    let mut kit = Kit::started(["7", "", ""]);
    kit.connect(CLIENT, ROOT);
    kit
}

fn large(epoch: u32) -> String {
    let node = |id| format!("<node id='{id}' uname='n{id}'/>");
    let nodes = (1..=600).map(node).collect::<Vec<_>>().concat();
    calculation(epoch).replace("<nodes/>", &format!("<nodes>{nodes}</nodes>"))
}

fn calculate(kit: &mut Kit, request: &str) -> Outputs {
    let (_, outputs) = kit.send(CLIENT, request);
    let outputs = kit.run_job(&outputs);
    assert!(outputs.iter().any(|output| matches!(output, Output::Frame { .. })), "no reply");
    outputs
}

fn compression(outputs: &[Output<SchedulerJob>]) -> (JobId, &SchedulerJob) {
    let found = outputs.iter().find_map(|output| match output {
        Output::Job { id, job: job @ SchedulerJob::Compress(_) } => Some((*id, job)),
        _ => None,
    });
    found.expect("a compression")
}

fn compress(kit: &mut Kit, outputs: &[Output<SchedulerJob>]) -> Outputs {
    let (id, job) = compression(outputs);
    kit.input(Input::JobDone { id, outcome: job.run(&sansio::Cancel::new(&|| false)) })
}

#[test]
fn the_reply_comes_first_and_the_file_holds_the_whole_input() {
    let mut kit = connected();
    let replied = calculate(&mut kit, &large(5));
    assert_eq!(created(&replied), [""; 0]);
    let written = compress(&mut kit, &replied);
    assert_eq!(created(&written), ["pe-error-7.bz2", "pe-error.last"]);
    let [Output::Files { steps, .. }] = &written[..] else { panic!("{written:?}") };
    let FileStep::Create { bytes, .. } = &steps[0] else { panic!("{steps:?}") };
    let mut text = String::new();
    bzip2::read::BzDecoder::new(&bytes[..]).read_to_string(&mut text).unwrap();
    let cib = Document::parse(text.as_bytes()).unwrap();
    assert_eq!(
        ["epoch", "execution-date"].map(|name| cib.root().attr(name)),
        [Some("5"), Some("0")]
    );
    assert_eq!(cib.root().descendants().filter(|node| node.is("node")).count(), 600);
}

#[test]
fn inputs_are_saved_in_order_and_a_full_queue_delays_the_next_calculation() {
    let mut kit = connected();
    let first = calculate(&mut kit, &large(1));
    assert_eq!(created(&calculate(&mut kit, &calculation(2))), [""; 0]);
    calculate(&mut kit, &large(3));
    assert!(job(&kit.send(CLIENT, &large(4)).1).is_none());
    let next = compress(&mut kit, &first);
    assert_eq!(
        created(&next),
        ["pe-error-7.bz2", "pe-error.last", "pe-error-8.bz2", "pe-error.last"]
    );
    assert_eq!(job(&next).expect("the fourth calculation").1.transition, 3);
    assert_eq!(created(&compress(&mut kit, &next)), ["pe-error-9.bz2", "pe-error.last"]);
}

#[test]
fn shutdown_waits_for_a_compression_and_a_failed_one_is_logged() {
    let mut kit = connected();
    let replied = calculate(&mut kit, &large(1));
    assert!(!kit.input(Input::Stop).contains(&Output::Exit { code: 0 }));
    let outputs = kit.input(Input::JobFailed { id: compression(&replied).0, why: "lost".into() });
    let [Output::Log { level: Level::Error, text, .. }, Output::Exit { code: 0 }] = &outputs[..]
    else {
        panic!("{outputs:?}")
    };
    assert!(text.ends_with("pe-error-7.bz2: lost"), "{text}");
}
