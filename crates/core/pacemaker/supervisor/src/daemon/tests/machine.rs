//! A simulated machine: processes, IPC endpoints, a clock and a minimal Corosync.

use std::collections::{BTreeMap, VecDeque};

use sansio::edge::{
    Account, Channel, Conn, Credentials, Frame, Input, Launch, Level, Output, ProcessCommand,
    ProcessEvent, ProcessId, Reset,
};
use sansio::{Core, Mono, NoJob, Now, Wall};

use crate::{Config, PanicAction, SUBDAEMONS, Supervisor};

pub(super) const HACLUSTER: u32 = 115;
pub(super) const HACLIENT: u32 = 121;

#[derive(Clone, Debug)]
pub(super) struct Process {
    pub(super) program: String,
    pub(super) uid: u32,
    pub(super) gid: u32,
    /// Whether it serves its IPC endpoint.
    pub(super) serves: bool,
    /// Stopped by SIGSTOP, so that only SIGKILL terminates it.
    pub(super) frozen: bool,
    /// It ignores SIGTERM.
    pub(super) ignores_sigterm: bool,
    /// Its handle, if the supervisor under test started it and therefore learns its exit status.
    child_of: Option<ProcessId>,
}

pub(super) struct Machine {
    pub(super) core: Supervisor,
    pub(super) now_ms: u64,
    pub(super) processes: BTreeMap<u32, Process>,
    pub(super) corosync: bool,
    /// Whether the exit status of an adopted process is reported, as it is from Linux 6.15 on.
    pub(super) reports_adopted_status: bool,
    /// The answers that frozen daemons have not given.
    pub(super) backlog: Vec<Input<NoJob>>,
    /// The error with which all daemons refuse connections.
    pub(super) refusal: Option<&'static str>,
    /// The value of Corosync's `logging.debug`.
    pub(super) debug: Option<&'static str>,
    /// The supervisor's log messages and actions, one per line.
    pub(super) log: Vec<String>,
    pub(super) journal: Vec<String>,
    /// The frames that were sent to clients.
    pub(super) to_clients: Vec<(Conn, Frame)>,
    /// The environment of the subdaemon that was started last.
    pub(super) environment: Vec<(String, String)>,
    /// Whether the supervisor has exited.
    has_exited: bool,
    /// The process ID behind each of the supervisor's handles.
    handles: BTreeMap<ProcessId, u32>,
    services: BTreeMap<Conn, String>,
    inputs: VecDeque<Input<NoJob>>,
    next_pid: u32,
}

pub(super) fn config() -> Config {
    Config {
        daemon_dir: "/usr/lib/pacemaker".into(),
        environment: vec![("PATH".into(), "/bin".into())],
        recording_dir: Some("/rec".into()),
        cluster_user: Account { uid: HACLUSTER, gid: HACLIENT, groups: vec![HACLIENT] },
        host_name: "n1".into(),
        pid: 2,
        buffer: 131_072,
        seed: 1,
        fail_fast: false,
        panic_action: PanicAction::parse(None),
        sbd_sync: Some(false),
        shutdown_delay: None,
        query_program: None,
    }
}

impl Machine {
    /// A machine on which the named programs are already running.
    pub(super) fn new(config: Config, running: &[&str]) -> Self {
        let mut machine = Self {
            core: Supervisor::new(now(0), config),
            now_ms: 0,
            processes: BTreeMap::new(),
            corosync: true,
            reports_adopted_status: false,
            backlog: Vec::new(),
            journal: Vec::new(),
            refusal: None,
            debug: None,
            log: Vec::new(),
            to_clients: Vec::new(),
            environment: Vec::new(),
            has_exited: false,
            handles: BTreeMap::new(),
            services: BTreeMap::new(),
            inputs: VecDeque::new(),
            next_pid: 100,
        };
        for name in running {
            machine.spawn(name);
        }
        machine
    }

    /// A machine on which all subdaemons have started. The log of the startup is discarded.
    pub(super) fn running(config: Config) -> Self {
        let mut machine = Self::new(config, &[]);
        machine.run();
        assert_eq!(machine.alive(), SUBDAEMONS.iter().map(|spec| spec.name).collect::<Vec<_>>());
        machine.log.clear();
        machine
    }

    /// Starts a process without the supervisor's involvement.
    pub(super) fn spawn(&mut self, name: &str) -> u32 {
        let spec = SUBDAEMONS.iter().find(|spec| spec.name == name);
        let (program, uid, gid) = match spec {
            Some(spec) if spec.as_cluster_user => {
                (format!("/usr/lib/pacemaker/{name}"), HACLUSTER, HACLIENT)
            }
            Some(_) => (format!("/usr/lib/pacemaker/{name}"), 0, 0),
            None => (format!("/usr/sbin/{name}"), 0, 0),
        };
        let process = Process {
            program,
            uid,
            gid,
            serves: true,
            frozen: false,
            ignores_sigterm: false,
            child_of: None,
        };
        self.add(process)
    }

