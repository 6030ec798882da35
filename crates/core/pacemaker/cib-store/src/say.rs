//! What the administrator reads: what happened, to which file, why, what next.

use std::time::Duration;

use ha_xml::Document;
use ha_xml::file::Repair;
use sansio::edge::{FileError, FilesFailed, Level};

use crate::Config;
use crate::journal::Journal;
use crate::names::{JOURNAL, LAST, SIG, XML};
use crate::start::{From, version_of};
use crate::text::Unusable;

/// What of a journal could not be carried out.
pub(crate) struct Lost {
    /// How many changes.
    pub(crate) missing: usize,
    /// Why, where it began well.
    pub(crate) why: Option<String>,
}

fn at(config: &Config, name: &str) -> String {
    format!("{}/{name}", config.folder)
}

fn reason(failed: FilesFailed) -> String {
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
    let name = name.map_or_else(|| config.folder.clone(), |name| at(config, name));
    format!(
        "{name} cannot be read: {}. This node cannot load the CIB. Check the disk and the \
         ownership of the files, then start Pacemaker again",
        reason(failed)
    )
}

pub(crate) fn not_ours(config: &Config, name: &str) -> String {
    format!(
        "{} must be a regular file, or a link to one, that user hacluster can read (chown \
         hacluster:haclient and chmod 600)",
        at(config, name)
    )
}

pub(crate) fn no_series(config: &Config, failed: FilesFailed) -> String {
    format!(
        "{} cannot be read: {}. Archives are numbered from 0 again",
        at(config, LAST),
        reason(failed)
    )
}

pub(crate) fn not_archived(config: &Config, name: &str) -> String {
    format!(
        "{} cannot be linked, probably because another user owns it. {XML} is replaced without \
         keeping an archive",
        at(config, name)
    )
}

pub(crate) fn no_digest(config: &Config) -> String {
    format!(
        "{} does not exist, so {XML} is used without an integrity check. This is expected after \
         restoring a backup",
        at(config, SIG)
    )
}

pub(crate) fn archive_unusable(config: &Config, name: &str, why: &Unusable) -> String {
    format!("Skipping archive {}: {}", at(config, name), fault(why, name))
}

fn fault(why: &Unusable, name: &str) -> String {
    match why {
        Unusable::Missing => "it does not exist".into(),
        Unusable::Empty => "it is empty".into(),
        Unusable::Malformed(error) => format!("it is not well-formed XML ({error})"),
        Unusable::Misplaced => {
            "its resources are not inside <configuration> and <resources>; check the tags".into()
        }
        Unusable::NoDigest => format!("its digest file {name}.sig is empty"),
        Unusable::WrongDigest { expected, calculated } => format!(
            "its digest is {calculated}, but {name}.sig contains {expected}; it was edited \
             manually or is corrupt"
        ),
    }
}

/// What is wrong with `cib.xml`, and where it is kept.
pub(crate) fn unusable(
    config: &Config,
    why: &Unusable,
    xml: Option<&str>,
    sig: Option<&str>,
) -> (Level, String) {
    let path = at(config, XML);
    let mut text = format!("Could not load {path}: {}", fault(why, XML));
    match (xml, sig) {
        (None, None) => return (Level::Warning, text),
        (Some(xml), Some(sig)) => {
            text += &format!(". It was saved as {xml}, and its digest as {sig}");
        }
        (Some(kept), None) => text += &format!(". It was saved as {kept}"),
        (None, Some(kept)) => text += &format!(". Its digest was saved as {kept}"),
    }
    if matches!(why, Unusable::WrongDigest { .. } | Unusable::NoDigest) {
        text += ". If it was edited on purpose, load it with cibadmin --replace --xml-file";
    }
    (Level::Error, text)
}

pub(crate) fn repaired(config: &Config, repair: Repair) -> String {
    format!("{} was repaired while reading it, {repair}", at(config, XML))
}

/// Why the daemon does not start rather than run without resources.
pub(crate) fn would_lose_resources(config: &Config, why: &Unusable, from: &From) -> String {
    let fallback = match from {
        From::Archive(name) => format!("The newest usable archive, {name}, has no resources"),
        From::File | From::Nothing => "There is no usable archive".into(),
    };
    format!(
        "{} cannot be used: {}. {fallback}, so this node does not start, and no file was changed. \
         Correct the file, check it with crm_verify --xml-file, remove {SIG} if it exists, and \
         start again. To get the configuration from the other nodes instead, move both files away",
        at(config, XML),
        fault(why, XML)
    )
}

/// What is run on, when it is not `cib.xml`.
pub(crate) fn origin(config: &Config, from: &From, said: &mut Vec<(Level, String)>) {
    match from {
        From::File => {}
        From::Archive(name) => said.push((
            Level::Error,
            format!(
                "Continuing with the newest usable archive, {}. Later changes are lost unless \
                 another node has them",
                at(config, name)
            ),
        )),
        From::Nothing => {
            let text = format!(
                "Continuing with an empty configuration: {} contains no usable CIB",
                config.folder
            );
            said.push((Level::Notice, text));
        }
    }
}

