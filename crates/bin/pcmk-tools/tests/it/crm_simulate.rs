//! Compares `crm_simulate` with that of Pacemaker 2.1.5: fixed command lines, random events and
//! failures on a small cluster, the saved files, and the live CIB.
//!
//! Systole follows 2.1.9, so [`normalize`] and [`comparable`] remove what upstream changed in
//! between: titles (1e4a0be89d), names of scheduler phases (ed9063b39d, 301c728721, 0c5b7392ac),
//! values of fail counts (ce3a9863df), the warning about unvalidated CIBs (f45a727c1c), and the
//! messages about failures (774d6cb66b) and `on-fail` (5c8b1bc0f3). The titles above scores
//! (967701673c) and the message for input that is not XML (e4b9104b61) are not compared.

use compare::based::{Mode, Setup};
use sansio::Rng;

use crate::beside::{RunResult, Sandbox, SandboxPair, words};

const CIB: &str = include_str!("simulate.xml");

const LINES: &[&str] = &[
    "-x in.xml",
    "-x in.xml -R",
    "-x in.xml -S",
    "-x in.xml -SQ",
    "-x in.xml -sSQ",
    "-x in.xml -sUSQ",
    "-x in.xml -S --output-as=xml",
    "-x in.xml -sU --output-as=xml",
    "-x in.xml -sUQ --output-as=xml",
    "-x in.xml -S --output-as=none",
    "-x in.xml -S --output-to=printed",
    "-x in.xml -A -c",
    "-x in.xml -A -c --output-as=xml",
    "-x in.xml -S -O out.xml -I saved.xml -G graph.xml",
    "-x in.xml -R -D drawing.dot",
    "-x in.xml -R -D drawing.dot -a",
    "-x in.xml -R -D drawing.dot -V",
    "-x in.xml -VV",
    "-x in.xml -SVV",
    "-x in.xml -SVV --output-as=xml",
    "-x in.xml -sRQV",
    "-x in.xml -d n2 -SVV",
    "-x doubtful.xml -V",
    "-x doubtful.xml -VV",
    "-x doubtful.xml -SV",
    "-x doubtful.xml -SVV",
    "-x in.xml -X",
    "-x in.xml -XQ",
    "-x none.xml -R",
    "-x old.xml -R -O out.xml",
    "-x unnamed.xml -Q",
    "-x wrong.xml",
    "-x wrong.xml -S --output-as=xml",
    "-x older.xml",
    "-p",
    "-pS",
    "-S",
    "-x in.xml -p -R",
    "-p -x in.xml -R",
    "-x in.xml extra",
    "--nope",
    "-x",
    "-N many",
    "-x in.xml -O /nonexistent/out",
    "-x in.xml -I /nonexistent/out",
    "-x in.xml -G /nonexistent/out",
    "-x in.xml -D /nonexistent/out",
    "-x in.xml -t 2020-01-01",
    "-x in.xml -R -t '2020-01-01 12:00:00Z'",
    "-x in.xml -t nonsense",
    "-x dated.xml -S",
    "-x dated.xml -S -t 2021-001",
    "-x in.xml -q false -I saved.xml",
    "-x in.xml -q false -w true -I saved.xml -R",
    "-x in.xml -w 1 -w 0 -I saved.xml --output-as=xml",
    "-x in.xml -u n4 -S -O out.xml -I saved.xml",
    "-x in.xml -u n1 -d n2 -f n3 -R -I saved.xml",
    "-x in.xml -d n2 -Q -I saved.xml",
    "-x in.xml -d n2 --output-as=xml -R",
    "-x in.xml -g t -r u -b t -e u -I saved.xml",
    "-x in.xml -g t -S -O out.xml --output-as=xml",
    "-x in.xml -i p1_monitor_10000@n1=7 -S -O out.xml -I saved.xml",
    "-x in.xml -i c:0_monitor_0@n2=0 -S -O out.xml",
    "-x in.xml -i p1_start_0@n1=1 -R --output-as=xml",
    "-x in.xml -i p1",
    "-x in.xml -i p1@n1",
    "-x in.xml -i nothing_monitor_0@n1=0",
    "-x in.xml -i p1_monitor_0@n1=x --output-as=xml",
    "-x in.xml -F p2_start_0@n1=1 -F p2_start_0@n2=1 -O out.xml",
    "-x in.xml -F p2_start_0@n1=one -F p2_start_0@n2=one",
    "-x in.xml -S -F c:0_start_0@n1=5 -F c_start_0@n2=5 -O out.xml --output-as=xml",
    "-x in.xml -S -F g1_stop_0@n1=1 -Q",
];

