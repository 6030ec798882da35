//! [CLAIM-4] Keeps the claims in files, so that they outlast this process. A claim records that a
//! resource may be active on this node.
//!
//! An agent starts only when its claim is stored, and a result is reported only when the change
//! that it causes is stored.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;

use agents::standard::Outcome;
use claims::{Agent, Call, Claim, Ledger, State};
use ha_xml::Document;
use pcmk_proto::xml::XmlBuilder;
use pcmk_types::Task;
use sansio::edge::{
    FileError, FileStep, FileStepResult, FilesId, FilesOutcome, Fingerprint, Lane, Level, Output,
};
use sansio::{Now, mutant};

use super::op::Op;
use super::{Executor, OpId};
use crate::request::Request;

const FILE_PREFIX: &str = "claim-";
/// Added to the name of a claim's file, this gives that of an expected arrival.
const ARRIVAL_SUFFIX: &str = ".arrival";
const TEMPORARY_FILE: &str = "new";
/// The size limit for reading a claim's file. A claim is no larger than the request that caused it.
const MAX_FILE_BYTES: u64 = 32 << 20;
/// The ID of the executor's first file program. It is high, because pacemaker-remoted numbers its
/// own file programs from 1.
const FIRST_PROGRAM: u64 = 1 << 32;

/// What to do when a file program, a sequence of `FileStep`s, has completed.
#[derive(Debug)]
pub(super) enum Continuation {
    /// The directory has been listed, so read each claim.
    ReadFiles,
    /// The file with this name has been read.
    Restore(String),
    /// The claim is stored, so start the agent.
    Launch(OpId),
    /// The claim is stored, so report the result.
    Report(OpId, Box<Outcome>),
    Nothing,
}

#[derive(Debug, Default)]
pub(super) struct ClaimStore {
    pub(super) ledger: Ledger,
    /// The resources whose expected arrival has changed since it was stored.
    unstored_arrivals: BTreeSet<String>,
    programs: BTreeMap<FilesId, Continuation>,
    program_count: u64,
    /// Whether the latest file program has failed.
    is_failing: bool,
}

impl Executor {
    /// Reads the claims of the previous executor, and then accepts clients.
    pub(super) fn load_claims(&mut self) {
        if !self.config.stores_claims {
            return self.announce_ready();
        }
        self.run_program(
            vec![FileStep::List { prefix: FILE_PREFIX.into() }],
            Continuation::ReadFiles,
        );
    }

    /// Updates the resource's claim when an action begins (`outcome` is `None`) or completes.
    /// Returns whether the claim or the expected arrival has changed. Recurring actions change neither.
    pub(super) fn update_claim(&mut self, id: OpId, outcome: Option<&Outcome>) -> bool {
        let Some(op) = self.ops.get(&id).filter(|op| !op.recurs()) else { return false };
        let (ledger, agent) = (&mut self.claims.ledger, agent_of(op));
        let (claim, arrival) = (ledger.get(&op.rsc).cloned(), ledger.arrival(&op.rsc).cloned());
        let delay_ms = if op.delayed { op.start_delay_ms } else { 0 };
        let call = Call {
            rsc: &op.rsc,
            agent: &agent,
            action: &op.action,
            parameters: &op.parameters,
            timeout_ms: u32::try_from(op.timeout_ms.saturating_add(delay_ms)).unwrap_or(0),
            began_s: op.started_wall_s,
        };
        match outcome {
            None => {
                ledger.update_arrival(&call);
                ledger.begin(&call);
            }
            Some(it) => {
                ledger.complete(&call, claims::Outcome { status: it.status, exit: it.exit });
            }
        }
        if ledger.arrival(&op.rsc) != arrival.as_ref() {
            self.claims.unstored_arrivals.insert(op.rsc.clone());
            return true;
        }
        ledger.get(&op.rsc) != claim.as_ref()
    }

