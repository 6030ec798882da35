//! Builds the core's configuration from the command line, the environment and the installed files.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;
use std::sync::Arc;

use based::{Based, Config, StorageConfig};
use host::InitialCore;
use messaging::cluster::DaemonType;
use pcmk_client::ipc::{ClusterUser, ClusterUserError};
use pcmk_daemon::{Environment, Machine};
use pcmk_types::FeatureSet;
use sansio::Now;

use crate::based::arguments::ServeOptions;
use crate::based::schemas::{self, SchemaDirectoryError};

const SCHEMA_DIRECTORY: &str = "/usr/share/pacemaker";

#[derive(Debug, thiserror::Error)]
pub(crate) enum StartError {
    #[error(transparent)]
    Schemas(#[from] SchemaDirectoryError),
    #[error("cannot read /dev/urandom: {0}")]
    Random(io::Error),
    #[error("{0}")]
    NoClusterUser(ClusterUserError),
}

/// Creates the core, and the encoding of its configuration for flight recordings.
pub(crate) fn core(
    now: Now,
    args: &ServeOptions,
    environment: &Environment,
) -> Result<InitialCore<Based>, StartError> {
    let schemas = environment.option("schema_directory").unwrap_or(SCHEMA_DIRECTORY);
    let newest_schema = schemas::newest(Path::new(schemas))?;
    let feature_limit = pcmk_daemon::feature_limit()
        .map_or(FeatureSet::HIGHEST, |limit| FeatureSet::parse(&limit).min(FeatureSet::HIGHEST));
    let files = StorageConfig {
        writes: args.disk_writes,
        keep_status: args.stand_alone,
        ..StorageConfig::new(&args.root, random().map_err(StartError::Random)?)
    };
    let user = ClusterUser::find().map_err(StartError::NoClusterUser)?;
    let config = Config {
        cluster: (!args.stand_alone).then(cluster),
        codec: pcmk_client::ipc::codec(),
        cluster_uid: Some(user.uid),
        seed: pcmk_daemon::seed(now),
        feature_limit,
        newest_schema,
        files,
    };
    let setup = config.encode();
    let mut core = Based::new(now, config, Arc::new(Machine::default()))
        .with_private_parameters(host::secret::is_private);
    if let Some(service) = std::env::var("CIB_pam_service").ok().filter(|name| !name.is_empty()) {
        core = core.with_pam_service(service);
    }
    Ok(InitialCore { core, setup })
}

/// Random bytes from which the store derives its journal IDs.
fn random() -> io::Result<[u8; 16]> {
    let mut random = [0; 16];
    File::open("/dev/urandom")?.read_exact(&mut random)?;
    Ok(random)
}

fn cluster() -> messaging::cpg::Config {
    let host_name = nix::unistd::gethostname().unwrap_or_default().to_string_lossy().into_owned();
    messaging::cpg::Config {
        kind: Some(DaemonType::CIB),
        pid: std::process::id(),
        host_name,
        track_quorum: false,
        veto_shutdown: false,
        admit_gid: None,
        reaping: true,
        first_conn: 1,
    }
}