/// Removes the differences between the two versions, and the current time, from an output.
fn normalize(text: &str) -> String {
    let text = text
        .replace("Allocation Scores", "Assignment Scores")
        .replace("pcmk__finalize_assignment", "pcmk__assign_resource")
        .replace("pcmk__clone_allocate", "pcmk__clone_assign")
        .replace("pcmk__bundle_allocate", "pcmk__bundle_assign")
        .replace("=value++ ", "=1 ")
        .replace("value=\"value++\"", "value=\"1\"")
        .replace("validate-with=\"pacemaker-3.10\"", "validate-with=\"pacemaker-3.9\"")
        .replace("transition_id=\"0\"", "transition_id=\"1\"")
        .replace(" | exit-status=", " | rc=")
        .replace(
            "(unpack_operation_on_fail) \terror: Using default 'on-fail' for monitor of p1 because \
             'maybe' is not valid",
            "(unpack_operation) \terror: Resource p1: Unknown failure type (maybe)",
        );
    let text = without_scheduler_attrs(&crate::beside::normalize_xml(&text));
    without_timestamps(&without_recent_dates(&text))
}

/// Removes the attributes that upstream's scheduler adds to the entries of failures, which end up
/// in its saved input.
fn without_scheduler_attrs(text: &str) -> String {
    let mut out = String::new();
    for line in text.lines() {
        let marked = line.split_once(" uname=\"").filter(|_| line.contains("<lrm_rsc_op "));
        match marked {
            Some((kept, _)) => out.push_str(&format!("{kept}/>\n")),
            None => out.push_str(&format!("{line}\n")),
        }
    }
    out
}

/// Blanks the formatted times of simulated failures. Those of the input are from 2020, and stay.
fn without_recent_dates(text: &str) -> String {
    let marks = ["last-rc-change='", "last-failure='", "last-rc-change=\"2", "last-failure=\""];
    marks.iter().fold(text.to_owned(), |text, mark| {
        let mut parts = text.split(mark);
        let first = parts.next().unwrap_or_default().to_owned();
        parts.fold(first, |out, part| {
            let end = part.find(['\'', '"']).unwrap_or(0);
            let is_old = part[..end].contains("2020") || part.starts_with("020-");
            out + mark + if is_old { part } else { &part[end..] }
        })
    })
}

/// Replaces current Unix timestamps, which have ten digits and begin with 17 or 18.
fn without_timestamps(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    let mut digits = String::new();
    for c in text.chars().chain(['\0']) {
        if c.is_ascii_digit() {
            digits.push(c);
            continue;
        }
        let is_timestamp =
            digits.len() == 10 && (digits.starts_with("17") || digits.starts_with("18"));
        out.push_str(if is_timestamp { "NOW" } else { &digits });
        digits.clear();
        out.push(c);
    }
    out.pop();
    out
}

/// Normalizes a result, and drops the validation errors and the messages that only one side prints.
fn comparable(did: &RunResult) -> RunResult {
    let is_ignored = |line: &str| {
        line.contains("validity error")
            || line.starts_with("crm_simulate: ")
            || line.contains("Triggered fatal assertion")
            || line.starts_with("Schema validation of configuration is disabled")
            || line.starts_with("Cannot upgrade configuration")
    };
    let err: Vec<&str> = did.err.lines().filter(|line| !is_ignored(line)).collect();
    let err = normalize(&err.join("\n"));
    let files = did.files.iter().map(|(name, text)| (name.clone(), normalize(text))).collect();
    RunResult { out: normalize(&did.out), err, files, code: did.code }
}

