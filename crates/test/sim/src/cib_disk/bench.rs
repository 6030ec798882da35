//! Runs a store several times in succession, and checks a power loss at every moment.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::time::Duration;

use cib_store::{BaseJob, Config, Durability, Input, LoadedCib, Output, Store, text};
use ha_xml::Document;
use sansio::edge::{FileError, FileStep, FileStepResult, FilesFailed, FilesId, Level};
use sansio::{Cancel, Core, Job, JobId, Mono, Now, Rng, Wall};
use testkit::disk::SimDirectory;

use crate::cib_disk::error::BenchError;
use crate::cib_disk::history::{EMPTY_CIB, History};
use crate::cib_disk::upstream::read_as_upstream;

/// The parameters of a history.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Plan {
    /// How many random events each run has.
    pub steps: u64,
    /// How many times the store is started.
    pub runs: u64,
    /// Whether the disk sometimes fails, fills up or stops responding.
    pub faults: bool,
}

/// What a history covered, so that a test can require that it was not trivial.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Coverage {
    /// The moments at which the power could have failed.
    pub moments: u64,
    /// The distinct disk states on which a store was restarted.
    pub states: u64,
    /// Of these, the states with changes that only the journal had.
    pub replayed: u64,
    /// Of these, the states that were also settled.
    pub settled: u64,
    /// The configuration changes.
    pub changes: u64,
    /// The injected disk faults.
    pub faults: u64,
}

impl Coverage {
    /// The sum of both.
    #[must_use]
    pub fn plus(self, other: Self) -> Self {
        Self {
            moments: self.moments + other.moments,
            states: self.states + other.states,
            replayed: self.replayed + other.replayed,
            settled: self.settled + other.settled,
            changes: self.changes + other.changes,
            faults: self.faults + other.faults,
        }
    }
}

/// A file request that is in flight.
#[derive(Debug)]
struct FileRequest {
    id: FilesId,
    remaining: VecDeque<FileStep>,
    /// The index of the next step.
    step: u32,
    found: Vec<FileStepResult>,
}

/// A store on a simulated disk.
#[derive(Debug)]
pub struct Bench {
    rng: Rng,
    pub disk: SimDirectory,
    store: Store,
    now: Mono,
    lanes: [VecDeque<FileRequest>; 2],
    job: Option<(JobId, BaseJob)>,
    started: Option<LoadedCib>,
    history: Option<History>,
    /// The content of `cib.xml` after each change, by the change's number.
    files: BTreeMap<u64, Vec<u8>>,
    durable: u64,
    durability: Durability,
    stopped: bool,
    /// The store's log.
    pub log: Vec<(Level, String)>,
    /// Whether power losses are checked.
    pub checks_power_loss: bool,
    /// The hashes of the states that have been checked already.
    checked: BTreeSet<u64>,
    pub coverage: Coverage,
}

/// The store's configuration for one run.
fn config(random: u64) -> Config {
    let mut bytes = [7; 16];
    bytes[..8].copy_from_slice(&random.to_le_bytes());
    let directory = "/cib".into();
    Config {
        directory,
        writes: true,
        keep_status: false,
        empty_cib: EMPTY_CIB.into(),
        random: bytes,
    }
}

impl Bench {
    /// Starts a store on these files.
    ///
    /// # Errors
    /// The store refuses to start.
    pub fn start(disk: SimDirectory, seed: u64) -> Result<Self, BenchError> {
        let mut rng = Rng::new(seed);
        let store = Store::new(config(rng.next_u64()));
        let mut bench = Self {
            rng,
            disk,
            store,
            now: Mono(1_000_000_000),
            lanes: [VecDeque::new(), VecDeque::new()],
            job: None,
            started: None,
            history: None,
            files: BTreeMap::new(),
            durable: 0,
            durability: Durability::Durable,
            stopped: false,
            log: Vec::new(),
            checks_power_loss: true,
            checked: BTreeSet::new(),
            coverage: Coverage::default(),
        };
        bench.drain();
        for _ in 0..1000 {
            if bench.started.is_some() {
                break;
            }
            bench.step_lane(1)?;
        }
        let started = bench.started.as_ref();
        let started = started.ok_or_else(|| BenchError::NotStarted { log: bench.log.clone() })?;
        let history = History::new(&started.cib);
        bench.durable = bench.store.last_change();
        bench.files.insert(bench.durable, history.file().text);
        bench.history = Some(history);
        Ok(bench)
    }

