//! A CIB in a file. Calls change it in memory, and it is written once at the end.
//!
//! Source: Pacemaker 2.1.5's tools with `CIB_file`, and `lib/cib/cib_file.c`.

use std::cell::Cell;
use std::fs::File;
use std::io::Write;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use cib::{Cib, Operation, Outcome};
use ha_xml::{Document, Form, NodeRef};
use pcmk_proto::cib::{Call, CallOptions, Reply};
use pcmk_types::FeatureSet;
use pcmk_types::codes::{LegacyCode, ReturnCode};

use super::cluster_file;
use crate::input;
use crate::journal;
use crate::print::print_error;
use crate::{schemas, users};

const ENXIO: LegacyCode = LegacyCode(-6);
const EACCES: LegacyCode = LegacyCode(-13);
const EEXIST: LegacyCode = LegacyCode(-17);
const EPROTONOSUPPORT: LegacyCode = LegacyCode(-93);

/// The evaluation budget of an XPath expression on a file. It is far higher than the CIB manager's,
/// because a slow query on a file blocks no daemon.
const XPATH_STEPS: u64 = 500 * ha_xml::xpath::DEFAULT_STEP_BUDGET;

/// The operations that a file supports.
const OPERATIONS: &[Operation] = &[
    Operation::Query,
    Operation::Modify,
    Operation::ApplyPatch,
    Operation::Bump,
    Operation::Replace,
    Operation::Create,
    Operation::Delete,
    Operation::Erase,
    Operation::Upgrade,
];

pub(super) struct FileCib {
    /// The prefix of error messages.
    tool: &'static str,
    path: PathBuf,
    cib: Cib,
    /// Whether a call has changed the CIB, so that it must be written back.
    dirty: bool,
    /// Whether to print nothing when a call matches no element.
    pub(super) is_quiet_if_missing: bool,
}

impl FileCib {
    /// Reads and validates a file. The path `-` means standard input.
    ///
    /// # Errors
    /// libcib's code for the failure. Unless the file is missing, the details have been printed.
    pub(super) fn load(tool: &'static str, path: &Path) -> Result<Self, LegacyCode> {
        if path != Path::new("-") && std::fs::metadata(path).is_err() {
            return Err(ENXIO);
        }
        let invalid = ReturnCode::SCHEMA_VALIDATION.legacy();
        let document = input::read_file(path).map_err(|error| {
            print_error(&format!("{tool}: {error}\n"));
            invalid
        })?;
        let newest = schemas::newest_for(document.root());
        let mut cib = Cib::new(document);
        if let Err(outcome) = cib.validate(newest) {
            print_validation_errors(tool, path, &outcome);
            return Err(invalid);
        }
        Ok(Self { tool, path: path.into(), cib, dirty: false, is_quiet_if_missing: false })
    }

    pub(super) fn in_memory(tool: &'static str, document: Document) -> Self {
        let cib = Cib::new(document);
        Self { tool, path: PathBuf::new(), cib, dirty: false, is_quiet_if_missing: true }
    }

    pub(super) fn into_document(self) -> Document {
        self.cib.document().snapshot()
    }

    pub(super) fn call(&mut self, call: Call<'_>) -> Reply {
        let operation = Operation::from_wire(call.operation);
        let Some(operation) = operation.filter(|operation| OPERATIONS.contains(operation)) else {
            return Reply::from_code(EPROTONOSUPPORT);
        };
        let outcome = self.perform(operation, &call);
        self.dirty |= outcome.is_ok() && operation.modifies();
        if outcome.code == ReturnCode::SCHEMA_VALIDATION.legacy() {
            print_validation_errors(self.tool, &self.path, &outcome);
            return Reply::from_code(outcome.code);
        }
        // For these codes, the reason adds nothing to the tool's own message.
        let is_redundant = match outcome.code {
            ENXIO => self.is_quiet_if_missing,
            EACCES => operation == Operation::Query,
            code => code == EEXIST || code == ReturnCode::OLD_DATA.legacy(),
        };
        if let Some(reason) = outcome.reason.as_ref().filter(|_| !is_redundant) {
            print_error(&format!("{}: {reason}\n", self.tool));
        }
        Reply::new(outcome.code, outcome.answer)
    }