fn write_inputs(place: &Sandbox) {
    place.put("in.xml", CIB);
    place.put("none.xml", &CIB.replace("pacemaker-3.7", "none"));
    place.put("old.xml", &CIB.replace("pacemaker-3.7", "pacemaker-2.10"));
    place.put("unnamed.xml", &CIB.replace(" validate-with=\"pacemaker-3.7\"", ""));
    place.put("wrong.xml", &CIB.replace("uname=\"n1\" id", "unam=\"n1\" id"));
    let older = CIB.replace("pacemaker-3.7", "pacemaker-1.2");
    place.put("older.xml", &older.replace("uname=\"n1\" id", "unam=\"n1\" id"));
    let doubtful = CIB.replace("pacemaker-3.7", "none");
    let doubtful = doubtful.replace("timeout=\"20s\"", "timeout=\"20s\" on-fail=\"maybe\"");
    let doubtful =
        doubtful.replace("stonith-enabled\" value=\"true\"", "stonith-enabled\" value=\"false\"");
    place.put("doubtful.xml", &doubtful.replace("value=\"2\"/>", "value=\"-2\"/>"));
    place.put("dated.xml", &CIB.replace("<cib ", "<cib execution-date=\"1600000000\" "));
}

fn with_retried_starts() -> String {
    let option = "<nvpair id=\"o-9\" name=\"start-failure-is-fatal\" value=\"false\"/>";
    CIB.replace("</cluster_property_set>", &format!("{option}</cluster_property_set>"))
}

fn differences(lines: &[String], input: &str) -> Vec<String> {
    let mut different = Vec::new();
    for line in lines {
        let both = SandboxPair::new();
        both.0.iter().for_each(write_inputs);
        if line.contains("_start_0@") {
            // 2.1.5 counts a failed start as 1, which is right only with this option.
            both.put("in.xml", &with_retried_starts());
        }
        let args = words(line);
        let [ours, theirs] =
            both.each(|place| comparable(&place.run("crm_simulate", &args, input)));
        if let Some(difference) = crate::beside::difference(&ours, &theirs) {
            different.push(format!("crm_simulate {line}\n{difference}"));
        }
    }
    different
}

#[test]
fn command_lines() {
    let lines: Vec<String> = LINES.iter().map(|line| (*line).to_owned()).collect();
    let different = differences(&lines, CIB);
    assert!(different.is_empty(), "{} differ:\n{}", different.len(), different.join("\n"));
}

/// Generates a random command line.
fn random_line(rng: &mut Rng) -> String {
    let nodes = ["n1", "n2", "n3"];
    // 2.1.5 miscounts failed stops, so `failures_are_counted_as_in_a_cluster` covers them.
    let operations = ["monitor_0", "monitor_10000", "start_0", "start_0", "promote_0"];
    let resources = ["p1", "p2", "p3", "g1", "g2", "c:0", "c:1", "m:0", "m", "f"];
    let mut line = String::from("-x in.xml -O out.xml -I saved.xml");
    let modes = [" -S", " -S", " -R", " -SQ", " -A", " -Sc", " -S --output-as=xml"];
    line.push_str(rng.pick(&modes).copied().unwrap_or_default());
    for (option, chance) in [("-u", 200), ("-d", 250), ("-f", 250)] {
        if rng.chance(chance) {
            line.push_str(&format!(" {option} {}", rng.pick(&nodes).copied().unwrap_or("n1")));
        }
    }
    for option in ["-g", "-r", "-b", "-e"] {
        if rng.chance(100) {
            line.push_str(&format!(" {option} t"));
        }
    }
    for (option, chance) in [("-i", 500), ("-i", 200), ("-F", 400), ("-F", 200)] {
        if rng.chance(chance) {
            line.push_str(&format!(
                " {option} {}_{}@{}={}",
                rng.pick(&resources).copied().unwrap_or("p1"),
                rng.pick(&operations).copied().unwrap_or("start_0"),
                rng.pick(&nodes).copied().unwrap_or("n1"),
                rng.pick(&["0", "1", "5", "7", "8"]).copied().unwrap_or("1"),
            ));
        }
    }
    if rng.chance(150) {
        line.push_str(rng.pick(&[" -q false", " -w true"]).copied().unwrap_or_default());
    }
    line
}

/// `CRM_SIMULATE_SEED` and `CRM_SIMULATE_COUNT` set the seed and the number of command lines.
#[test]
fn changes_and_failures_from_a_seed() {
    let number = |name| std::env::var(name).ok().and_then(|text| text.parse().ok());
    let mut rng = Rng::new(number("CRM_SIMULATE_SEED").unwrap_or(1));
    let count = number("CRM_SIMULATE_COUNT").unwrap_or(25);
    let lines: Vec<String> = (0..count).map(|_| random_line(&mut rng)).collect();
    let different = differences(&lines, "");
    assert!(different.is_empty(), "{} differ:\n{}", different.len(), different.join("\n"));
}

