//! Fetches the schemas that the cluster has and this node lacks, so that local tools can validate
//! the CIB. The daemon is a client of its own proxy for this.

use std::time::Duration;

use ha_xml::NodeRef;
use sansio::edge::{
    Credentials, FileError, FileStep, FileStepResult, FilesId, FilesOutcome, Lane, Level, Output,
};
use sansio::{Now, mutant};

use super::proxy::{FETCHER, RelayError};
use super::{Remoted, Timer};
use crate::remoted::message;

const FETCH_TIMEOUT: Duration = Duration::from_secs(60);
/// The maximum number of files in a response. Upstream's schemas of all versions together have
/// fewer than 200.
const FILES_MAX: usize = 1000;
const NAME_MAX: usize = 128;
/// The name of a file while it is written. No schema can have it.
const TEMPORARY: &str = ".incoming";
/// `cib_sync_call`: the result comes as the response, not as an event.
const SYNC_CALL: &str = "4096";

pub(super) struct SchemaSync {
    newest_installed: Option<String>,
    step: Step,
    /// The ID of the latest [`Output::Files`] request. The results of earlier ones are ignored.
    files_id: FilesId,
}

enum Step {
    Idle,
    Registering,
    Fetching,
    /// The files have arrived, and the directory is being listed.
    Listing(Vec<SchemaFile>),
    Writing(usize),
}

struct SchemaFile {
    name: String,
    content: String,
}

impl SchemaSync {
    pub(super) fn new(newest_installed: Option<String>) -> Self {
        Self { newest_installed, step: Step::Idle, files_id: FilesId(0) }
    }
}

impl Remoted {
    /// Starts a fetch from the newest controller, in place of any that is in progress.
    pub(super) fn fetch_schemas(&mut self, now: Now) {
        if self.schemas.newest_installed.is_none() {
            return;
        }
        self.end_session(FETCHER);
        self.schemas.step = Step::Registering;
        self.timers.arm(Timer::SchemaFetch, now.mono + FETCH_TIMEOUT);
        let opened = self.try_open_session(FETCHER, "cib_ro", Credentials::default());
        if let Err(why) = opened.and_then(|()| self.call_cib(1, "register", None)) {
            self.schema_fetch_failed(&why.to_string());
        }
    }

    fn call_cib(&mut self, id: i32, op: &str, version: Option<&str>) -> Result<(), RelayError> {
        let call = id.to_string();
        let attrs = [
            ("t", "cib"),
            ("cib_op", op),
            ("cib_clientname", "pacemaker-remoted"),
            ("cib_callid", &call),
            ("cib_callopt", SYNC_CALL),
        ];
        let request = message::element("cib_command", &attrs).and_then(|request| {
            let Some(version) = version else { return Ok(request) };
            let data = message::element("schema", &[("version", version)])?;
            message::enclose(request, "cib_calldata", data.root())
        });
        self.send_request(FETCHER, id, true, request.map_err(RelayError::Envelope)?.root())
    }

    pub(super) fn schema_response(&mut self, response: NodeRef<'_>) -> Result<(), RelayError> {
        match self.schemas.step {
            Step::Registering if response.attr("cib_op") == Some("register") => {
                self.schemas.step = Step::Fetching;
                let version = self.schemas.newest_installed.clone();
                return self.call_cib(2, "cib_schemas", version.as_deref());
            }
            Step::Fetching if response.attr("cib_rc") == Some("0") => {
                self.on_schemas_received(response);
            }
            Step::Registering | Step::Fetching => {
                let code = response.attr("cib_rc").or(response.attr("rc")).unwrap_or("none");
                self.schema_fetch_failed(&format!("the request failed (code {code:.16})"));
            }
            Step::Idle | Step::Listing(_) | Step::Writing(_) => {}
        }
        Ok(())
    }

