//! The texts of the store's log messages. Each states what happened, to which file, why, and what
//! the administrator should do.

use std::time::Duration;

use ha_xml::Document;
use ha_xml::file::Repair;
use ha_xml::patchset::Version;
use sansio::edge::{FileError, FilesFailed, Level};
use sansio::wire::Malformed;

use crate::change::ReplayError;
use crate::config::Config;
use crate::journal::Journal;
use crate::loaded::CibSource;
use crate::names::{JOURNAL, LAST, SIG, XML};
use crate::text::UnusableFile;

/// The changes of a journal that could not be replayed.
pub(crate) struct LostChanges {
    /// How many changes are missing.
    pub(crate) missing: usize,
    /// Why the replay stopped. `None` means that the journal does not belong to the loaded file.
    pub(crate) reason: Option<ReplayError>,
}

fn path_of(config: &Config, name: &str) -> String {
    format!("{}/{name}", config.directory)
}

fn describe_failure(failed: FilesFailed) -> String {
    match failed.error {
        FileError::Changed => "the file was modified by another process".into(),
        FileError::System(1) => "operation not permitted (errno 1)".into(),
        FileError::System(2) => "no such file or directory (errno 2)".into(),
        FileError::System(5) => "input/output error (errno 5)".into(),
        FileError::System(11) => "another process is using the CIB files (errno 11)".into(),
        FileError::System(13) => "permission denied (errno 13)".into(),
        FileError::System(27) => "file too large (errno 27)".into(),
        FileError::System(28) => "the disk is full (errno 28)".into(),
        FileError::System(30) => "the file system is read-only (errno 30)".into(),
        FileError::System(122) => "disk quota exceeded (errno 122)".into(),
        FileError::System(errno) => format!("errno {errno}"),
    }
}

pub(crate) fn unreadable(config: &Config, name: Option<&String>, failed: FilesFailed) -> String {
    let name = name.map_or_else(|| config.directory.clone(), |name| path_of(config, name));
    format!(
        "{name} cannot be read: {}. This node cannot load the CIB. Check the disk and the \
         ownership of the files, then start Pacemaker again",
        describe_failure(failed)
    )
}

pub(crate) fn inaccessible(config: &Config, name: &str) -> String {
    format!(
        "{} must be a regular file, or a link to one, that user hacluster can read (chown \
         hacluster:haclient and chmod 600)",
        path_of(config, name)
    )
}

pub(crate) fn archive_number_unreadable(config: &Config, failed: FilesFailed) -> String {
    format!(
        "{} cannot be read: {}. Archives are numbered from 0 again",
        path_of(config, LAST),
        describe_failure(failed)
    )
}

pub(crate) fn not_archived(config: &Config, name: &str) -> String {
    format!(
        "{} cannot be linked, probably because another user owns it. {XML} is replaced without \
         keeping an archive",
        path_of(config, name)
    )
}

pub(crate) fn no_digest(config: &Config) -> String {
    format!(
        "{} does not exist, so {XML} is used without an integrity check. This is expected after \
         restoring a backup",
        path_of(config, SIG)
    )
}

pub(crate) fn archive_unusable(config: &Config, name: &str, reason: &UnusableFile) -> String {
    format!("Skipping archive {}: {}", path_of(config, name), describe_unusable(reason, name))
}

fn describe_unusable(reason: &UnusableFile, name: &str) -> String {
    match reason {
        UnusableFile::Missing => "it does not exist".into(),
        UnusableFile::Empty => "it is empty".into(),
        UnusableFile::Malformed(error) => format!("it is not well-formed XML ({error})"),
        UnusableFile::WrongRoot { name: root } => {
            format!("it is not well-formed XML (its root element is <{root}>, not <cib>)")
        }
        UnusableFile::Misplaced => {
            "its resources are not inside <configuration> and <resources>; check the tags".into()
        }
        UnusableFile::NoDigest => format!("its digest file {name}.sig is empty"),
        UnusableFile::WrongDigest { expected, calculated } => format!(
            "its digest is {calculated}, but {name}.sig contains {expected}; it was edited \
             manually or is corrupt"
        ),
    }
}