#[test]
fn the_live_cib() {
    let both = SandboxPair::live(|files| Setup::reference(Mode::Cluster, files));
    both.put("cib.xml", CIB);
    both.same("cibadmin", &["-R", "-x", "cib.xml"]);
    for line in ["-L", "-LS", "-LsSQ", "-LR -d n1", "-LS --output-as=xml", "-L -x cib.xml"] {
        let args = words(line);
        let [mut ours, mut theirs] =
            both.each(|place| comparable(&place.run("crm_simulate", &args, "")));
        // [SCHED-46] Systole clears the failure of p3 after its stop, and upstream before.
        let [our_clearing, their_clearing] = [&mut ours, &mut theirs].map(take_clearing);
        let is_later = our_clearing.zip(their_clearing).map(|(ours, theirs)| ours > theirs);
        assert_eq!(is_later, our_clearing.or(their_clearing).map(|_| true), "{line}");
        if let Some(difference) = crate::beside::difference(&ours, &theirs) {
            panic!("crm_simulate {line}\n{difference}");
        }
        assert!(line.contains("xml") || ours.out.contains("p1"), "{line}: {ours:?}");
    }
    let mut both = SandboxPair::new();
    both.set("CIB_file", "in.xml");
    both.put("in.xml", CIB);
    for line in ["-L", "-LS -d n1 -O out.xml"] {
        let args = words(line);
        let [ours, theirs] = both.each(|place| comparable(&place.run("crm_simulate", &args, "")));
        assert_eq!(crate::beside::difference(&ours, &theirs), None, "crm_simulate {line}");
    }
}

/// Removes the line of the `clear_failcount` action, and returns its number.
fn take_clearing(did: &mut RunResult) -> Option<usize> {
    let mut lines: Vec<&str> = did.out.split_inclusive('\n').collect();
    let at = lines.iter().position(|line| line.contains("clear_failcount"))?;
    lines.remove(at);
    did.out = lines.concat();
    Some(at)
}

#[test]
fn a_missing_daemon_or_unreadable_input_is_an_error() {
    let both = SandboxPair::new();
    for place in &both.0 {
        for (line, code) in [("-L", 66), ("-L --output-as=xml", 66)] {
            let did = place.run("crm_simulate", &words(line), "");
            assert_eq!(did.code, Some(code), "{line}: {did:?}");
        }
    }
    // Pacemaker 2.1.5 continues without a document and fails an assertion, so only Systole is run.
    let did = both.0[0].run("crm_simulate", &words("-x nothing.xml"), "");
    assert_eq!(did.code, Some(65), "{did:?}");
    assert!(did.err.contains("Could not read input XML: Bad input value provided"), "{did:?}");
    let did = both.0[0].run("crm_simulate", &words("-R"), "no XML");
    assert_eq!(did.code, Some(65), "{did:?}");
}

#[test]
fn a_directory_is_profiled() {
    let both = SandboxPair::new();
    for place in &both.0 {
        let directory = place.path().join("cases");
        std::fs::create_dir(&directory).expect("made");
        for name in ["a.xml", "b.xml", ".c.xml", "d.txt"] {
            std::fs::write(directory.join(name), CIB).expect("written");
        }
        let run = |line: &str| {
            let did = place.command_of("crm_simulate").args(words(line)).output().expect("runs");
            let out = String::from_utf8_lossy(&did.stdout).into_owned();
            // The durations are not compared.
            let is_time = |c: char| c.is_ascii_digit() || c == '.';
            let lines = out.lines().map(|line| match line.split_once(" ... ") {
                Some((what, took)) => format!("{what} ... {}", took.trim_start_matches(is_time)),
                None => line.to_owned(),
            });
            lines.collect::<Vec<_>>().join("\n")
        };
        let timings =
            "Timings:\n  * Testing cases/b.xml ...  secs\n  * Testing cases/a.xml ...  secs";
        assert_eq!(run("-P cases"), timings);
        assert_eq!(run("-P cases -N 3"), timings);
        let xml = run("-P cases --output-as=xml");
        let found = ["<timings>", "<timing file=\"cases/b.xml\" duration=\"", "cases/a.xml"];
        assert!(found.iter().all(|part| xml.contains(part)), "{xml}");
    }
}