pub(crate) fn missing_numbers(missing: &[&str], said: &mut Vec<(Level, String)>) {
    if missing.contains(&"admin_epoch") {
        let text = "The CIB has no admin_epoch; assuming 0. If several nodes start together, the \
                    wrong configuration may be chosen. Stop the cluster, run crm_verify, and \
                    correct what it reports"
            .to_string();
        said.push((Level::Warning, text));
    }
}

pub(crate) fn journal_damaged(config: &Config, why: &str, kept: &str) -> String {
    format!(
        "{} is corrupt ({why}) and was saved as {kept}. Configuration changes from the last second \
         before the CIB manager stopped may be missing on this node",
        at(config, JOURNAL)
    )
}

pub(crate) fn does_not_fit(
    config: &Config,
    found: &Journal,
    cib: &Document,
    lost: &Lost,
    kept: &str,
) -> String {
    let end = found.records.last().map_or(found.head.version, |record| record.after);
    let why = lost.why.as_ref().map_or_else(
        || {
            format!(
                "is based on version {} of a file that has been replaced or removed",
                found.head.version
            )
        },
        |why| format!("could not be replayed completely: {why}"),
    );
    format!(
        "{} {why}. It ends at version {end}, but this node continues with version {}, which lacks \
         {} that {} here. The journal was saved as {kept}. Repeat these changes unless another \
         node has them",
        at(config, JOURNAL),
        version_of(cib),
        changes(lost.missing),
        if lost.missing == 1 { "was made" } else { "were made" },
    )
}

fn changes(count: usize) -> String {
    if count == 1 { "1 change".into() } else { format!("{count} changes") }
}

pub(crate) fn replayed(config: &Config, count: usize, cib: &Document) -> String {
    format!(
        "Recovered {} from {}: the CIB manager stopped before updating {XML}. The configuration is \
         at version {}",
        changes(count),
        at(config, JOURNAL),
        version_of(cib)
    )
}

pub(crate) fn tail_damaged(config: &Config, len: usize, cib: &Document, kept: &str) -> String {
    format!(
        "{} is corrupt: the changes in its last {len} bytes cannot be read. This node continues \
         with version {}. The journal was saved as {kept}. Repeat any later changes unless another \
         node has them",
        at(config, JOURNAL),
        version_of(cib)
    )
}

pub(crate) fn tail_cut(config: &Config, len: usize) -> String {
    format!(
        "Ignoring an incomplete write in the last {len} bytes of {}; no acknowledged change is \
         affected",
        at(config, JOURNAL)
    )
}

pub(crate) fn cannot_set_aside(config: &Config, failed: FilesFailed) -> String {
    format!(
        "Could not set aside unusable files in {}: {}. Disk writes are disabled until the CIB \
         manager restarts, so only other nodes save changes",
        config.folder,
        reason(failed)
    )
}

pub(crate) fn invalid(config: &Config) -> String {
    format!(
        "The configuration in {} does not conform to its schema. The file is left unchanged, and \
         this node runs no resources. Stop the cluster on this node and correct the file \
         (crm_verify --xml-file lists all errors), or move it away to use an archive or the other \
         nodes' configuration",
        at(config, XML)
    )
}

pub(crate) fn changed_behind(config: &Config) -> String {
    format!(
        "{} or its digest was modified by another process while the cluster was running. Disk \
         writes are disabled until the CIB manager restarts, and the modified file will then be \
         set aside. Change the configuration with the cluster tools, not by editing its files",
        at(config, XML)
    )
}

pub(crate) fn journal_failed(config: &Config, failed: FilesFailed) -> String {
    format!("{} could not be written: {}", at(config, JOURNAL), reason(failed))
}

pub(crate) fn check_failed(config: &Config, failed: FilesFailed) -> String {
    format!("{} is not writable: {}", config.folder, reason(failed))
}

pub(crate) fn base_failed(config: &Config, failed: FilesFailed) -> String {
    format!("{} could not be written: {}", at(config, XML), reason(failed))
}

pub(crate) fn behind(config: &Config, why: &str) -> String {
    format!(
        "{why}. Changes are saved in {}, and writing {XML} will be retried. Until it succeeds, run \
         pacemaker-based --settle before another program uses {XML}",
        at(config, JOURNAL)
    )
}

pub(crate) fn follows_again(config: &Config) -> String {
    format!("{} is up to date again", at(config, XML))
}

pub(crate) fn silent(config: &Config, time: Duration) -> String {
    format!("the disk that holds {} has not responded for {} s", config.folder, time.as_secs())
}

pub(crate) fn waiting(why: &str) -> String {
    format!(
        "Configuration changes cannot be saved on this node: {why}. Free some space or check the \
         disk. Until it is writable again, changes from local clients are refused, and changes \
         from other nodes are applied in memory only"
    )
}

pub(crate) fn durable_again(config: &Config) -> String {
    format!("Configuration changes are being saved in {} again", config.folder)
}

pub(crate) fn not_finished(config: &Config, unsafe_changes: u64) -> String {
    let lost = match usize::try_from(unsafe_changes).unwrap_or(usize::MAX) {
        0 => "All acknowledged changes are in the journal".to_string(),
        count => format!(
            "{} could not be saved and will be lost unless saved on another node",
            changes(count)
        ),
    };
    format!(
        "{} could not be updated at shutdown: the write failed or timed out. {lost}. Run \
         pacemaker-based --settle before another program uses the file",
        at(config, XML)
    )
}