/// Reports what is wrong with `cib.xml`, and the names under which it and its digest were set
/// aside.
pub(crate) fn unusable(
    config: &Config,
    reason: &UnusableFile,
    xml: Option<&str>,
    sig: Option<&str>,
) -> (Level, String) {
    let mut text =
        format!("Could not load {}: {}", path_of(config, XML), describe_unusable(reason, XML));
    match (xml, sig) {
        (None, None) => return (Level::Warning, text),
        (Some(xml), Some(sig)) => {
            text += &format!(". It was saved as {xml}, and its digest as {sig}");
        }
        (Some(saved_as), None) => text += &format!(". It was saved as {saved_as}"),
        (None, Some(saved_as)) => text += &format!(". Its digest was saved as {saved_as}"),
    }
    if matches!(reason, UnusableFile::WrongDigest { .. } | UnusableFile::NoDigest) {
        text += ". If it was edited on purpose, load it with cibadmin --replace --xml-file";
    }
    (Level::Error, text)
}

pub(crate) fn repaired(config: &Config, repair: Repair) -> String {
    format!("{} was repaired while reading it, {repair}", path_of(config, XML))
}

/// The reason for not starting, where the node would otherwise run without resources [STO-15].
pub(crate) fn would_lose_resources(
    config: &Config,
    reason: &UnusableFile,
    source: &CibSource,
) -> String {
    let fallback = match source {
        CibSource::Archive(name) => format!("The newest usable archive, {name}, has no resources"),
        CibSource::File | CibSource::Empty => "There is no usable archive".into(),
    };
    format!(
        "{} cannot be used: {}. {fallback}, so this node does not start, and no file was changed. \
         Correct the file, check it with crm_verify --xml-file, remove {SIG} if it exists, and \
         start again. To get the configuration from the other nodes instead, move both files away",
        path_of(config, XML),
        describe_unusable(reason, XML)
    )
}

/// Reports the fallback if the CIB does not come from `cib.xml`.
pub(crate) fn report_fallback(
    config: &Config,
    source: &CibSource,
    messages: &mut Vec<(Level, String)>,
) {
    match source {
        CibSource::File => {}
        CibSource::Archive(name) => messages.push((
            Level::Error,
            format!(
                "Continuing with the newest usable archive, {}. Later changes are lost unless \
                 another node has them",
                path_of(config, name)
            ),
        )),
        CibSource::Empty => {
            let text = format!(
                "Continuing with an empty configuration: {} contains no usable CIB",
                config.directory
            );
            messages.push((Level::Notice, text));
        }
    }
}

pub(crate) fn report_missing_version(missing: &[&str], messages: &mut Vec<(Level, String)>) {
    if missing.contains(&"admin_epoch") {
        let text = "The CIB has no admin_epoch; assuming 0. If several nodes start together, the \
                    wrong configuration may be chosen. Stop the cluster, run crm_verify, and \
                    correct what it reports"
            .to_string();
        messages.push((Level::Warning, text));
    }
}

pub(crate) fn journal_damaged(config: &Config, reason: &Malformed, saved_as: &str) -> String {
    format!(
        "{} is corrupt ({reason}) and was saved as {saved_as}. Configuration changes from the last second \
         before the CIB manager stopped may be missing on this node",
        path_of(config, JOURNAL)
    )
}

pub(crate) fn journal_not_replayed(
    config: &Config,
    journal: &Journal,
    cib: &Document,
    lost: &LostChanges,
    saved_as: &str,
) -> String {
    let end = journal.records.last().map_or(journal.header.version, |record| record.after);
    let reason = lost.reason.as_ref().map_or_else(
        || {
            format!(
                "is based on version {} of a file that has been replaced or removed",
                journal.header.version
            )
        },
        |reason| format!("could not be replayed completely: {reason}"),
    );
    format!(
        "{} {reason}. It ends at version {end}, but this node continues with version {}, which lacks \
         {} that {} here. The journal was saved as {saved_as}. Repeat these changes unless another \
         node has them",
        path_of(config, JOURNAL),
        Version::of(cib.root()),
        count_changes(lost.missing),
        if lost.missing == 1 { "was made" } else { "were made" },
    )
}