    /// The CIB that the store loaded.
    pub fn started(&self) -> &LoadedCib {
        self.started.as_ref().expect("it has started")
    }

    /// Passes an input to the store, and collects its outputs.
    pub fn feed(&mut self, input: Input) {
        let now = Now { mono: self.now, wall: Wall(0), utc_offset_s: 0 };
        self.store.handle(now, input);
        self.drain();
    }

    fn drain(&mut self) {
        while let Some(output) = self.store.poll_output() {
            match output {
                Output::Files { id, lane, steps } => {
                    let lane = usize::from(lane.0);
                    let request =
                        FileRequest { id, remaining: steps.into(), step: 0, found: Vec::new() };
                    self.lanes[lane].push_back(request);
                }
                Output::MakeBase { id, job } => {
                    assert!(self.job.is_none(), "two jobs of a kind");
                    self.job = Some((id, job));
                }
                Output::Loaded(started) => self.started = Some(*started),
                Output::Durable(number) => {
                    assert!(number > self.durable, "{number} behind {}", self.durable);
                    self.durable = number;
                }
                Output::State(state) => self.durability = state,
                Output::Log { level, text } => self.log.push((level, text)),
                Output::LoadFailed(why) => self.log.push((Level::Error, why)),
                Output::Stopped => self.stopped = true,
                Output::NotDurable(_) | Output::TestWriteDone { .. } => {}
            }
        }
    }

    /// Advances the clock, and fires the store's timers.
    pub fn pass(&mut self, time: Duration) {
        let end = self.now + time;
        while let Some(at) = self.store.poll_timeout().filter(|at| *at <= end) {
            self.now = self.now.max(at);
            let now = Now { mono: self.now, wall: Wall(0), utc_offset_s: 0 };
            self.store.handle_timeout(now);
            self.drain();
        }
        self.now = end;
    }

    /// Executes the next step on a lane, and checks a power loss at each moment within it.
    fn step_lane(&mut self, lane: usize) -> Result<(), BenchError> {
        let Some(request) = self.lanes[lane].front() else { return Ok(()) };
        let Some(step) = request.remaining.front().cloned() else {
            return self.complete_request(lane, None);
        };
        let mut moments = Vec::new();
        let done = self.disk.perform(&step, &mut |now| moments.push(now.clone()));
        for moment in moments {
            self.check_power_loss(&moment)?;
        }
        let Some(request) = self.lanes[lane].front_mut() else { return Ok(()) };
        match done {
            Ok(found) => {
                request.found.extend(found);
                request.remaining.pop_front();
                request.step += 1;
                if request.remaining.is_empty() {
                    self.complete_request(lane, None)
                } else {
                    Ok(())
                }
            }
            Err(error) => self.complete_request(lane, Some(error)),
        }
    }

    fn complete_request(
        &mut self,
        lane: usize,
        error: Option<FileError>,
    ) -> Result<(), BenchError> {
        let Some(FileRequest { id, step, found, .. }) = self.lanes[lane].pop_front() else {
            return Ok(());
        };
        let outcome = error.map_or(Ok(found), |error| Err(FilesFailed { step, error }));
        self.feed(Input::FilesDone { id, outcome });
        self.check_power_loss(&self.disk.clone())
    }

    fn complete_job(&mut self) {
        if let Some((id, job)) = self.job.take() {
            let base = job.run(&Cancel::new(&|| false));
            self.feed(Input::BaseMade { id, base });
        }
    }

    /// Whether all changes are durable.
    pub fn is_durable(&self) -> bool {
        self.durable == self.store.last_change()
    }

    /// Makes a random configuration change.
    pub fn change(&mut self) {
        let Some(history) = &mut self.history else { return };
        let change = history.change(&mut self.rng);
        let file = history.file().text;
        self.coverage.changes += 1;
        self.feed(Input::Changed(Box::new(change)));
        self.files.insert(self.store.last_change(), file);
    }

