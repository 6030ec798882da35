//! One life after the other of a store, with the power cut at every moment.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::time::Duration;

use cib_store::{BaseJob, Config, Durability, Input, Output, Started, Store, text};
use ha_xml::Document;
use sansio::edge::{FileError, FileFound, FileStep, FilesFailed, FilesId, Level};
use sansio::{Cancel, Core, Job, JobId, Mono, Now, Rng, Wall};
use testkit::disk::Folder;

use crate::cib_disk::history::{History, NOTHING};
use crate::cib_disk::reference;

/// What a history is about.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Plan {
    /// How much happens in a life.
    pub steps: u64,
    /// How many lives there are.
    pub lives: u64,
    /// Whether the disk fails, fills and falls silent at times.
    pub faults: bool,
}

/// What a history was about, for those who want to know that it was about
/// something.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Seen {
    /// Moments at which the power could fail.
    pub moments: u64,
    /// Different states of the disk that were started on.
    pub states: u64,
    /// Of these, states with changes that only the journal had.
    pub replayed: u64,
    /// Of these, states that were settled too.
    pub settled: u64,
    /// Changes.
    pub changes: u64,
    /// Times at which the disk was not well.
    pub unwell: u64,
}

impl Seen {
    /// Both together.
    #[must_use]
    pub fn and(self, other: Self) -> Self {
        Self {
            moments: self.moments + other.moments,
            states: self.states + other.states,
            replayed: self.replayed + other.replayed,
            settled: self.settled + other.settled,
            changes: self.changes + other.changes,
            unwell: self.unwell + other.unwell,
        }
    }
}

type Program = (FilesId, VecDeque<FileStep>, u32, Vec<FileFound>);

/// A store over a folder.
#[derive(Debug)]
pub struct Bench {
    rng: Rng,
    /// The disk.
    pub folder: Folder,
    store: Store,
    now: Mono,
    lanes: [VecDeque<Program>; 2],
    job: Option<(JobId, BaseJob)>,
    started: Option<Started>,
    history: Option<History>,
    /// The file of the configuration after each change.
    files: BTreeMap<u64, Vec<u8>>,
    durable: u64,
    durability: Durability,
    stopped: bool,
    /// What the administrator read.
    pub said: Vec<(Level, String)>,
    /// Whether the power can fail.
    pub looks: bool,
    checked: BTreeSet<u64>,
    /// What it was about.
    pub seen: Seen,
}

/// A store's settings, for a life.
fn config(random: u64) -> Config {
    let mut bytes = [7; 16];
    bytes[..8].copy_from_slice(&random.to_le_bytes());
    let folder = "/cib".into();
    Config { folder, writes: true, keep_status: false, nothing: NOTHING.into(), random: bytes }
}

impl Bench {
    /// A store that has started on these files.
    ///
    /// # Errors
    /// When it does not.
    pub fn start(folder: Folder, seed: u64) -> Result<Self, String> {
        let mut rng = Rng::new(seed);
        let store = Store::new(config(rng.next_u64()));
        let mut bench = Self {
            rng,
            folder,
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
            said: Vec::new(),
            looks: true,
            checked: BTreeSet::new(),
            seen: Seen::default(),
        };
        bench.drain();
        for _ in 0..1000 {
            if bench.started.is_some() {
                break;
            }
            bench.step_lane(1)?;
        }
        let started = bench.started.as_ref();
        let started = started.ok_or_else(|| format!("it does not start: {:?}", bench.said))?;
        let history = History::new(&started.cib);
        bench.durable = bench.store.last_change();
        bench.files.insert(bench.durable, history.file().text);
        bench.history = Some(history);
        Ok(bench)
    }

    /// The CIB that it has started with.
    pub fn started(&self) -> &Started {
        self.started.as_ref().expect("it has started")
    }

