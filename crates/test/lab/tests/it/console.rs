//! Compares the interactive console mode of Debian's `crm_mon` and Systole's on one cluster. Each
//! runs in its own tmux session, whose screen the test reads.

use std::time::Duration;

use lab::{Lab, Spec};

use crate::support::{light, tree_in_nodes, wait_for};

const TIMEOUT: Duration = Duration::from_secs(60);
const SIZE: (u32, u32) = (80, 24);

/// A tmux session on n1.
struct Terminal<'a> {
    lab: &'a Lab,
    name: &'a str,
}

impl<'a> Terminal<'a> {
    /// Runs `program` in a new session, and prints its exit status there afterwards. The terminal
    /// settings before and after the run are saved in `/tmp`.
    fn open(lab: &'a Lab, name: &'a str, program: &str) -> Self {
        let terminal = Self { lab, name };
        let (columns, rows) = SIZE;
        terminal.tmux(&format!(
            "-f /dev/null new-session -d -x {columns} -y {rows} \
             'stty -g > /tmp/{name}.before; {program}; echo ended with $?; \
             stty -g > /tmp/{name}.after; sleep 1000'"
        ));
        terminal
    }

    fn tmux(&self, command: &str) -> String {
        let line = format!("LC_ALL=C.UTF-8 tmux -L {} {command}", self.name);
        self.lab.run_in(1, &["sh", "-c", &line]).unwrap_or_else(|error| panic!("{line}: {error}"))
    }

    fn press(&self, keys: &str) {
        self.tmux(&format!("send-keys {keys}"));
    }

    fn resize(&self, columns: u32, rows: u32) {
        self.tmux(&format!("resize-window -x {columns} -y {rows}"));
    }

    /// The non-empty rows, without the update time and the text that 2.1.9 adds to 2.1.5's output.
    fn screen(&self) -> Vec<String> {
        let text = self.tmux("capture-pane -p");
        let normalize = |line: &str| match line.split_once("* Last updated:") {
            Some((indent, _)) => format!("{indent}* Last updated:"),
            None => line.trim_end().replace(" (Pacemaker is running)", ""),
        };
        text.lines().map(normalize).filter(|line| !line.is_empty()).collect()
    }

    #[track_caller]
    fn wait_for_text(&self, what: &str) {
        let shown = || self.screen().iter().any(|line| line.contains(what));
        let end = std::time::Instant::now() + TIMEOUT;
        while !shown() {
            let is_expired = std::time::Instant::now() > end;
            assert!(
                !is_expired,
                "{} does not show {what:?}:\n{}",
                self.name,
                self.screen().join("\n")
            );
            std::thread::sleep(Duration::from_millis(20));
        }
    }

    #[track_caller]
    fn wait_for_no_text(&self, what: &str) {
        let hidden = || !self.screen().iter().any(|line| line.contains(what));
        wait_for(&format!("{} without {what:?}", self.name), TIMEOUT, hidden);
    }
}

fn run(lab: &Lab, script: &str) -> String {
    lab.run_in(1, &["sh", "-c", script]).unwrap_or_else(|error| panic!("{script}: {error}"))
}

/// Starts a one-node cluster with a running resource, a banned resource, an attribute and a ticket.
fn start_cluster(lab: &Lab) {
    lab.start_stack(&[1]).unwrap();
    let online =
        || lab.run_in(1, &["crm_mon", "-1"]).is_ok_and(|output| output.contains("Online: [ n1"));
    wait_for("a node that is online", TIMEOUT, online);
    run(
        lab,
        "for id in db idle; do cibadmin -C -o resources -X \"<primitive id='$id' class='ocf' \
         provider='pacemaker' type='Dummy'/>\" || exit; done; \
         cibadmin -C -o constraints -X \"<rsc_location id='away' rsc='idle' node='n1' \
         score='-INFINITY'/>\" && crm_attribute -N n1 -n colour -v red && \
         crm_ticket -t mine -g --force && crm_resource --wait -t 60",
    );
}