fn count_changes(count: usize) -> String {
    if count == 1 { "1 change".into() } else { format!("{count} changes") }
}

pub(crate) fn replayed(config: &Config, count: usize, cib: &Document) -> String {
    format!(
        "Recovered {} from {}: the CIB manager stopped before updating {XML}. The configuration is \
         at version {}",
        count_changes(count),
        path_of(config, JOURNAL),
        Version::of(cib.root())
    )
}

pub(crate) fn tail_damaged(config: &Config, len: usize, cib: &Document, saved_as: &str) -> String {
    format!(
        "{} is corrupt: the changes in its last {len} bytes cannot be read. This node continues \
         with version {}. The journal was saved as {saved_as}. Repeat any later changes unless another \
         node has them",
        path_of(config, JOURNAL),
        Version::of(cib.root())
    )
}

pub(crate) fn tail_truncated(config: &Config, len: usize) -> String {
    format!(
        "Ignoring an incomplete write in the last {len} bytes of {}; no acknowledged change is \
         affected",
        path_of(config, JOURNAL)
    )
}

pub(crate) fn cannot_set_aside(config: &Config, failed: FilesFailed) -> String {
    format!(
        "Could not set aside unusable files in {}: {}. Disk writes are disabled until the CIB \
         manager restarts, so only other nodes save changes",
        config.directory,
        describe_failure(failed)
    )
}

pub(crate) fn invalid(config: &Config) -> String {
    format!(
        "The configuration in {} does not conform to its schema. The file is left unchanged, and \
         this node runs no resources. Stop the cluster on this node and correct the file \
         (crm_verify --xml-file lists all errors), or move it away to use an archive or the other \
         nodes' configuration",
        path_of(config, XML)
    )
}

pub(crate) fn modified_externally(config: &Config) -> String {
    format!(
        "{} or its digest was modified by another process while the cluster was running. Disk \
         writes are disabled until the CIB manager restarts, and the modified file will then be \
         set aside. Change the configuration with the cluster tools, not by editing its files",
        path_of(config, XML)
    )
}

pub(crate) fn journal_failed(config: &Config, failed: FilesFailed) -> String {
    format!("{} could not be written: {}", path_of(config, JOURNAL), describe_failure(failed))
}

pub(crate) fn test_write_failed(config: &Config, failed: FilesFailed) -> String {
    format!("{} is not writable: {}", config.directory, describe_failure(failed))
}

pub(crate) fn base_failed(config: &Config, failed: FilesFailed) -> String {
    format!("{} could not be written: {}", path_of(config, XML), describe_failure(failed))
}

pub(crate) fn base_outdated(config: &Config, reason: &str) -> String {
    format!(
        "{reason}. Changes are saved in {}, and writing {XML} will be retried. Until it succeeds, run \
         pacemaker-based --settle before another program uses {XML}",
        path_of(config, JOURNAL)
    )
}

pub(crate) fn base_up_to_date(config: &Config) -> String {
    format!("{} is up to date again", path_of(config, XML))
}

pub(crate) fn unresponsive(config: &Config, time: Duration) -> String {
    format!("the disk that holds {} has not responded for {} s", config.directory, time.as_secs())
}

pub(crate) fn not_durable(reason: &str) -> String {
    format!(
        "Configuration changes cannot be saved on this node: {reason}. Free some space or check the \
         disk. Until it is writable again, changes from local clients are refused, and changes \
         from other nodes are applied in memory only"
    )
}

pub(crate) fn durable_again(config: &Config) -> String {
    format!("Configuration changes are being saved in {} again", config.directory)
}

pub(crate) fn shutdown_incomplete(config: &Config, unsaved_changes: u64) -> String {
    let lost = match usize::try_from(unsaved_changes).unwrap_or(usize::MAX) {
        0 => "All acknowledged changes are in the journal".to_string(),
        count => format!(
            "{} could not be saved and will be lost unless saved on another node",
            count_changes(count)
        ),
    };
    format!(
        "{} could not be updated at shutdown: the write failed or timed out. {lost}. Run \
         pacemaker-based --settle before another program uses the file",
        path_of(config, XML)
    )
}