    fn on_schemas_received(&mut self, response: NodeRef<'_>) {
        let mut files = Vec::new();
        for file in response.descendants().filter(|node| node.is("file")) {
            let name = file.attr("path").unwrap_or_default();
            // A schema without one of its parts is useless, so one bad file rejects them all.
            if !is_schema_name(name) {
                let why = format!("'{name:.NAME_MAX$}' is not the name of a schema file");
                return self.schema_fetch_failed(&why);
            }
            if files.len() == FILES_MAX {
                return self.schema_fetch_failed(&format!("there are over {FILES_MAX} files"));
            }
            files.push(SchemaFile { name: name.into(), content: file.text() });
        }
        self.end_session(FETCHER);
        self.timers.disarm(Timer::SchemaFetch);
        self.schemas.step = Step::Listing(files);
        self.run_file_steps(vec![FileStep::List { prefix: String::new() }]);
    }

    fn run_file_steps(&mut self, steps: Vec<FileStep>) {
        self.schemas.files_id.0 += 1;
        self.out.push(Output::Files { id: self.schemas.files_id, lane: Lane(0), steps });
    }

    pub(super) fn schema_files_done(&mut self, id: FilesId, outcome: FilesOutcome) {
        let is_awaited = matches!(self.schemas.step, Step::Listing(_) | Step::Writing(_));
        if id != self.schemas.files_id || !is_awaited {
            return;
        }
        match (std::mem::replace(&mut self.schemas.step, Step::Idle), outcome) {
            (Step::Listing(files), Ok(found)) => {
                self.schemas.step = Step::Writing(files.len());
                self.run_file_steps(replacement_steps(&found, files));
            }
            (Step::Writing(count), Ok(_)) => {
                self.log(Level::Info, format!("Fetched {count} schema files from the cluster"));
            }
            (_, Err(failed)) => {
                let why = match failed.error {
                    FileError::System(errno) => format!("system error {errno}"),
                    FileError::Changed => "a file has changed".into(),
                };
                let remedy = "check PCMK_remote_schema_directory";
                self.schema_fetch_failed(&format!("they cannot be stored ({why}); {remedy}"));
            }
            (Step::Idle | Step::Registering | Step::Fetching, Ok(_)) => {}
        }
    }

    pub(super) fn schema_fetch_failed(&mut self, why: &str) {
        self.end_session(FETCHER);
        self.timers.disarm(Timer::SchemaFetch);
        self.schemas.step = Step::Idle;
        let text =
            "Could not fetch newer schemas, so local tools may be unable to validate the CIB";
        self.log(Level::Warning, format!("{text}: {why}"));
    }
}

/// [RMD-4] Whether a path from the network is a plain file name of a schema or a transformation.
fn is_schema_name(path: &str) -> bool {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "._-".contains(c);
    let is_nested = mutant::active("RMD-4/weaken") && path.contains('/');
    mutant::active("RMD-4/remove")
        || (path.len() <= NAME_MAX
            && !path.starts_with('.')
            && (path.chars().all(is_plain) || is_nested)
            && (path.ends_with(".rng") || path.ends_with(".xsl")))
}

/// The steps that make `files` the only schemas in the directory. Other files are left alone.
fn replacement_steps(found: &[FileStepResult], mut files: Vec<SchemaFile>) -> Vec<FileStep> {
    let listed = found.iter().flat_map(|found| match found {
        FileStepResult::Listed(listed) => listed.as_slice(),
        FileStepResult::Content(_) => &[],
    });
    let stale = listed
        .filter(|old| old.usable && is_schema_name(&old.name))
        .filter(|old| files.iter().all(|file| file.name != old.name));
    let mut steps: Vec<_> = stale.map(|old| FileStep::Remove { name: old.name.clone() }).collect();
    // Tools find a version by its top file, which must not appear before the files it includes.
    files.sort_by_key(|file| file.name.starts_with("pacemaker-"));
    for SchemaFile { name, content } in files {
        steps.push(FileStep::Create { name: TEMPORARY.into(), mode: 0o644, bytes: content.into() });
        steps.push(FileStep::Rename { from: TEMPORARY.into(), to: name });
    }
    steps
}