    /// [CLAIM-1] Claims the resource of a start or promotion that only waits for its `start-delay`.
    /// The action runs even if its controller exits meanwhile, so the next one must know of it.
    pub(super) fn claim_during_delay(&mut self, now: Now, id: OpId) {
        let activates =
            |op: &Op| matches!(op.action, Task::Start | Task::Promote | Task::MigrateFrom);
        let Some(rsc) = self.ops.get(&id).filter(|op| activates(op)).map(|op| op.rsc.clone())
        else {
            return;
        };
        if self.update_claim(id, None) {
            self.store_claim(now, &rsc, Continuation::Nothing);
        }
    }

    /// [CLAIM-12] Stores a service that is migrating to this node. `None` if the request is incomplete.
    pub(super) fn expect_arrival(&mut self, now: Now, request: &Request) -> Option<()> {
        let data = request.rsc()?;
        let rsc = data.owned_attr("lrmd_rsc_id")?;
        let (class, name) = data.owned_attr("lrmd_class").zip(data.owned_attr("lrmd_type"))?;
        let agent = Agent { class, provider: data.owned_attr("lrmd_provider"), name };
        let arrival = Claim::new(agent, data.parameters().into_iter().collect());
        self.claims.ledger.expect_arrival(rsc.clone(), arrival);
        self.claims.unstored_arrivals.insert(rsc.clone());
        self.store_claim(now, &rsc, Continuation::Nothing);
        Some(())
    }

    /// Releases the claim of a resource that is being unregistered. After an administrator's
    /// refresh (`is_refresh`), the claim is kept until the next probe instead.
    pub(super) fn unregister_claim(&mut self, now: Now, rsc: &str, is_refresh: bool) {
        if self.claims.ledger.get(rsc).is_none() {
            return;
        }
        if is_refresh {
            self.claims.ledger.refresh(rsc);
        } else {
            self.claims.ledger.release(rsc);
        }
        self.store_claim(now, rsc, Continuation::Nothing);
    }

    /// Writes the resource's claim, or removes its file if it has none, and then continues with
    /// `next`. A storage failure does not block the action.
    pub(super) fn store_claim(&mut self, now: Now, rsc: &str, next: Continuation) {
        let is_skipped = mutant::active("CLAIM-4/remove")
            || mutant::active("CLAIM-4/weaken") && matches!(next, Continuation::Launch(_));
        let has_new_arrival = self.claims.unstored_arrivals.remove(rsc);
        if !self.config.stores_claims || is_skipped {
            return self.continue_action(now, next);
        }
        let ledger = &self.claims.ledger;
        let mut steps = store_steps(file_name(rsc), claims::xml::ELEMENT, rsc, ledger.get(rsc));
        // The claim is written first, because it may replace the arrival.
        if has_new_arrival {
            let name = file_name(rsc) + ARRIVAL_SUFFIX;
            steps.extend(store_steps(name, claims::xml::ARRIVAL_ELEMENT, rsc, ledger.arrival(rsc)));
        }
        self.run_program(steps, next);
    }

    /// Whether any resource may be active.
    pub fn has_claims(&self) -> bool {
        self.claims.ledger.iter().chain(self.claims.ledger.arrivals()).next().is_some()
    }

    /// Whether the executor started this file program, as opposed to the daemon that contains it.
    pub fn owns_files(&self, id: FilesId) -> bool {
        self.claims.programs.contains_key(&id)
    }

    pub(super) fn on_files_done(&mut self, now: Now, id: FilesId, outcome: FilesOutcome) {
        let Some(next) = self.claims.programs.remove(&id) else { return };
        self.log_storage_failure(outcome.as_ref().err().map(|failed| failed.error));
        match (next, outcome.unwrap_or_default().pop()) {
            (Continuation::ReadFiles, Some(FileStepResult::Listed(files))) => {
                for name in files.into_iter().map(|file| file.name) {
                    let read = FileStep::Read { name: name.clone(), max: MAX_FILE_BYTES };
                    self.run_program(vec![read], Continuation::Restore(name));
                }
            }
            (Continuation::Restore(name), Some(FileStepResult::Content(Some(bytes)))) => {
                self.restore_claim(&name, &bytes);
            }
            (Continuation::ReadFiles | Continuation::Restore(_), _) => {}
            (next, _) => return self.continue_action(now, next),
        }
        if self.claims.programs.is_empty() {
            self.announce_ready();
        }
    }

