//! What the administrator reads: what happened, to which file, why, what next.

use std::time::Duration;

use ha_xml::Document;
use sansio::edge::{FileError, FilesFailed, Level};
use xml_file::Repair;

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
        FileError::Changed => "it has been changed".into(),
        FileError::System(1) => "the operation is not permitted (errno 1)".into(),
        FileError::System(2) => "there is no such file (errno 2)".into(),
        FileError::System(5) => "the disk reports an error (errno 5)".into(),
        FileError::System(11) => "another process has these files in use (errno 11)".into(),
        FileError::System(13) => "permission is denied (errno 13)".into(),
        FileError::System(27) => "it is too large (errno 27)".into(),
        FileError::System(28) => "the disk is full (errno 28)".into(),
        FileError::System(30) => "the file system is read-only (errno 30)".into(),
        FileError::System(122) => "the disk quota is used up (errno 122)".into(),
        FileError::System(errno) => format!("errno {errno}"),
    }
}

pub(crate) fn unreadable(config: &Config, name: Option<&String>, failed: FilesFailed) -> String {
    let name = name.map_or_else(|| config.folder.clone(), |name| at(config, name));
    format!(
        "{name} cannot be read: {}. The cluster's configuration is not known on this node; \
         see to the disk and the owner of the files, then start again",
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
        "There is no {}: {XML} is used as it is, and whether it is whole cannot be told. This is \
         what a restored backup looks like",
        at(config, SIG)
    )
}

pub(crate) fn archive_unusable(config: &Config, name: &str, why: &Unusable) -> String {
    format!("The archive {} is not used: {}", at(config, name), fault(why, name))
}

fn fault(why: &Unusable, name: &str) -> String {
    match why {
        Unusable::Missing => "it is not there".into(),
        Unusable::Empty => "it is empty".into(),
        Unusable::Malformed(error) => format!("it is not well-formed XML ({error})"),
        Unusable::Misplaced => {
            "its resources are not inside <configuration> and <resources>; check the tags".into()
        }
        Unusable::NoDigest => format!("its digest {name}.sig is empty"),
        Unusable::WrongDigest { expected, calculated } => format!(
            "its digest is {calculated}, {name}.sig says {expected}: it was changed by hand or \
             is damaged"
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
    let mut text = format!("{path} is not used: {}", fault(why, XML));
    match (xml, sig) {
        (None, None) => return (Level::Warning, text),
        (Some(xml), Some(sig)) => text += &format!(". It is kept as {xml}, its digest as {sig}"),
        (Some(kept), None) => text += &format!(". It is kept as {kept}"),
        (None, Some(kept)) => text += &format!(". Its digest is kept as {kept}"),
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
                "Continuing with the newest usable archive, {}: changes made after it are not in \
                 force here unless other nodes have them",
                at(config, name)
            ),
        )),
        From::Nothing => {
            let text = format!(
                "Continuing with an empty configuration: {} holds no usable one",
                config.folder
            );
            said.push((Level::Notice, text));
        }
    }
}

pub(crate) fn missing_numbers(missing: &[&str], said: &mut Vec<(Level, String)>) {
    if missing.contains(&"admin_epoch") {
        let text = "The configuration has no admin_epoch; 0 is taken. When several nodes start \
                    together, the wrong configuration may win: stop the cluster, run crm_verify, \
                    and mend what it reports"
            .to_string();
        said.push((Level::Warning, text));
    }
}

pub(crate) fn journal_damaged(config: &Config, why: &str, kept: &str) -> String {
    format!(
        "{} is damaged ({why}): configuration changes made in the last second before this node \
         ended may be missing on it. It is kept as {kept}",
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
                "goes on from version {} of a file that is not here any more",
                found.head.version
            )
        },
        |why| format!("cannot be carried out to its end: {why}"),
    );
    format!(
        "{} {why}. It ends at version {end}, this node continues with version {}: {} that {} \
         here are not in it. The journal is kept as {kept}; look whether other nodes have these \
         changes, else make them again",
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
        "{} from {} taken over: this node ended before {XML} had them. The configuration is at \
         version {}",
        changes(count),
        at(config, JOURNAL),
        version_of(cib)
    )
}

pub(crate) fn tail_damaged(config: &Config, len: usize, cib: &Document, kept: &str) -> String {
    format!(
        "{} is damaged: of its last {len} bytes nothing can be read, although they hold changes. \
         This node continues with version {}. The journal is kept as {kept}; look whether other \
         nodes have later changes, else make them again",
        at(config, JOURNAL),
        version_of(cib)
    )
}

pub(crate) fn tail_cut(config: &Config, len: usize) -> String {
    format!(
        "The last {len} bytes of {} were being written when this node ended; nobody was told \
         that they are kept",
        at(config, JOURNAL)
    )
}

pub(crate) fn cannot_set_aside(config: &Config, failed: FilesFailed) -> String {
    format!(
        "Files of no use in {} could not be set aside: {}. Disk writes are off until the next \
         start: changes are kept by other nodes only",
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
        "{} or its digest was changed by somebody else while the cluster ran. Disk writes are off \
         until the next start, and what was written there will be set aside then: configure the \
         cluster with its tools, not by its files",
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
        "{why}. Changes are safe in {}, and {XML} is tried again; until then run \
         pacemaker-based --settle before another program uses it",
        at(config, JOURNAL)
    )
}

pub(crate) fn follows_again(config: &Config) -> String {
    format!("{} is up to date again", at(config, XML))
}

pub(crate) fn silent(config: &Config, time: Duration) -> String {
    format!("the disk of {} has not answered for {} s", config.folder, time.as_secs())
}

pub(crate) fn waiting(why: &str) -> String {
    format!(
        "Configuration changes are not safe on this node: {why}. Make room on the file system or \
         see to its disk; until it takes the configuration again, requests of this node's clients \
         to change it are refused, and what other nodes change is carried out in memory"
    )
}

pub(crate) fn durable_again(config: &Config) -> String {
    format!("Configuration changes are safe in {} again", config.folder)
}

pub(crate) fn not_finished(config: &Config, unsafe_changes: u64) -> String {
    let lost = match usize::try_from(unsafe_changes).unwrap_or(usize::MAX) {
        0 => "Everything that was acknowledged is in the journal".to_string(),
        count => format!("{} made here in vain unless other nodes have them", changes(count)),
    };
    format!(
        "{} was not brought up to date at the end: the disk did not take it. {lost}. Run \
         pacemaker-based --settle before another program uses the file",
        at(config, XML)
    )
}