    fn add(&mut self, process: Process) -> u32 {
        self.next_pid += 1;
        self.processes.insert(self.next_pid, process);
        self.next_pid
    }

    /// The names of the running programs, ordered by process ID.
    pub(super) fn alive(&self) -> Vec<&str> {
        self.processes.values().map(|p| p.program.rsplit('/').next().unwrap_or_default()).collect()
    }

    pub(super) fn pid_of(&self, name: &str) -> u32 {
        let mut found = self.processes.iter().filter(|(_, p)| p.program.ends_with(name));
        *found.next().unwrap_or_else(|| panic!("{name} runs")).0
    }

    pub(super) fn process(&mut self, name: &str) -> &mut Process {
        let pid = self.pid_of(name);
        self.processes.get_mut(&pid).expect("it runs")
    }

    /// Terminates a process with an exit status (`Ok`) or a signal (`Err`).
    pub(super) fn terminate(&mut self, name: &str, code: Result<i32, i32>) {
        let pid = self.pid_of(name);
        self.terminate_pid(pid, code);
        self.run();
    }

    fn terminate_pid(&mut self, pid: u32, code: Result<i32, i32>) {
        let Some(process) = self.processes.remove(&pid) else { return };
        let holders = self.handles.iter().filter(|(_, handles)| **handles == pid);
        for holder in holders.map(|(holder, _)| *holder).collect::<Vec<_>>() {
            self.handles.remove(&holder);
            let has_status = self.reports_adopted_status || process.child_of == Some(holder);
            let event = match code {
                _ if !has_status => ProcessEvent::Gone { process: holder },
                Ok(code) => ProcessEvent::Exited { process: holder, code },
                Err(signal) => {
                    ProcessEvent::Signalled { process: holder, signal, dumped: signal == 11 }
                }
            };
            self.inputs.push_back(Input::Process(event));
        }
    }

    /// Stops or starts Corosync.
    pub(super) fn set_corosync(&mut self, runs: bool) {
        self.corosync = runs;
        if !runs {
            let is_corosync = |service: &str| matches!(service, "cmap" | "cfg" | "cpg");
            let lost: Vec<Conn> = self
                .services
                .iter()
                .filter(|(_, s)| is_corosync(s))
                .map(|(conn, _)| *conn)
                .collect();
            for conn in lost {
                self.services.remove(&conn);
                self.inputs.push_back(Input::Closed { conn, why: "hung up".into() });
            }
        }
        self.run();
    }

    pub(super) fn input(&mut self, input: Input<NoJob>) {
        self.inputs.push_back(input);
        self.run();
    }

    /// Runs until nothing is left to do at the current time.
    pub(super) fn run(&mut self) {
        loop {
            while let Some(output) = self.core.poll_output() {
                self.perform(output);
            }
            let now = now(self.now_ms);
            if self.has_exited {
                return;
            }
            if self.core.poll_timeout().is_some_and(|due| due <= now.mono) {
                self.core.handle_timeout(now);
            } else if let Some(input) = self.inputs.pop_front() {
                self.core.handle(now, input);
            } else {
                return;
            }
        }
    }

    /// Advances the clock and handles the timers that are due.
    pub(super) fn advance(&mut self, ms: u64) {
        let end = self.now_ms + ms;
        self.run();
        while let Some(due) = self.core.poll_timeout().filter(|due| *due <= now(end).mono) {
            if self.has_exited {
                break;
            }
            self.now_ms = self.now_ms.max(due.0.div_ceil(1_000_000));
            self.run();
        }
        self.now_ms = end;
    }

    fn perform(&mut self, output: Output<NoJob>) {
        match output {
            Output::Connect { conn, service } => self.connect(conn, service),
            Output::Close { conn, .. } => drop(self.services.remove(&conn)),
            Output::Frame { conn, frame } if frame.channel == Channel::Request => {
                self.answer_as_corosync(conn, &frame);
            }
            Output::Frame { conn, frame } => self.to_clients.push((conn, frame)),
            Output::Process(order) => self.execute_order(order),
            Output::Journal(event) => self.journal.push(event),
            Output::Log { level, text, .. } if level <= Level::Notice => self.log.push(text),
            Output::Reset(how) => self.log.push(format!("reset {how:?}")),
            Output::SyncDisks => self.log.push("flush".into()),
            Output::Ready => self.log.push("ready".into()),
            Output::Exit { code } => {
                self.has_exited = true;
                self.log.push(format!("exit {code}"));
            }
            _ => {}
        }
    }

