//! What is planned is enough: when a transition has been run in thought, and what it leads to
//! after it, nothing new is left to be done.
//!
//! `SYSTOLE_SCHED_SEEDS` says how many clusters there are, for longer campaigns.

use std::path::Path;

use compare::based::Folder;
use sched_cases::campaign::invented;

use crate::{OURS, run};

/// How many transitions there may be: what runs on a remote node is seen once its connection
/// is there, and what had failed is tried again.
const TRANSITIONS: usize = 9;

/// What becomes of a cluster.
enum End {
    /// Nothing is left to be done after so many transitions.
    Settled(usize),
    /// The same comes again and again: what leaves no trace in a transition that is only
    /// thought, as operations that are cancelled and failures that are forgotten, or orders and
    /// colocations that nothing can satisfy. So it is with the reference.
    Same,
    /// There is always something else to do.
    Restless,
    /// Actions wait for each other in a circle, as orders may ask for.
    Circle,
}

#[test]
fn transitions_come_to_an_end() {
    let asked = std::env::var("SYSTOLE_SCHED_SEEDS").ok().and_then(|text| text.parse().ok());
    let asked = asked.unwrap_or(60);
    let folder = Folder::new().expect("a folder");
    let (mut settled, mut same, mut circles, mut restless) = (0, 0, 0, Vec::new());
    for seed in 0..asked {
        match transitions(folder.path(), &invented(seed).text()) {
            End::Settled(0) => {}
            End::Settled(_) => settled += 1,
            End::Same => same += 1,
            End::Circle => circles += 1,
            End::Restless => restless.push(seed),
        }
    }
    assert!(restless.is_empty(), "there is always something else to do: seeds {restless:?}");
    assert!(settled > asked / 4, "{settled} settled, {same} repeat, {circles} circles");
}

/// Runs transitions until none is needed, or one comes again.
fn transitions(folder: &Path, cib: &str) -> End {
    let [input, output, graph] = ["in.xml", "out.xml", "graph.xml"].map(|name| folder.join(name));
    std::fs::write(&input, cib).expect("a file");
    let mut seen = Vec::new();
    for count in 0..=TRANSITIONS {
        let [from, to, plan] = [&input, &output, &graph].map(|path| path.to_str().expect("a name"));
        let said = run(OURS, "crm_simulate", &["-x", from, "-SQ", "-O", to, "-G", plan]);
        let error = String::from_utf8_lossy(&said.stderr);
        if error.contains("An invalid transition was produced") {
            return End::Circle;
        }
        assert!(said.status.success(), "{error}");
        let plan = std::fs::read_to_string(&graph).expect("a graph");
        if !plan.contains("<rsc_op ") && !plan.contains("<crm_event ") {
            return End::Settled(count);
        }
        // Among the parameters are numbers of calls.
        let done: Vec<&str> = plan.lines().filter(|line| !line.contains("<attributes ")).collect();
        let done = done.join("\n");
        if seen.contains(&done) {
            return End::Same;
        }
        seen.push(done);
        std::fs::rename(&output, &input).expect("the next input");
    }
    End::Restless
}
