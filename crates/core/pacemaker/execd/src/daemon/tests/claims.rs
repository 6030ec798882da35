//! [CLAIM-4] Claims outlast the executor.

use std::collections::BTreeMap;

use sansio::edge::{FileEntry, FileError, FileStep, FileStepResult, FilesFailed, Input, Output};

use super::{Bench, ROOT};

/// The executor's directory in /run.
#[derive(Default)]
struct RuntimeDir {
    files: BTreeMap<String, Vec<u8>>,
    is_full: bool,
}

impl RuntimeDir {
    /// Runs the executor's file programs until it has no more.
    fn serve(&mut self, bench: &mut Bench) {
        while let Some(at) = bench.outputs.iter().position(|it| matches!(it, Output::Files { .. }))
        {
            let Output::Files { id, steps, .. } = bench.outputs.remove(at) else { unreachable!() };
            let outcome = if self.is_full {
                Err(FilesFailed { step: 0, error: FileError::System(28) })
            } else {
                Ok(steps.into_iter().filter_map(|step| self.run(step)).collect())
            };
            bench.input(Input::FilesDone { id, outcome });
        }
    }

    fn run(&mut self, step: FileStep) -> Option<FileStepResult> {
        let listing =
            |name: &String| FileEntry { name: name.clone(), len: 1, ctime_ns: 0, usable: true };
        match step {
            FileStep::List { .. } => {
                return Some(FileStepResult::Listed(self.files.keys().map(listing).collect()));
            }
            FileStep::Read { name, .. } => {
                return Some(FileStepResult::Content(self.files.get(&name).cloned()));
            }
            FileStep::Create { name, bytes, .. } => self.files.insert(name, bytes),
            FileStep::Rename { from, to } => {
                self.files.remove(&from).and_then(|bytes| self.files.insert(to, bytes))
            }
            FileStep::Remove { name } => self.files.remove(&name),
            other => panic!("unexpected {other:?}"),
        };
        None
    }

    fn executor(&mut self) -> Bench {
        let mut bench =
            Bench::with(|config| config.stores_claims = true, |bench| self.serve(bench));
        bench.register("d", "ocf", "Dummy");
        bench
    }

    fn complete(&mut self, bench: &mut Bench, action: &str) {
        bench.exec("d", action, 0);
        self.serve(bench);
        let child = bench.spawned()[0].child;
        bench.exit_agent(child, 0);
        self.serve(bench);
    }
}

fn is_claimed(bench: &Bench) -> bool {
    bench.executor.claims.ledger.get("d").is_some()
}

#[test]
pub(super) fn a_claim_is_stored_before_the_agent_starts_and_until_it_stops() {
    let mut directory = RuntimeDir::default();
    let mut first = directory.executor();
    first.exec("d", "start", 0);
    assert!(first.spawned().is_empty());
    directory.serve(&mut first);
    assert_eq!(first.spawned().len(), 1);

    let mut second = directory.executor();
    assert!(is_claimed(&second));
    directory.complete(&mut second, "stop");
    assert!(!is_claimed(&directory.executor()));
}

/// [CLAIM-1] [CLAIM-11]
#[test]
fn a_start_is_claimed_during_its_start_delay() {
    let mut directory = RuntimeDir::default();
    let mut bench = directory.executor();
    let delay = "lrmd_rsc_start_delay='600000' lrmd_timeout";
    bench.request(&super::exec("d", "start", 0).replace("lrmd_timeout", delay));
    directory.serve(&mut bench);
    assert!(bench.spawned().is_empty());
    let state = &bench.executor.claims.ledger.get("d").unwrap().state;
    assert!(matches!(state, claims::State::Unfinished { timeout_ms: 600_001.., .. }), "{state:?}");
    assert!(is_claimed(&directory.executor()));
}

/// [CLAIM-12]
#[test]
fn an_expected_arrival_is_stored_until_a_probe_turns_it_into_a_claim() {
    let mut directory = RuntimeDir::default();
    let mut first = directory.executor();
    let request = "<lrmd_command lrmd_op='lrmd_expect_arrival'><lrmd_calldata><lrmd_rsc \
        lrmd_rsc_id='d' lrmd_class='ocf' lrmd_type='Dummy'><attributes port='80'/></lrmd_rsc>\
        </lrmd_calldata></lrmd_command>";
    assert_eq!(first.request_as(ROOT, request), 0);
    directory.serve(&mut first);

    let mut second = directory.executor();
    assert!(!is_claimed(&second) && second.executor.has_claims());
    second.exec("d", "monitor", 0);
    directory.serve(&mut second);

    let ledger = directory.executor().executor.claims.ledger;
    assert_eq!(ledger.arrival("d"), None);
    assert_eq!(ledger.get("d").unwrap().parameters["port"], "80");
}

#[test]
fn a_storage_failure_blocks_no_agent() {
    let mut directory = RuntimeDir::default();
    let mut bench = directory.executor();
    directory.is_full = true;
    directory.complete(&mut bench, "start");
    assert_eq!(bench.results().len(), 1);
    assert!(is_claimed(&bench));
}

#[test]
fn a_damaged_file_does_not_hide_the_others() {
    let mut directory = RuntimeDir::default();
    let mut bench = directory.executor();
    directory.complete(&mut bench, "start");
    directory.files.insert("claim-a".to_owned(), b"<cla".to_vec());
    assert!(is_claimed(&directory.executor()));
}

#[test]
fn only_a_privileged_client_reads_the_claims() {
    let mut bench = Bench::new();
    let request = "<lrmd_command lrmd_op='lrmd_get_claims'/>";
    assert_eq!(
        (bench.request_as(ROOT, request), bench.request_as(super::UNPRIVILEGED, request)),
        (0, -13)
    );
}
