//! Schema synchronization [RMD-4], [RMD-11].

use sansio::edge::{FileEntry, FileError, FileStep, FileStepResult, FilesFailed, FilesId};

use super::*;

/// A daemon that has requested the schemas from [`OLD`], and the session that it uses.
fn fetching() -> (Bench, String) {
    let mut bench = Bench::listening();
    let done = bench.join(OLD, "1.2");
    assert_eq!(done.attrs(OLD, "lrmd_ipc_op"), ["", "new", "request"]);
    let session = done.attrs(OLD, "lrmd_ipc_session").remove(1);
    let done = bench.forward(OLD, "response", &session, "<cib_callback cib_op='register'/>");
    let request = String::from_utf8_lossy(&done.frames(OLD).last().unwrap().body);
    assert!(request.contains("cib_op=\"cib_schemas\""), "{request}");
    assert!(request.contains("<cib_calldata><schema version=\"pacemaker-3.9\"/>"), "{request}");
    (bench, session)
}

fn answer(paths: &[&str]) -> (Bench, Outputs) {
    let (mut bench, session) = fetching();
    let files: String =
        paths.iter().map(|path| format!("<file path='{path}'><![CDATA[<g/>]]></file>")).collect();
    let reply = format!(
        "<cib-reply cib_rc='0'><cib_calldata><schemas><schema>{files}</schema></schemas>\
         </cib_calldata></cib-reply>"
    );
    let done = bench.forward(OLD, "response", &session, &reply);
    (bench, done)
}

fn program(done: &Outputs) -> Option<(FilesId, Vec<FileStep>)> {
    done.0.iter().find_map(|output| match output {
        Output::Files { id, steps, .. } => Some((*id, steps.clone())),
        _ => None,
    })
}

#[test]
fn fetched_schemas_replace_the_earlier_ones_and_nothing_else() {
    let (mut bench, done) = answer(&["pacemaker-3.10.rng", "rule-3.10.rng"]);
    assert_eq!(done.attrs(OLD, "lrmd_ipc_op"), ["", "destroy"]);
    let listing = |name: &str| FileEntry { name: name.into(), len: 1, ctime_ns: 0, usable: true };
    let listed = ["notes.txt", "pacemaker-3.10.rng", "pacemaker-4.0.rng"].map(listing).to_vec();
    let outcome = Ok(vec![FileStepResult::Listed(listed)]);
    let done = bench.input(Input::FilesDone { id: program(&done).unwrap().0, outcome });
    let (id, steps) = program(&done).unwrap();
    let create = FileStep::Create { name: ".incoming".into(), mode: 0o644, bytes: b"<g/>".into() };
    let rename = |to: &str| FileStep::Rename { from: ".incoming".into(), to: to.into() };
    let remove = FileStep::Remove { name: "pacemaker-4.0.rng".into() };
    let last = rename("pacemaker-3.10.rng");
    assert_eq!(steps, [remove, create.clone(), rename("rule-3.10.rng"), create, last]);
    assert!(bench.input(Input::FilesDone { id, outcome: Ok(Vec::new()) }).logs("Fetched 2"));
    assert!(bench.pass(3600).0.is_empty());
}

#[test]
fn a_path_that_is_not_a_schema_name_rejects_the_answer() {
    assert_safety("RMD-4", || {
        ["../a.rng", "a/../../b.rng", "/etc/a.rng", "..", "", ".incoming", "a.sh"]
            .iter()
            .all(|path| program(&answer(&["rule-3.10.rng", path]).1).is_none())
    });
    assert!(answer(&["../a.rng"]).1.logs("'../a.rng' is not the name of a schema file"));
    assert!(answer(&["a.rng"; 1001]).1.logs("over 1000 files"));
}

#[test]
fn a_failed_fetch_is_logged_and_ends_its_session() {
    let (mut bench, session) = fetching();
    let done = bench.forward(OLD, "response", &session, "<cib-reply cib_rc='-22'/>");
    assert!(done.logs("code -22") && program(&done).is_none());
    assert_eq!(done.attrs(OLD, "lrmd_ipc_op"), ["", "destroy"]);
    assert_eq!(fetching().0.pass(60).attrs(OLD, "lrmd_ipc_op"), ["destroy"]);
    assert!(fetching().0.leave(OLD).logs("Could not fetch"));

    let (mut bench, done) = answer(&[]);
    let outcome = Err(FilesFailed { step: 0, error: FileError::System(28) });
    let failed = Input::FilesDone { id: program(&done).unwrap().0, outcome };
    assert!(bench.input(failed).logs("system error 28"));
}

#[test]
fn a_new_controller_restarts_the_fetch() {
    let (mut bench, session) = fetching();
    let done = bench.join(NEW, "1.2");
    assert_eq!(done.attrs(OLD, "lrmd_ipc_op"), ["destroy"]);
    assert_eq!(done.attrs(NEW, "lrmd_ipc_op"), ["", "new", "request"]);
    let late = bench.forward(OLD, "response", &session, "<cib-reply cib_rc='0'/>");
    assert!(program(&late).is_none());
}