/// Parses a printed score.
fn number(text: &str) -> i32 {
    match text.trim_start_matches('+') {
        "INFINITY" => 1_000_000,
        "-INFINITY" => -1_000_000,
        text => text.parse().expect("a score"),
    }
}

#[test]
fn contributions_add_up_to_the_scores_that_are_printed() {
    let both = SandboxPair::new();
    let place = &both.0[0];
    place.put("in.xml", CIB);
    let args = words("-x in.xml -s --explain-all --output-as=xml -d n2 -i p2_monitor_0@n1=5");
    let did = place.run("crm_simulate", &args, "");
    assert_eq!(did.code, Some(0), "{did:?}");
    let document = ha_xml::Document::parse(did.out.as_bytes()).expect("well-formed");
    let weights: Vec<_> = document.root().descendants().filter(|e| e.is("node_weight")).collect();
    let explanation = document.root().child("explanation").expect("requested");
    let mut compared = 0;
    for resource in explanation.elements().filter(|e| e.is("resource")) {
        for node in resource.elements().filter(|e| e.is("node")) {
            let parts = node.elements().filter(|e| e.is("contribution"));
            let sum = parts.fold(0, |sum: i32, part| match (part.attr("add"), part.attr("set")) {
                (Some(add), _) => match (sum, number(add)) {
                    (-1_000_000, _) | (_, -1_000_000) => -1_000_000,
                    (1_000_000, _) | (_, 1_000_000) => 1_000_000,
                    (sum, add) => (sum + add).clamp(-1_000_000, 1_000_000),
                },
                (None, set) => number(set.expect("one of both")),
            });
            // A score may be printed several times. Take the last one from the same scheduler
            // phase.
            let printed = weights.iter().rev().find(|weight| {
                weight.attr("id") == resource.attr("id")
                    && weight.attr("node") == node.attr("name")
                    && weight.attr("function") == resource.attr("function")
            });
            let Some(printed) = printed else { continue };
            assert_eq!(
                sum,
                number(printed.attr("score").expect("a score")),
                "{resource:?} {node:?}"
            );
            compared += 1;
        }
    }
    assert!(compared > 20, "{compared}");
    let did = place.run("crm_simulate", &words("-x in.xml -Q --explain nothing"), "");
    assert_eq!((did.code, did.err.contains("there is no resource 'nothing'")), (Some(105), true));
    let did = place.run("crm_simulate", &words("-x in.xml -q false -d n2 --explain p1"), "");
    let expected = "Explanation:
  * p1 is running on n1 and will be stopped: this partition has no quorum.
    * Scores: n1=100, n3=0
    * +100 on n1: location constraint l1
    * Not considered: n2 is offline
    * Start or reconnect the missing nodes; `corosync-quorumtool` shows the votes.
";
    assert!(did.out.contains(expected), "{}", did.out);
    assert!(!did.out.contains("* p3 "), "{}", did.out);
}

#[test]
fn why_points_to_explain_only_on_a_terminal_and_without_a_reason() {
    const HINT: &str = "Add --explain to see the scheduler's reasons and the next step.";
    let mut place = Sandbox::new(crate::beside::Side::Ours);
    let disabled = "name=\"target-role\" value=\"Stopped\"";
    place.put("in.xml", &CIB.replace("name=\"migration-threshold\" value=\"2\"", disabled));
    let file = place.path().join("in.xml");
    let on_terminal = |args: &str| {
        let mut script = std::process::Command::new("script");
        script.args(["-qec", &format!("\"$TOOLS\" crm_resource {args}"), "/dev/null"]);
        script.env("SHELL", "/bin/sh").env("TOOLS", crate::OURS).env("CIB_file", &file);
        let output = script.output().expect("script(1) runs");
        assert!(output.status.success(), "{args}: {output:?}");
        String::from_utf8_lossy(&output.stdout).into_owned()
    };
    for args in ["--why", "--why -r g"] {
        assert!(on_terminal(args).contains(HINT), "{args}");
    }
    for args in ["--why -r p2", "--why -r g --explain", "--why -r g --output-as=xml"] {
        assert!(!on_terminal(args).contains(HINT), "{args}");
    }
    place.set("CIB_file", file.to_str().expect("a UTF-8 path"));
    let did = place.run("crm_resource", &words("--why -r g"), "");
    assert_eq!((&*did.out, &*did.err), ("Resource g is not running\n", ""));
}

