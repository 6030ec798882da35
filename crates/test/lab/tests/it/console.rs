//! `crm_mon` as somebody sees it who sits at a terminal: Debian's and ours on the same running
//! cluster, each in a terminal of its own (tmux), whose screen is read.

use std::time::Duration;

use lab::{Lab, Spec};

use crate::support::{light, tree_in_nodes, wait_for};

const PATIENCE: Duration = Duration::from_secs(60);
const SIZE: (u32, u32) = (80, 24);

/// A terminal on a node.
struct Terminal<'a> {
    lab: &'a Lab,
    name: &'a str,
}

impl<'a> Terminal<'a> {
    /// With a program in it; how that ended stands there afterwards.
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
        self.lab.run_in(1, &["sh", "-c", &line]).unwrap_or_else(|why| panic!("{line}: {why}"))
    }

    fn press(&self, keys: &str) {
        self.tmux(&format!("send-keys {keys}"));
    }

    fn resize(&self, columns: u32, rows: u32) {
        self.tmux(&format!("resize-window -x {columns} -y {rows}"));
    }

    /// The rows that have something in them, without what changes from one moment to the next,
    /// and what 2.1.9 shows more than 2.1.5.
    fn screen(&self) -> Vec<String> {
        let text = self.tmux("capture-pane -p");
        let known = |line: &str| match line.split_once("* Last updated:") {
            Some((indent, _)) => format!("{indent}* Last updated:"),
            None => line.trim_end().replace(" (Pacemaker is running)", ""),
        };
        text.lines().map(known).filter(|line| !line.is_empty()).collect()
    }

    #[track_caller]
    fn shows(&self, what: &str) {
        let shown = || self.screen().iter().any(|line| line.contains(what));
        let end = std::time::Instant::now() + PATIENCE;
        while !shown() {
            let is_over = std::time::Instant::now() > end;
            assert!(
                !is_over,
                "{} does not show {what:?}:\n{}",
                self.name,
                self.screen().join("\n")
            );
            std::thread::sleep(Duration::from_millis(20));
        }
    }

    #[track_caller]
    fn hides(&self, what: &str) {
        let hidden = || !self.screen().iter().any(|line| line.contains(what));
        wait_for(&format!("{} without {what:?}", self.name), PATIENCE, hidden);
    }
}

fn run(lab: &Lab, script: &str) -> String {
    lab.run_in(1, &["sh", "-c", script]).unwrap_or_else(|why| panic!("{script}: {why}"))
}

/// A cluster of one node with a resource, one that must not run, an attribute and a ticket.
fn fill(lab: &Lab) {
    lab.start_stack(&[1]).unwrap();
    let online =
        || lab.run_in(1, &["crm_mon", "-1"]).is_ok_and(|said| said.contains("Online: [ n1"));
    wait_for("a node that is online", PATIENCE, online);
    run(
        lab,
        "for id in db idle; do cibadmin -C -o resources -X \"<primitive id='$id' class='ocf' \
         provider='pacemaker' type='Dummy'/>\" || exit; done; \
         cibadmin -C -o constraints -X \"<rsc_location id='away' rsc='idle' node='n1' \
         score='-INFINITY'/>\" && crm_attribute -N n1 -n colour -v red && \
         crm_ticket -t mine -g --force && crm_resource --wait -t 60",
    );
}

/// Keys, and what appears when they are pressed; pressed again, it goes.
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
    fill(&lab);
    let program = format!("{}/usr/sbin/crm_mon", tree_in_nodes(&lab));
    let theirs = Terminal::open(&lab, "theirs", "crm_mon");
    let ours = Terminal::open(&lab, "ours", &program);
    let both = [&theirs, &ours];
    for terminal in both {
        terminal.shows("* db");
    }
    every_key(both);
    list_of_keys(both);
    scrolls(&ours);
    the_cluster_ends(&lab, &ours);
    theirs.tmux("kill-server");
    unusual_terminals(&lab, &program);
    ours.tmux("kill-server");
}

fn every_key(both @ [theirs, ours]: [&Terminal; 2]) {
    for (key, what) in KEYS {
        for terminal in both {
            terminal.press(key);
            terminal.shows(what);
        }
        // The tickets of 2.1.5 have another form, and its failures another order.
        if !["c", "R", "o", "t"].contains(key) {
            let same = || theirs.screen() == ours.screen();
            let end = std::time::Instant::now() + PATIENCE;
            while !same() {
                let told = format!("{:#?}\n{:#?}", theirs.screen(), ours.screen());
                assert!(std::time::Instant::now() < end, "after {key}: theirs, ours\n{told}");
                std::thread::sleep(Duration::from_millis(20));
            }
        }
        for terminal in both {
            terminal.press(key);
            terminal.hides(what);
            // What was done stands there without times, too.
            if *key == "t" {
                terminal.press("o");
            }
        }
    }
}