    /// Completes all outstanding work without advancing the clock.
    ///
    /// # Errors
    /// A check has failed.
    pub fn run_until_idle(&mut self) -> Result<(), BenchError> {
        for _ in 0..100_000 {
            self.complete_job();
            match (self.lanes[0].is_empty(), self.lanes[1].is_empty()) {
                (false, _) => self.step_lane(0)?,
                (true, false) => self.step_lane(1)?,
                (true, true) if self.job.is_none() => return Ok(()),
                (true, true) => {}
            }
        }
        Err(BenchError::NeverIdle)
    }

    /// Shuts the store down cleanly.
    ///
    /// # Errors
    /// A check has failed.
    pub fn stop(&mut self) -> Result<(), BenchError> {
        self.feed(Input::Stop);
        self.run_until_idle()?;
        if self.stopped { Ok(()) } else { Err(BenchError::NotStopped) }
    }

    /// Runs the plan's random events, and then lets the disk recover and the store catch up.
    ///
    /// # Errors
    /// A check has failed.
    pub fn run_events(&mut self, plan: Plan) -> Result<(), BenchError> {
        self.feed(Input::Validated { valid: true });
        for _ in 0..plan.steps {
            self.random_event(plan)?;
        }
        self.disk.faults = testkit::disk::DiskFaults::default();
        for _ in 0..8 {
            self.run_until_idle()?;
            self.pass(Duration::from_secs(1));
        }
        self.run_until_idle()?;
        self.check_at_rest()
    }

    fn random_event(&mut self, plan: Plan) -> Result<(), BenchError> {
        match self.rng.below(16) {
            0..=2 => self.change(),
            3 => {
                if let Some(history) = &mut self.history {
                    history.change_status(&mut self.rng);
                }
            }
            4..=8 => self.step_lane(0)?,
            9..=12 => self.step_lane(1)?,
            13 => self.complete_job(),
            14 => {
                let time = self.rng.range(1, 900);
                self.pass(Duration::from_millis(time));
            }
            _ if plan.faults => self.inject_fault(),
            _ => self.run_until_idle()?,
        }
        Ok(())
    }

    fn inject_fault(&mut self) {
        self.coverage.faults += 1;
        match self.rng.below(4) {
            0 => self.disk.faults.full = true,
            1 => self.disk.faults.fail_sync = true,
            2 => self.disk.faults.fail_name = true,
            _ => {
                self.disk.faults = testkit::disk::DiskFaults::default();
                // The outstanding operations now exceed the store's timeout.
                self.pass(Duration::from_secs(6));
            }
        }
    }

    /// Checks that `cib.xml` has every change, and that no other file is left over.
    fn check_at_rest(&self) -> Result<(), BenchError> {
        let last = self.store.last_change();
        if self.durable != last || self.durability != Durability::Durable {
            let (durability, log) = (self.durability.clone(), self.log.clone());
            return Err(BenchError::NotDurable { durable: self.durable, last, durability, log });
        }
        let is_leftover = |name: &&str| {
            let archive = name.strip_prefix("cib-").and_then(|rest| rest.split_once(".raw"));
            let is_archive = archive.is_some_and(|(n, sig)| {
                n.parse::<u32>().is_ok_and(|n| n < 100) && (sig.is_empty() || sig == ".sig")
            });
            !is_archive && !["cib.xml", "cib.xml.sig", "cib.last"].contains(name)
        };
        let left: Vec<&str> = self.disk.files().map(|(name, _)| name).filter(is_leftover).collect();
        if !left.is_empty() {
            return Err(BenchError::Leftovers(left.into_iter().map(str::to_owned).collect()));
        }
        if self.disk.content("cib.xml") != self.files.get(&last).map(Vec::as_slice) {
            return Err(BenchError::OutdatedFile);
        }
        self.check_upstream_accepts(&self.disk)
    }

    /// Checks that Pacemaker would accept `cib.xml` and every archive.
    fn check_upstream_accepts(&self, disk: &SimDirectory) -> Result<(), BenchError> {
        read_as_upstream(disk, "cib.xml")?;
        for (name, _) in disk.files().filter(|(name, _)| name.ends_with(".raw")) {
            read_as_upstream(disk, name)?;
        }
        Ok(())
    }