/// Prints the end of the node's log if the test fails.
struct LogOnFailure<'a>(&'a Lab);

impl Drop for LogOnFailure<'_> {
    fn drop(&mut self) {
        if std::thread::panicking() {
            let script = "crm_mon -1; grep -v info: /var/log/pacemaker/pacemaker.log | tail -60";
            eprintln!("{}", self.0.run_in(1, &["sh", "-c", script]).unwrap_or_default());
        }
    }
}

/// Each key, with the text that it toggles.
const KEYS: &[(&str, &str)] = &[
    ("n", "* Resources:"),
    ("b", "Active n1"),
    ("R", "Node n1 (1)"),
    ("r", "Full List of Resources"),
    ("o", "Operations:"),
    ("t", "exec-time="),
    ("f", "Migration Summary:"),
    ("A", "colour"),
    ("c", "Tickets:"),
    ("L", "prevents idle from running on n1"),
];

#[test]
fn a_person_sees_the_same_in_our_crm_mon_as_in_debians() {
    let mut spec = Spec::new(1);
    spec.cib.fencing = false;
    let (lab, _machine) = light(spec);
    let _log = LogOnFailure(&lab);
    start_cluster(&lab);
    let program = format!("{}/usr/sbin/crm_mon", tree_in_nodes(&lab));
    let theirs = Terminal::open(&lab, "theirs", "crm_mon");
    let ours = Terminal::open(&lab, "ours", &program);
    let both = [&theirs, &ours];
    for terminal in both {
        terminal.wait_for_text("* db");
    }
    check_toggle_keys(both);
    check_help_screen(both);
    check_scrolling(&ours);
    check_cib_loss_and_quit(&lab, &ours);
    theirs.tmux("kill-server");
    check_unusual_terminals(&lab, &program);
    ours.tmux("kill-server");
}

fn check_toggle_keys(both @ [theirs, ours]: [&Terminal; 2]) {
    for (key, what) in KEYS {
        for terminal in both {
            terminal.press(key);
            terminal.wait_for_text(what);
        }
        // 2.1.5 formats tickets differently, and lists failures in another order.
        if !["c", "R", "o", "t"].contains(key) {
            let same = || theirs.screen() == ours.screen();
            let end = std::time::Instant::now() + TIMEOUT;
            while !same() {
                let screens = format!("{:#?}\n{:#?}", theirs.screen(), ours.screen());
                assert!(std::time::Instant::now() < end, "after {key}: theirs, ours\n{screens}");
                std::thread::sleep(Duration::from_millis(20));
            }
        }
        for terminal in both {
            terminal.press(key);
            terminal.wait_for_no_text(what);
            // "t" also turned on the operation history, which stays when the timings are hidden.
            if *key == "t" {
                terminal.press("o");
            }
        }
    }
}

fn check_help_screen(both: [&Terminal; 2]) {
    for terminal in both {
        terminal.press("D");
        terminal.wait_for_no_text("Cluster Summary");
        // The help screen stays open while its keys are pressed. Any other key closes it.
        terminal.press("?");
        terminal.wait_for_text("* D:");
        terminal.press("c");
        terminal.wait_for_text("* c:");
        terminal.press("D");
        terminal.wait_for_no_text("* D:");
        terminal.press("x");
        terminal.wait_for_text("Tickets:");
        terminal.press("c");
        terminal.wait_for_no_text("Tickets:");
    }
}