fn list_of_keys(both: [&Terminal; 2]) {
    for terminal in both {
        terminal.press("D");
        terminal.hides("Cluster Summary");
        // The list of keys stays while they are pressed, and any other one ends it.
        terminal.press("?");
        terminal.shows("* D:");
        terminal.press("c");
        terminal.shows("* c:");
        terminal.press("D");
        terminal.hides("* D:");
        terminal.press("x");
        terminal.shows("Tickets:");
        terminal.press("c");
        terminal.hides("Tickets:");
    }
}

/// More than fits can be scrolled to, and a larger terminal shows all of it.
fn scrolls(ours: &Terminal) {
    ours.press("A");
    ours.shows("colour");
    ours.resize(60, 8);
    ours.shows("lines 1-7 of");
    ours.press("End");
    ours.shows("colour");
    ours.hides("Cluster Summary");
    ours.press("Up PageUp PageUp");
    ours.shows("Cluster Summary");
    ours.resize(5, 2);
    ours.shows("Clust");
    ours.resize(120, 50);
    ours.shows("Cluster Summary");
    ours.shows("colour");
    ours.hides("lines 1-");
}

/// And comes back while somebody looks, who then leaves.
fn the_cluster_ends(lab: &Lab, ours: &Terminal) {
    lab.run_in(1, &["sh", "-c", "kill -9 $(pidof pacemaker-based)"]).unwrap();
    ours.shows("* db");
    ours.press("q");
    ours.shows("ended with 0");
    let unchanged = "cmp /tmp/ours.before /tmp/ours.after && echo same";
    wait_for("the end", PATIENCE, || !run(lab, "cat /tmp/ours.after 2>/dev/null; true").is_empty());
    assert!(run(lab, &format!("{unchanged}; true")).contains("same"), "its keys are as before");
}

/// No terminal, one that cannot be steered, one that nobody knows, and one that goes away.
fn unusual_terminals(lab: &Lab, program: &str) {
    let is_back = || lab.run_in(1, &["crm_mon", "-1"]).is_ok_and(|said| said.contains("* db"));
    wait_for("the cluster to be back", PATIENCE, is_back);
    let piped = run(lab, &format!("TERM=xterm {program} | cat"));
    assert!(piped.contains("* db") && !piped.contains('\x1b'), "{piped}");
    let simple = Terminal::open(lab, "simple", &format!("env TERM=dumb {program}"));
    simple.shows("ended with 0");
    simple.shows("* db");
    simple.tmux("kill-server");
    let strange = Terminal::open(lab, "strange", &format!("env TERM=nonsense {program}"));
    strange.shows("Error opening terminal: nonsense.");
    strange.shows("ended with 1");
    strange.tmux("kill-server");
    terminals_go(lab, program);
}

/// Who shows the cluster ends with his terminal, also where the signal of that is ignored; who
/// waits for it ends by the signal, or sees to the end what he waits for.
fn terminals_go(lab: &Lab, program: &str) {
    for name in ["gone", "deaf"] {
        let deaf = if name == "deaf" { "trap \"\" HUP; " } else { "" };
        let gone = Terminal::open(lab, name, &format!("sh -c \"{deaf}exec {program}\""));
        gone.shows("* db");
        gone.tmux("kill-server");
        // Only what this test started on the node bears the name.
        let ended = || lab.run_in(1, &["pidof", "crm_mon"]).is_err();
        wait_for(&format!("no crm_mon whose terminal is {name}"), PATIENCE, ended);
    }
    run(lab, "crm_resource -r db -p op_sleep -v 3 && crm_resource --wait -t 60");
    let tool = program.replace("crm_mon", "crm_resource");
    let waits = || lab.run_in(1, &["pidof", "crm_resource"]).is_ok();
    for (tool, line) in
        [("crm_resource", "--wait"), (&*tool, "--wait"), (&*tool, "--restart -r db")]
    {
        run(lab, "crm_resource -r db -p state -v /run/db-$(date +%N)");
        let gone = Terminal::open(lab, "waits", &format!("{tool} {line}"));
        wait_for("somebody who waits", PATIENCE, waits);
        if tool != "crm_resource" {
            gone.shows("s: waiting for db");
        }
        gone.tmux("kill-server");
        wait_for(&format!("the end of {tool} {line}"), Duration::from_secs(3), || !waits());
        run(lab, "crm_resource --wait -t 60");
    }
}
