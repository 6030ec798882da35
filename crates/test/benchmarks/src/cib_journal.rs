//! `benchmarks cib-journal [DIR]`: how many configuration changes per second the CIB store makes
//! durable in `DIR`, for CIBs of 0.1, 1 and 10 MB and for 1, 8 and 64 clients.
//!
//! Each client makes its next change when its last one is durable. `cib.xml` is rewritten in the
//! background, as in the daemon.

use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread;
use std::time::{Duration, Instant};

use cib_store::{BaseJob, BaseText, Change, Config, Input, Output, Store, names, text};
use ha_xml::{Document, NodeId, patchset};
use host::files::StateDirectory;
use sansio::edge::{FileStep, FilesId, FilesOutcome, Lane};
use sansio::{Cancel, Core, Job, JobId, Mono, Now, Wall};

use crate::Outcome;
use crate::common::dummy_cib;

const TIME: Duration = Duration::from_secs(3);

type Program = (FilesId, Vec<FileStep>);

enum Completion {
    Files(FilesId, FilesOutcome),
    Base(JobId, BaseText),
}

/// A CIB store with the worker threads that execute its file steps and jobs.
struct Bench {
    store: Store,
    lanes: Vec<Sender<Program>>,
    jobs: Sender<(JobId, BaseJob)>,
    threads: Vec<thread::JoinHandle<()>>,
    done: Receiver<Completion>,
    began: Instant,
    durable: u64,
    bases: u64,
    cib: Document,
    node: NodeId,
}

pub(crate) fn run(args: &[String]) -> Outcome {
    let parent = args.first().map_or_else(std::env::temp_dir, PathBuf::from);
    println!(
        "{:>8} {:>8} {:>12} {:>12} {:>10}",
        "CIB", "clients", "changes/s", "ms a change", "cib.xml/s"
    );
    for kib in [100, 1000, 10_000] {
        for clients in [1, 8, 64] {
            measure(tempfile::tempdir_in(&parent)?.path(), kib, clients)?;
        }
    }
    Ok(ExitCode::SUCCESS)
}

fn measure(directory: &Path, kib: u64, clients: u64) -> Result<(), String> {
    let text = |error: std::io::Error| error.to_string();
    let file = text::base_text(&Document::parse(dummy_cib(kib).as_bytes()).expect("XML"));
    std::fs::write(directory.join(names::XML), &file.text).map_err(text)?;
    std::fs::write(directory.join(names::SIG), &file.digest).map_err(text)?;
    let mut bench = Bench::start(directory)?;
    let mut made = 0;
    while bench.began.elapsed() < TIME {
        while made - bench.durable < clients {
            made += 1;
            bench.change(made);
        }
        bench.wait();
    }
    let (seconds, durable) = (bench.began.elapsed().as_secs_f64(), bench.durable);
    let rate = f64::from(u32::try_from(durable).unwrap_or(u32::MAX)) / seconds;
    let bases = f64::from(u32::try_from(bench.bases).unwrap_or(u32::MAX)) / seconds;
    let each = f64::from(u32::try_from(clients).unwrap_or(u32::MAX)) * 1000.0 / rate;
    println!("{kib:>5} KB {clients:>8} {rate:>12.0} {each:>12.2} {bases:>10.1}");
    bench.end();
    Ok(())
}

impl Bench {
    fn start(directory: &Path) -> Result<Self, String> {
        let config = Config {
            directory: directory.display().to_string(),
            writes: true,
            keep_status: false,
            empty_cib: "<cib/>".into(),
            random: [1; 16],
        };
        let files = Arc::new(StateDirectory::locked(directory));
        let (completions, done) = channel();
        let mut threads = Vec::new();
        let mut lane = |files: Arc<StateDirectory>, completions: Sender<Completion>| {
            let (programs, queue) = channel::<Program>();
            threads.push(thread::spawn(move || {
                for (id, steps) in queue {
                    if completions.send(Completion::Files(id, files.execute(&steps))).is_err() {
                        return;
                    }
                }
            }));
            programs
        };
        let lanes = (0..Lane::COUNT).map(|_| lane(files.clone(), completions.clone())).collect();
        let (jobs, queue) = channel::<(JobId, BaseJob)>();
        threads.push(thread::spawn(move || {
            for (id, job) in queue {
                let base = job.run(&Cancel::new(&|| false));
                if completions.send(Completion::Base(id, base)).is_err() {
                    return;
                }
            }
        }));
        let cib = Document::new("cib").map_err(|error| error.to_string())?;
        let node = cib.root().id();
        let began = Instant::now();
        let store = Store::new(config);
        let mut bench =
            Self { store, lanes, jobs, threads, done, began, durable: 0, bases: 0, cib, node };
        bench.drain();
        while bench.cib.root().child("configuration").is_none() {
            bench.wait();
        }
        bench.cib.commit();
        bench.cib.index_ids(1);
        let node = bench.cib.by_id("r1-m-p").next().ok_or("the CIB is too small")?;
        bench.node = node.id();
        bench.feed(Input::Validated { valid: true });
        bench.began = Instant::now();
        Ok(bench)
    }

    /// Waits for the worker threads to finish their queued work.
    fn end(self) {
        let Self { lanes, jobs, threads, .. } = self;
        drop((lanes, jobs));
        for thread in threads {
            let _ = thread.join();
        }
    }

    fn now(&self) -> Now {
        let nanos = u64::try_from(self.began.elapsed().as_nanos()).unwrap_or(u64::MAX);
        Now { mono: Mono(nanos), wall: Wall(0), utc_offset_s: 0 }
    }

    fn feed(&mut self, input: Input) {
        let now = self.now();
        self.store.handle(now, input);
        self.drain();
    }

    fn drain(&mut self) {
        while let Some(output) = self.store.poll_output() {
            match output {
                Output::Files { id, lane, steps } => {
                    let _ = self.lanes[usize::from(lane.0)].send((id, steps));
                }
                Output::MakeBase { id, job } => {
                    self.bases += 1;
                    let _ = self.jobs.send((id, job));
                }
                Output::Loaded(started) => self.cib = started.cib,
                Output::Durable(number) => self.durable = number,
                Output::Log { text, .. } => println!("{text}"),
                Output::LoadFailed(why) => println!("{why}"),
                Output::NotDurable(_)
                | Output::TestWriteDone { .. }
                | Output::State(_)
                | Output::Stopped => {}
            }
        }
    }

    /// Handles the next completion or the store's timeout, whichever comes first.
    fn wait(&mut self) {
        let now = self.now();
        let due = self.store.poll_timeout();
        if due.is_some_and(|due| due <= now.mono) {
            self.store.handle_timeout(now);
            return self.drain();
        }
        let timeout = due.map_or(Duration::from_millis(100), |due| due.since(now.mono));
        match self.done.recv_timeout(timeout) {
            Ok(Completion::Files(id, outcome)) => self.feed(Input::FilesDone { id, outcome }),
            Ok(Completion::Base(id, base)) => self.feed(Input::BaseMade { id, base }),
            Err(_) => {}
        }
    }

    fn change(&mut self, number: u64) {
        let before = self.cib.snapshot();
        self.cib.begin();
        let value = number.to_string();
        self.cib.set_attr(self.node, "value", &value).expect("a name");
        let root = self.cib.root().id();
        self.cib.set_attr(root, "epoch", &(number + 1).to_string()).expect("a name");
        let changes = self.cib.commit().expect("it was begun");
        let patch = patchset::from_changes(&changes, &self.cib);
        let after = self.cib.snapshot();
        self.feed(Input::Changed(Box::new(Change { before, after, patch })));
    }
}