    /// Feeds an input and takes what comes.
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
                    self.lanes[lane].push_back((id, steps.into(), 0, Vec::new()));
                }
                Output::MakeBase { id, job } => {
                    assert!(self.job.is_none(), "two jobs of a kind");
                    self.job = Some((id, job));
                }
                Output::Started(started) => self.started = Some(*started),
                Output::Durable(number) => {
                    assert!(number > self.durable, "{number} behind {}", self.durable);
                    self.durable = number;
                }
                Output::State(state) => self.durability = state,
                Output::Log { level, text } => self.said.push((level, text)),
                Output::Refused(why) => self.said.push((Level::Error, why)),
                Output::Stopped => self.stopped = true,
                Output::NotDurable(_) | Output::Checked { .. } => {}
            }
        }
    }

    /// Lets time pass, and wakes the store where it wants that.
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

    /// One step of the oldest program of a lane; the power may fail in it.
    fn step_lane(&mut self, lane: usize) -> Result<(), String> {
        let Some((_, steps, ..)) = self.lanes[lane].front() else { return Ok(()) };
        let Some(step) = steps.front().cloned() else { return self.answer(lane, None) };
        let mut moments = Vec::new();
        let done = self.folder.perform(&step, &mut |now| moments.push(now.clone()));
        for moment in moments {
            self.lose_power(&moment)?;
        }
        let Some((_, steps, at, found)) = self.lanes[lane].front_mut() else { return Ok(()) };
        match done {
            Ok(what) => {
                found.extend(what);
                steps.pop_front();
                *at += 1;
                if steps.is_empty() { self.answer(lane, None) } else { Ok(()) }
            }
            Err(error) => self.answer(lane, Some(error)),
        }
    }

    fn answer(&mut self, lane: usize, error: Option<FileError>) -> Result<(), String> {
        let Some((id, _, step, found)) = self.lanes[lane].pop_front() else { return Ok(()) };
        let outcome = error.map_or(Ok(found), |error| Err(FilesFailed { step, error }));
        self.feed(Input::Files { id, outcome });
        self.lose_power(&self.folder.clone())
    }

    fn end_job(&mut self) {
        if let Some((id, job)) = self.job.take() {
            let base = job.run(&Cancel::new(&|| false));
            self.feed(Input::BaseMade { id, base });
        }
    }

    /// Whether nothing waits for the disk.
    pub fn is_durable(&self) -> bool {
        self.durable == self.store.last_change()
    }

    /// A change of the configuration.
    pub fn change(&mut self) {
        let Some(history) = &mut self.history else { return };
        let change = history.change(&mut self.rng);
        let file = history.file().text;
        self.seen.changes += 1;
        self.feed(Input::Changed(Box::new(change)));
        self.files.insert(self.store.last_change(), file);
    }

    /// Everything that is outstanding, as fast as it goes.
    ///
    /// # Errors
    /// What a check has found.
    pub fn settle(&mut self) -> Result<(), String> {
        for _ in 0..100_000 {
            self.end_job();
            match (self.lanes[0].is_empty(), self.lanes[1].is_empty()) {
                (false, _) => self.step_lane(0)?,
                (true, false) => self.step_lane(1)?,
                (true, true) if self.job.is_none() => return Ok(()),
                (true, true) => {}
            }
        }
        Err("it does not come to rest".into())
    }

    /// The end in good order.
    ///
    /// # Errors
    /// What a check has found.
    pub fn stop(&mut self) -> Result<(), String> {
        self.feed(Input::Stop);
        self.settle()?;
        if self.stopped { Ok(()) } else { Err("it does not end".into()) }
    }

    /// A life from the seed; what it leaves.
    ///
    /// # Errors
    /// What a check has found.
    pub fn live(&mut self, plan: Plan) -> Result<(), String> {
        self.feed(Input::Judged { valid: true });
        for _ in 0..plan.steps {
            self.something(plan)?;
        }
        self.folder.faults = testkit::disk::FolderFaults::default();
        for _ in 0..8 {
            self.settle()?;
            self.pass(Duration::from_secs(1));
        }
        self.settle()?;
        self.is_at_rest()
    }

    fn something(&mut self, plan: Plan) -> Result<(), String> {
        match self.rng.below(16) {
            0..=2 => self.change(),
            3 => {
                if let Some(history) = &mut self.history {
                    history.change_status(&mut self.rng);
                }
            }
            4..=8 => self.step_lane(0)?,
            9..=12 => self.step_lane(1)?,
            13 => self.end_job(),
            14 => {
                let time = self.rng.range(1, 900);
                self.pass(Duration::from_millis(time));
            }
            _ if plan.faults => self.fault(),
            _ => self.settle()?,
        }
        Ok(())
    }

    fn fault(&mut self) {
        self.seen.unwell += 1;
        match self.rng.below(4) {
            0 => self.folder.faults.full = true,
            1 => self.folder.faults.fail_sync = true,
            2 => self.folder.faults.fail_name = true,
            _ => {
                self.folder.faults = testkit::disk::FolderFaults::default();
                // What is outstanding stays so for long.
                self.pass(Duration::from_secs(6));
            }
        }
    }

    /// Everything is in `cib.xml`, and nothing else is left.
    fn is_at_rest(&self) -> Result<(), String> {
        let last = self.store.last_change();
        if self.durable != last || self.durability != Durability::Durable {
            return Err(format!(
                "durable up to {} of {last}, {:?}: {:#?}",
                self.durable, self.durability, self.said
            ));
        }
        let strange = |name: &&str| {
            let archive = name.strip_prefix("cib-").and_then(|rest| rest.split_once(".raw"));
            let is_archive = archive.is_some_and(|(n, sig)| {
                n.parse::<u32>().is_ok_and(|n| n < 100) && (sig.is_empty() || sig == ".sig")
            });
            !is_archive && !["cib.xml", "cib.xml.sig", "cib.last"].contains(name)
        };
        let left: Vec<&str> = self.folder.files().map(|(name, _)| name).filter(strange).collect();
        if !left.is_empty() {
            return Err(format!("left over: {left:?}"));
        }
        if self.folder.content("cib.xml") != self.files.get(&last).map(Vec::as_slice) {
            return Err("cib.xml is not the configuration".into());
        }
        self.are_whole(&self.folder)
    }

    fn are_whole(&self, folder: &Folder) -> Result<(), String> {
        reference::taken_up(folder)?;
        for (name, _) in folder.files().filter(|(name, _)| name.ends_with(".raw")) {
            reference::accepts(folder, name)?;
        }
        Ok(())
    }

    /// Looks at everything that a power loss now can leave.
    fn lose_power(&mut self, moment: &Folder) -> Result<(), String> {
        self.seen.moments += 1;
        if self.history.is_none() || !self.looks {
            return Ok(());
        }
        for left in moment.after_power_loss() {
            let mut hash = DefaultHasher::new();
            left.files().for_each(|file| file.hash(&mut hash));
            (self.durable, self.store.last_change()).hash(&mut hash);
            if self.checked.insert(hash.finish()) {
                self.look_at(left)?;
            }
        }
        Ok(())
    }

    fn look_at(&mut self, left: Folder) -> Result<(), String> {
        self.seen.states += 1;
        let before = left.clone();
        let told = |bench: &Bench, why: String| {
            let files: Vec<_> = before.files().map(|(name, bytes)| (name, bytes.len())).collect();
            let (durable, last) = (bench.durable, bench.store.last_change());
            format!("{why}; durable {durable}, last {last}, files {files:?}")
        };
        if self.has_file() {
            self.are_whole(&left).map_err(|why| told(self, why))?;
        }
        let mut next = Bench::restart(left, self.rng.next_u64()).map_err(|why| told(self, why))?;
        self.seen.replayed += u64::from(next.started().replayed > 0);
        let found = text::base_text(&next.started().cib).text;
        let allowed = self.files.range(self.durable..);
        let known = allowed.clone().any(|(_, file)| *file == found);
        if !known {
            let which = self.files.iter().find(|(_, file)| **file == found).map(|(n, _)| *n);
            return Err(told(
                self,
                format!("it continues with change {which:?}: {:#?}", next.said),
            ));
        }
        if let Some((_, text)) = next.said.iter().find(|(level, _)| *level == Level::Error) {
            return Err(told(self, format!("a false alarm: {text}")));
        }
        if self.rng.chance(250) {
            self.seen.settled += 1;
            next.feed(Input::Judged { valid: true });
            next.stop().map_err(|why| told(self, format!("settled: {why}")))?;
            next.is_at_rest().map_err(|why| told(self, format!("settled: {why}")))?;
            if next.folder.content("cib.xml") != Some(&found) {
                return Err(told(self, "it settled something else than it started with".into()));
            }
        }
        Ok(())
    }

    /// Whether there has been a `cib.xml` since before this life.
    fn has_file(&self) -> bool {
        self.started().from == cib_store::From::File
    }

    /// A start of which nothing more is checked.
    fn restart(left: Folder, seed: u64) -> Result<Self, String> {
        let mut bench = Self::start(left, seed)?;
        bench.looks = false;
        Ok(bench)
    }

    /// What the disk holds after a power loss now, one of all.
    pub fn some_power_loss(&mut self) -> Folder {
        let mut all = self.folder.after_power_loss();
        let one = self.rng.below(all.len() as u64);
        all.swap_remove(usize::try_from(one).unwrap_or(0))
    }

    /// Several lives from a seed.
    ///
    /// # Errors
    /// The first thing that is not as it must be.
    pub fn run(seed: u64, plan: Plan, first: Option<&str>) -> Result<Seen, String> {
        let mut rng = Rng::new(seed);
        let mut folder = Folder::new();
        if let Some(first) = first {
            let cib = Document::parse(first.as_bytes()).map_err(|error| error.to_string())?;
            let file = text::base_text(&cib);
            folder.put("cib.xml", &file.text);
            folder.put("cib.xml.sig", file.digest.as_bytes());
            folder.put("cib.last", b"0");
        }
        let mut seen = Seen::default();
        for life in 0..plan.lives {
            let tell = |why: String| format!("seed {seed}, life {life}: {why}");
            let mut bench = Bench::start(folder, rng.next_u64()).map_err(tell)?;
            let lived = bench.live(plan).map_err(tell);
            seen = seen.and(bench.seen);
            lived?;
            bench.change();
            bench.change();
            let steps = rng.below(12);
            for _ in 0..steps {
                bench.something(plan).map_err(tell)?;
            }
            seen = seen.and(Seen { moments: bench.seen.moments, ..Seen::default() });
            folder = if rng.chance(300) {
                bench.folder.faults = testkit::disk::FolderFaults::default();
                bench.pass(Duration::from_secs(3));
                bench.stop().map_err(tell)?;
                bench.folder
            } else {
                bench.some_power_loss()
            };
        }
        Ok(seen)
    }
}