    fn continue_action(&mut self, now: Now, next: Continuation) {
        match next {
            Continuation::Launch(id) => self.launch(now, id),
            Continuation::Report(id, outcome) => self.report(now, id, *outcome),
            Continuation::ReadFiles | Continuation::Restore(_) | Continuation::Nothing => {}
        }
    }

    fn restore_claim(&mut self, file: &str, bytes: &[u8]) {
        match Document::parse(bytes).ok().and_then(|xml| claims::xml::read(xml.root())) {
            Some((rsc, arrival)) if file.ends_with(ARRIVAL_SUFFIX) => {
                self.claims.ledger.expect_arrival(rsc, arrival);
            }
            Some((rsc, mut claim)) => {
                // The unfinished action cannot still be running, because this executor has killed
                // the agents of its predecessor (EXE-5).
                if let State::Unfinished { timeout_ms, .. } = &mut claim.state {
                    *timeout_ms = 0;
                }
                claim.busy_ms = 0;
                self.log(Level::Info, format!("Resource {rsc} may be active from an earlier run"));
                self.claims.ledger.restore(rsc, claim);
            }
            None => {
                let text = format!("Ignoring the damaged record {file} of an active resource");
                self.log(Level::Warning, text);
            }
        }
    }

    fn run_program(&mut self, steps: Vec<FileStep>, next: Continuation) {
        let id = FilesId(FIRST_PROGRAM + self.claims.program_count);
        self.claims.program_count += 1;
        self.claims.programs.insert(id, next);
        self.out.push(Output::Files { id, lane: Lane::RUNTIME, steps });
    }

    /// Logs the first of consecutive failures.
    fn log_storage_failure(&mut self, error: Option<FileError>) {
        let was_failing = std::mem::replace(&mut self.claims.is_failing, error.is_some());
        if let Some(FileError::System(errno)) = error.filter(|_| !was_failing) {
            let reason = pcmk_types::codes::LegacyCode(-errno).text();
            let text = format!(
                "Cannot keep the record of active resources in /run: {reason}. Agents still run, \
                 but if this daemon restarts, only probes and the CIB will show what is active"
            );
            self.log(Level::Warning, text);
        }
    }
}

/// The steps that replace the file `name` with a claim, or that remove it.
fn store_steps(name: String, element: &str, rsc: &str, claim: Option<&Claim>) -> Vec<FileStep> {
    let Some(claim) = claim else { return vec![FileStep::Remove { name }] };
    let mut xml = XmlBuilder::new(element);
    let root = xml.root();
    claims::xml::write(&mut xml, root, rsc, claim);
    vec![
        FileStep::Create { name: TEMPORARY_FILE.into(), mode: 0o600, bytes: xml.to_bytes() },
        FileStep::Rename { from: TEMPORARY_FILE.into(), to: name },
    ]
}

fn agent_of(op: &Op) -> Agent {
    let provider = Some(op.agent.provider.clone()).filter(|provider| !provider.is_empty());
    Agent { class: op.agent.class.clone(), provider, name: op.agent.name.clone() }
}

/// The name of a claim's file. A resource ID may have any length and characters, so the name has a
/// readable part of the ID, and a hash of it that makes the name unique.
fn file_name(rsc: &str) -> String {
    let plain = rsc.chars().filter(|c| c.is_ascii_alphanumeric() || "-_.".contains(*c));
    let mut name: String = FILE_PREFIX.chars().chain(plain.take(64)).collect();
    let _ = write!(name, "-{:016x}", Fingerprint::of(rsc.as_bytes()).hash);
    name
}