/// Output that exceeds the terminal can be scrolled, and a larger terminal shows all of it.
fn check_scrolling(ours: &Terminal) {
    ours.press("A");
    ours.wait_for_text("colour");
    ours.resize(60, 8);
    ours.wait_for_text("lines 1-7 of");
    ours.press("End");
    ours.wait_for_text("colour");
    ours.wait_for_no_text("Cluster Summary");
    ours.press("Up PageUp PageUp");
    ours.wait_for_text("Cluster Summary");
    ours.resize(5, 2);
    ours.wait_for_text("Clust");
    ours.resize(120, 50);
    ours.wait_for_text("Cluster Summary");
    ours.wait_for_text("colour");
    ours.wait_for_no_text("lines 1-");
}

/// Kills the CIB manager under a running `crm_mon`, which must keep showing the cluster. Quitting
/// must then restore the terminal settings.
fn check_cib_loss_and_quit(lab: &Lab, ours: &Terminal) {
    lab.run_in(1, &["sh", "-c", "kill -9 $(pidof pacemaker-based)"]).unwrap();
    ours.wait_for_text("* db");
    ours.press("q");
    ours.wait_for_text("ended with 0");
    let unchanged = "cmp /tmp/ours.before /tmp/ours.after && echo same";
    wait_for("the end", TIMEOUT, || !run(lab, "cat /tmp/ours.after 2>/dev/null; true").is_empty());
    assert!(run(lab, &format!("{unchanged}; true")).contains("same"), "its keys are as before");
}

/// Covers a pipe, a dumb terminal, an unknown terminal type and a terminal that hangs up.
fn check_unusual_terminals(lab: &Lab, program: &str) {
    let is_back = || lab.run_in(1, &["crm_mon", "-1"]).is_ok_and(|output| output.contains("* db"));
    wait_for("the cluster to be back", TIMEOUT, is_back);
    let piped = run(lab, &format!("TERM=xterm {program} | cat"));
    assert!(piped.contains("* db") && !piped.contains('\x1b'), "{piped}");
    let simple = Terminal::open(lab, "simple", &format!("env TERM=dumb {program}"));
    simple.wait_for_text("ended with 0");
    simple.wait_for_text("* db");
    simple.tmux("kill-server");
    let strange = Terminal::open(lab, "strange", &format!("env TERM=nonsense {program}"));
    strange.wait_for_text("Error opening terminal: nonsense.");
    strange.wait_for_text("ended with 1");
    strange.tmux("kill-server");
    check_hangups(lab, program);
}

/// `crm_mon` exits when its terminal hangs up, even if SIGHUP is ignored. A waiting `crm_resource`
/// is either killed by the signal or runs until its wait is over.
fn check_hangups(lab: &Lab, program: &str) {
    for name in ["gone", "deaf"] {
        let ignore_sighup = if name == "deaf" { "trap \"\" HUP; " } else { "" };
        let gone = Terminal::open(lab, name, &format!("sh -c \"{ignore_sighup}exec {program}\""));
        gone.wait_for_text("* db");
        gone.tmux("kill-server");
        // The only processes of this name on the node are the ones that this test started.
        let ended = || lab.run_in(1, &["pidof", "crm_mon"]).is_err();
        wait_for(&format!("no crm_mon whose terminal is {name}"), TIMEOUT, ended);
    }
    run(lab, "crm_resource -r db -p op_sleep -v 3 && crm_resource --wait -t 60");
    let tool = program.replace("crm_mon", "crm_resource");
    let waits = || lab.run_in(1, &["pidof", "crm_resource"]).is_ok();
    for (tool, line) in
        [("crm_resource", "--wait"), (&*tool, "--wait"), (&*tool, "--restart -r db")]
    {
        run(lab, "crm_resource -r db -p state -v /run/db-$(date +%N)");
        let gone = Terminal::open(lab, "waits", &format!("{tool} {line}"));
        wait_for("a waiting client", TIMEOUT, waits);
        if tool != "crm_resource" {
            gone.wait_for_text("s: waiting for db");
        }
        gone.tmux("kill-server");
        wait_for(&format!("the end of {tool} {line}"), Duration::from_secs(3), || !waits());
        run(lab, "crm_resource --wait -t 60");
    }
}