    fn connect(&mut self, conn: Conn, service: String) {
        let closed = Input::Closed { conn, why: "connection refused".into() };
        if matches!(service.as_str(), "cmap" | "cfg" | "cpg") {
            if !self.corosync {
                return self.inputs.push_back(closed);
            }
            let peer = Credentials { pid: 1, uid: 0, gid: 0 };
            self.inputs.push_back(Input::Connected { conn, peer });
            self.services.insert(conn, service);
            return;
        }
        let spec = SUBDAEMONS.iter().find(|spec| spec.service == service).expect("a daemon's");
        let serves = |(_, p): &(&u32, &Process)| p.serves && p.program.ends_with(spec.name);
        match self.processes.iter().find(serves) {
            None => self.inputs.push_back(closed),
            Some((pid, process)) if process.frozen => {
                let peer = Credentials { pid: *pid, uid: process.uid, gid: process.gid };
                self.backlog.push(Input::Connected { conn, peer });
            }
            Some(_) if self.refusal.is_some() => {
                let why = format!("the server refused: {}", self.refusal.unwrap_or_default());
                self.inputs.push_back(Input::Closed { conn, why });
            }
            Some((pid, process)) => {
                let peer = Credentials { pid: *pid, uid: process.uid, gid: process.gid };
                self.inputs.push_back(Input::Connected { conn, peer });
            }
        }
    }

    /// Answers a request as Corosync would, with a cmap that has only `logging.debug`.
    fn answer_as_corosync(&mut self, conn: Conn, frame: &Frame) {
        let service = self.services.get(&conn).cloned().unwrap_or_default();
        let (mut error, mut body) = (1, vec![0; 8]);
        if (service.as_str(), frame.id) == ("cmap", 2) {
            let is_debug = frame.body.windows(13).any(|window| window == b"logging.debug");
            match self.debug.filter(|_| is_debug) {
                None => error = 12,
                Some(value) => {
                    let len = u64::try_from(value.len() + 1).expect("short");
                    body = [&len.to_ne_bytes()[..], &[11, 0, 0, 0, 0, 0, 0, 0]].concat();
                    body.extend(value.as_bytes());
                    body.push(0);
                }
            }
        }
        if (service.as_str(), frame.id) == ("cfg", 3) {
            self.log.push("corosync is asked to end".into());
            return self.set_corosync_gone();
        }
        let frame = Frame { channel: Channel::Response, id: frame.id, error, body };
        self.inputs.push_back(Input::Frame { conn, frame });
    }

    fn set_corosync_gone(&mut self) {
        self.corosync = false;
        for (conn, _) in std::mem::take(&mut self.services) {
            self.inputs.push_back(Input::Closed { conn, why: "hung up".into() });
        }
    }

    fn execute_order(&mut self, order: ProcessCommand) {
        match order {
            ProcessCommand::Start { process, launch } => self.start(process, launch),
            ProcessCommand::Adopt { process, pid } => {
                let event = match self.processes.contains_key(&pid) {
                    true => {
                        self.handles.insert(process, pid);
                        ProcessEvent::Running { process, pid }
                    }
                    false => ProcessEvent::Gone { process },
                };
                self.inputs.push_back(Input::Process(event));
            }
            ProcessCommand::Signal { process, signal } => {
                let Some(pid) = self.handles.get(&process).copied() else { return };
                let Some(target) = self.processes.get(&pid) else { return };
                let name = target.program.rsplit('/').next().unwrap_or_default().to_owned();
                self.log.push(format!("signal {signal} to {name}"));
                match signal {
                    9 => self.terminate_pid(pid, Err(9)),
                    _ if target.frozen => {}
                    15 if target.ignores_sigterm => {}
                    15 => self.terminate_pid(pid, Ok(0)),
                    _ => self.terminate_pid(pid, Err(signal)),
                }
            }
            ProcessCommand::Find { process, program } => {
                let runs = self.processes.iter().filter(|(_, p)| {
                    p.program == program || p.program.rsplit('/').next() == Some(&program)
                });
                let pids = runs.map(|(pid, _)| *pid).collect();
                self.inputs.push_back(Input::Process(ProcessEvent::Found { process, pids }));
            }
        }
    }

    fn start(&mut self, process: ProcessId, launch: Launch) {
        let name = launch.program.rsplit('/').next().unwrap_or_default().to_owned();
        let (uid, gid) = launch.account.map_or((0, 0), |account| (account.uid, account.gid));
        self.environment = launch.env;
        self.log.push(format!("start {name} as {uid}"));
        let pid = self.add(Process {
            program: launch.program,
            uid,
            gid,
            serves: true,
            frozen: false,
            ignores_sigterm: false,
            child_of: Some(process),
        });
        self.handles.insert(process, pid);
        self.inputs.push_back(Input::Process(ProcessEvent::Running { process, pid }));
    }
}

pub(super) const REBOOT: Reset = Reset::RebootNow;

pub(super) fn now(ms: u64) -> Now {
    let wall = i64::try_from(ms).expect("a test is short") * 1_000_000;
    Now { mono: Mono(ms * 1_000_000), wall: Wall(wall), utc_offset_s: 0 }
}