#[test]
fn failures_are_counted_as_in_a_cluster() {
    let place = Sandbox::new(crate::beside::Side::Ours);
    place.put("in.xml", CIB);
    place.put("retried.xml", &with_retried_starts());
    for (line, count) in [
        ("-x in.xml -i p1_start_0@n1=1", "fail-count-p1#start_0=INFINITY "),
        ("-x retried.xml -i p1_start_0@n1=1", "fail-count-p1#start_0=1 "),
        ("-x retried.xml -i p1_stop_0@n1=1", "fail-count-p1#stop_0=INFINITY "),
        ("-x in.xml -i p1_monitor_10000@n1=7", "fail-count-p1#monitor_10000=1 "),
        (
            "-x in.xml -F p2_start_0@n1=1 -F p2_start_0@n2=1 -F p2_start_0@n3=1",
            "fail-count-p2#start_0=INFINITY ",
        ),
    ] {
        let did = place.run("crm_simulate", &words(line), "");
        assert!(did.out.contains(count), "{line}: {did:?}");
    }
}

#[test]
fn node_names_are_case_insensitive() {
    let place = Sandbox::new(crate::beside::Side::Ours);
    place.put("in.xml", CIB);
    let saved = |change: &str| {
        let did =
            place.run("crm_simulate", &words(&format!("-x in.xml -I saved.xml {change}")), "");
        assert_eq!(did.code, Some(0), "{change}: {did:?}");
        normalize(&did.files["saved.xml"])
    };
    for change in ["-u N1", "-d N2", "-f N2", "-i p1_monitor_10000@N1=7"] {
        assert_eq!(saved(change), saved(&change.to_lowercase()), "{change}");
    }
}

#[test]
fn in_place_writes_to_the_shadow_copy_or_cib_file() {
    for (variable, value) in [("CIB_shadow", "s"), ("CIB_file", "shadow.s")] {
        let mut place = Sandbox::new(crate::beside::Side::Ours);
        place.set("CIB_shadow_dir", ".");
        place.set(variable, value);
        place.put("shadow.s", CIB);
        let did = place.run("crm_simulate", &words("-LS -u n4"), "");
        assert_eq!(did.files["shadow.s"], CIB, "{variable}");
        let did = place.run("crm_simulate", &words("-LX -u n4"), "");
        assert!(did.files["shadow.s"].contains("<node_state id=\"n4\""), "{variable}: {did:?}");
    }
}

#[test]
fn an_invalid_cib_that_names_no_schema_is_simulated_unchecked() {
    let place = Sandbox::new(crate::beside::Side::Ours);
    let cib = CIB.replace(" validate-with=\"pacemaker-3.7\"", "");
    place.put("in.xml", &cib.replace("<nodes>", "<nonsense/><nodes>"));
    let did = place.run("crm_simulate", &words("-x in.xml -S"), "");
    assert_eq!(did.code, Some(0), "{did:?}");
    assert!(did.err.starts_with("Schema validation of configuration is disabled"), "{did:?}");
}

#[test]
fn every_tool_that_reads_constraints_matches_patterns() {
    let mut place = Sandbox::new(crate::beside::Side::Ours);
    let ban = r#"<rsc_location id="by-pattern" rsc-pattern="^\w$" node="n1" score="-INFINITY"/>"#;
    place.put("in.xml", &CIB.replace("</constraints>", &format!("{ban}</constraints>")));
    place.set("CIB_file", "in.xml");
    for (tool, line, expected) in [
        ("crm_simulate", "-LsQ", " f allocation score on n1: -INFINITY"),
        ("crm_mon", "-1 --include=bans", "by-pattern"),
        ("crm_resource", "-a -r f", "by-pattern"),
    ] {
        let did = place.run(tool, &words(line), "");
        assert!(did.out.contains(expected), "{tool}: {did:?}");
    }
}