    fn perform(&mut self, operation: Operation, call: &Call<'_>) -> Outcome {
        let options = CallOptions::NO_MTIME.union(CallOptions::SCOPE_LOCAL);
        let groups = call.user.map(users::groups).unwrap_or_default();
        let budget = Cell::new(XPATH_STEPS);
        let replacement = call_input(call).filter(|input| input.is("cib"));
        let newest_schema = schemas::newest_for(self.cib.document().root());
        let call = cib::Call {
            budget: Some(&budget),
            groups: &groups,
            section: call.section,
            input: call_input(call),
            options: call.options.union(options),
            user: call.user,
            level: self.cib.level().unwrap_or_default(),
            max_feature_set: Some(FeatureSet::HIGHEST),
            newest_schema: replacement
                .map_or(newest_schema, |it| schemas::newest_for(it).max(newest_schema)),
            ..cib::Call::new(operation)
        };
        self.cib.perform(&call)
    }

    /// Writes the file if it has changed.
    ///
    /// # Errors
    /// The file could not be written. The reason has been printed.
    pub(super) fn finish(self) -> Result<(), LegacyCode> {
        if !self.dirty {
            return Ok(());
        }
        save(&self.path, self.cib.document()).map_err(|error| {
            print_error(&format!("{}: {}: {error}\n", self.tool, self.path.display()));
            ReturnCode::ERROR.legacy()
        })
    }
}

/// Writes a CIB to a file. The cluster's own `cib.xml` also gets a digest and an archive.
///
/// # Errors
/// An I/O error, or the file belongs to a CIB manager and must not be overwritten.
pub(crate) fn save(path: &Path, document: &Document) -> std::io::Result<()> {
    let is_cluster_file = cluster_file::is_cluster_file(path);
    journal::prepare_write(path, is_cluster_file).map_err(std::io::Error::other)?;
    if is_cluster_file {
        cluster_file::write(path, document).map_err(std::io::Error::other)
    } else {
        write_in_place(path, document)
    }
}

/// The call's data. If that is a whole CIB and the call names a section, only the section is used.
fn call_input<'a>(call: &Call<'a>) -> Option<NodeRef<'a>> {
    let (Some(input), Some(section)) = (call.data, call.section) else { return call.data };
    if !input.is("cib") {
        return Some(input);
    }
    match section {
        "status" | "configuration" => input.child(section),
        "crm_config" | "nodes" | "resources" | "constraints" | "rsc_defaults" | "op_defaults"
        | "acls" | "fencing-topology" | "tags" | "alerts" => {
            input.child("configuration")?.child(section)
        }
        _ => Some(input),
    }
}

/// Writes the file in place, as Pacemaker does: the caller may hold it open, and it may be a device
/// or a link. A name that ends in `.bz2` selects compression.
fn write_in_place(path: &Path, document: &Document) -> std::io::Result<()> {
    let text = document.to_text(Form::FORMATTED);
    if path == Path::new("-") {
        return std::io::stdout().write_all(text.as_bytes());
    }
    let bytes = if path.extension().is_some_and(|extension| extension == "bz2") {
        let mut encoder = bzip2::write::BzEncoder::new(Vec::new(), bzip2::Compression::best());
        encoder.write_all(text.as_bytes())?;
        encoder.finish()?
    } else {
        text.into_bytes()
    };
    let mut file = File::options().write(true).create(true).truncate(false).open(path)?;
    if file.metadata()?.is_file() {
        overwrite(&file, &bytes)?;
    } else {
        file.write_all(&bytes)?;
    }
    match file.sync_all() {
        // A pipe or a terminal has nothing to sync.
        Err(error) if error.kind() == std::io::ErrorKind::InvalidInput => Ok(()),
        synced => synced,
    }
}

/// Replaces the content of a regular file. The part beyond the old end is written first, so
/// that a full disk leaves the old content intact.
fn overwrite(file: &File, bytes: &[u8]) -> std::io::Result<()> {
    let old_len = file.metadata()?.len();
    let split = usize::try_from(old_len).map_or(bytes.len(), |len| len.min(bytes.len()));
    let (head, tail) = bytes.split_at(split);
    if let Err(error) = file.write_all_at(tail, old_len) {
        let _ = file.set_len(old_len);
        return Err(error);
    }
    file.write_all_at(head, 0)?;
    file.set_len(bytes.len() as u64)
}

/// Prints why a CIB is invalid. Pacemaker's tools print only the error code.
fn print_validation_errors(tool: &str, path: &Path, outcome: &Outcome) {
    for violation in &outcome.violations {
        print_error(&format!("{violation}\n"));
    }
    if let Some(reason) = outcome.reason.as_ref().filter(|_| outcome.violations.is_empty()) {
        print_error(&format!("{tool}: {}: {reason}\n", path.display()));
    }
}