    /// Checks every state that a power loss at this moment can leave.
    fn check_power_loss(&mut self, moment: &SimDirectory) -> Result<(), BenchError> {
        self.coverage.moments += 1;
        if self.history.is_none() || !self.checks_power_loss {
            return Ok(());
        }
        for left in moment.after_power_loss() {
            let mut hash = DefaultHasher::new();
            left.files().for_each(|file| file.hash(&mut hash));
            (self.durable, self.store.last_change()).hash(&mut hash);
            if self.checked.insert(hash.finish()) {
                self.check_restart(&left).map_err(|error| BenchError::AfterPowerLoss {
                    error: Box::new(error),
                    durable: self.durable,
                    last: self.store.last_change(),
                    files: left.files().map(|(name, bytes)| (name.into(), bytes.len())).collect(),
                })?;
            }
        }
        Ok(())
    }

    /// Restarts a store on the state that a power loss has left, and sometimes settles it too.
    fn check_restart(&mut self, left: &SimDirectory) -> Result<(), BenchError> {
        self.coverage.states += 1;
        if self.has_file() {
            self.check_upstream_accepts(left)?;
        }
        let mut next = Bench::restart(left.clone(), self.rng.next_u64())?;
        self.coverage.replayed += u64::from(next.started().replayed > 0);
        let found = text::base_text(&next.started().cib).text;
        if !self.files.range(self.durable..).any(|(_, file)| *file == found) {
            let change = self.files.iter().find(|(_, file)| **file == found).map(|(n, _)| *n);
            return Err(BenchError::LostChange { change, log: next.log });
        }
        if let Some((_, text)) = next.log.iter().find(|(level, _)| *level == Level::Error) {
            return Err(BenchError::FalseAlarm(text.clone()));
        }
        if self.rng.chance(250) {
            self.coverage.settled += 1;
            next.feed(Input::Validated { valid: true });
            let settled = next.stop().and_then(|()| next.check_at_rest());
            settled.map_err(|error| BenchError::WhileSettling(Box::new(error)))?;
            if next.disk.content("cib.xml") != Some(&found) {
                return Err(BenchError::SettledDifferently);
            }
        }
        Ok(())
    }

    /// Whether `cib.xml` existed before this run.
    fn has_file(&self) -> bool {
        self.started().source == cib_store::CibSource::File
    }

    /// Starts a store whose own power losses are not checked.
    fn restart(left: SimDirectory, seed: u64) -> Result<Self, BenchError> {
        let mut bench = Self::start(left, seed)?;
        bench.checks_power_loss = false;
        Ok(bench)
    }

    /// A random one of the states that a power loss now can leave.
    pub fn some_power_loss(&mut self) -> SimDirectory {
        let mut all = self.disk.after_power_loss();
        let one = self.rng.below(all.len() as u64);
        all.swap_remove(usize::try_from(one).unwrap_or(0))
    }

    /// Runs the history of a seed. `first` is the initial `cib.xml`, if there is one.
    ///
    /// # Errors
    /// The first check that fails.
    pub fn run(seed: u64, plan: Plan, first: Option<&str>) -> Result<Coverage, BenchError> {
        let mut rng = Rng::new(seed);
        let mut disk = SimDirectory::new();
        if let Some(first) = first {
            let cib = Document::parse(first.as_bytes())?;
            let file = text::base_text(&cib);
            disk.put("cib.xml", &file.text);
            disk.put("cib.xml.sig", file.digest.as_bytes());
            disk.put("cib.last", b"0");
        }
        let mut coverage = Coverage::default();
        for run in 0..plan.runs {
            let in_run = |error| BenchError::InRun { seed, run, error: Box::new(error) };
            let mut bench = Bench::start(disk, rng.next_u64()).map_err(in_run)?;
            let result = bench.run_events(plan).map_err(in_run);
            coverage = coverage.plus(bench.coverage);
            result?;
            bench.change();
            bench.change();
            let steps = rng.below(12);
            for _ in 0..steps {
                bench.random_event(plan).map_err(in_run)?;
            }
            coverage =
                coverage.plus(Coverage { moments: bench.coverage.moments, ..Coverage::default() });
            disk = if rng.chance(300) {
                bench.disk.faults = testkit::disk::DiskFaults::default();
                bench.pass(Duration::from_secs(3));
                bench.stop().map_err(in_run)?;
                bench.disk
            } else {
                bench.some_power_loss()
            };
        }
        Ok(coverage)
    }
}
