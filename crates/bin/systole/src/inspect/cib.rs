//! Reads the CIB from the cluster or from a file.

use std::io::Read;
use std::path::{Path, PathBuf};

use ha_xml::{Document, ParseOptions};
use pcmk_client::cib::Client;
use pcmk_proto::cib::{Call, CallOptions};
use sched_model::UnpackOptions;

use super::{CLIENT_NAME, InspectError, corosync, times};
use crate::arguments::Args;

const COROSYNC_WAIT: std::time::Duration = std::time::Duration::from_secs(3);

/// The CIB file that `--xml-file` or else `CIB_file` names. `None` selects the live cluster.
pub(crate) fn chosen_file(args: &Args) -> Option<PathBuf> {
    args.xml_file
        .clone()
        .or_else(|| std::env::var_os("CIB_file").filter(|it| !it.is_empty()).map(PathBuf::from))
}

pub(crate) fn connect() -> Result<Client, InspectError> {
    Ok(Client::connect_for_whole_cib(CLIENT_NAME)?)
}

/// Queries the live CIB, and corrects its `have-quorum`.
pub(crate) fn live() -> Result<Document, InspectError> {
    let mut cib = query(&mut connect()?, CallOptions::SYNC_CALL)?;
    if corosync::is_quorate(COROSYNC_WAIT)? == Some(false) {
        note_lack_of_quorum(&mut cib)?;
    }
    Ok(cib)
}

/// Clears `have-quorum` on a node without quorum, because only a DC updates that attribute. It
/// stays if the DC is a member that has quorum through a device's vote, which this node lacks.
pub(crate) fn note_lack_of_quorum(cib: &mut Document) -> Result<(), InspectError> {
    if let Some(dc) = cib.root().attr("dc-uuid").and_then(|id| id.parse().ok())
        && corosync::has_quorum_with_device(dc, COROSYNC_WAIT)?
    {
        return Ok(());
    }
    cib.set_attr(cib.root().id(), "have-quorum", "0").map_err(pcmk_client::cib::Error::Encode)?;
    Ok(())
}

/// The local node's CIB, as far as this user's ACL allows.
pub(crate) fn query(client: &mut Client, options: CallOptions) -> Result<Document, InspectError> {
    let reply = client.call(Call {
        options: options.union(CallOptions::SCOPE_LOCAL),
        ..Call::new("cib_query")
    })?;
    let code = reply.code;
    reply.into_output().filter(|_| code.0 >= 0).ok_or(InspectError::CibRefused(code.modern()))
}

/// Reads a whole CIB, and upgrades a schema that is too old for the scheduler.
pub(crate) fn read(path: &Path) -> Result<Document, InspectError> {
    let failed = |error: &dyn std::fmt::Display| InspectError::file(path, error);
    let mut cib = read_unconverted(path)?;
    upgrade_if_old(&mut cib).map_err(|error| failed(&error))?;
    Ok(cib)
}

/// A live CIB as the scheduler reads it. It keeps its schema if the upgrade fails, as it can when
/// ACLs hide a part.
pub(crate) fn as_scheduled(mut cib: Document) -> Document {
    let _ = upgrade_if_old(&mut cib);
    cib
}

fn upgrade_if_old(cib: &mut Document) -> Result<(), schema::UpgradeError> {
    let version = cib.root().attr("validate-with").and_then(schema::Version::from_name);
    if version.is_some_and(|version| version < schema::Version::new(3, 0)) {
        schema::upgrade(cib, schema::Version::V3_10)?;
    }
    Ok(())
}

/// Reads a whole CIB, and keeps its schema.
pub(super) fn read_unconverted(path: &Path) -> Result<Document, InspectError> {
    let cib = read_xml(path)?;
    if !cib.root().is("cib") || cib.root().child("configuration").is_none() {
        return Err(InspectError::file(
            path,
            "this is not a whole CIB; save one with `cibadmin --query`",
        ));
    }
    Ok(cib)
}

/// Reads a plain or compressed file, or standard input for `-`.
pub(super) fn read_xml(path: &Path) -> Result<Document, InspectError> {
    let failed = |error: &dyn std::fmt::Display| InspectError::file(path, error);
    if path.ends_with("cib.xml")
        && let Ok(journal) = path.with_extension("journal").canonicalize()
        && let Some(current) =
            pcmk_client::cib_files::read_current(journal.parent().unwrap_or(path))
                .map_err(|error| failed(&error))?
    {
        return Ok(current);
    }
    let options = ParseOptions::default();
    let content =
        read_at_most(if path == "-" { "/dev/stdin".as_ref() } else { path }, options.max_bytes)?;
    Ok(ha_xml::file::read_owned(content, options).map_err(|error| failed(&error))?.document)
}

pub(crate) fn read_at_most(path: &Path, limit: usize) -> Result<Vec<u8>, InspectError> {
    let mut content = Vec::new();
    let read = std::fs::File::open(path).and_then(|file| {
        content.reserve(usize::try_from(file.metadata()?.len()).unwrap_or(0).min(limit) + 1);
        file.take(limit as u64 + 1).read_to_end(&mut content)
    });
    match read.map_err(|error| InspectError::file(path, error))? {
        len if len > limit => {
            Err(InspectError::file(path, format!("it exceeds the limit of {limit} bytes")))
        }
        _ => Ok(content),
    }
}

/// The time at which the scheduler ran on a saved input, in seconds since the epoch.
pub(crate) fn execution_date(cib: &Document) -> Option<i64> {
    cib.root().attr("execution-date")?.parse::<u32>().ok().map(i64::from)
}

/// The options for unpacking a CIB at `time`, which defaults to the current time.
pub(crate) fn unpack_options(time: Option<i64>) -> UnpackOptions {
    let now = time.unwrap_or_else(times::now);
    UnpackOptions {
        now,
        utc_offset_s: host::utc_offset_at(now),
        patterns: Some(&system_libs::regex::PosixMatcher),
        ..UnpackOptions::default()
    }
}
