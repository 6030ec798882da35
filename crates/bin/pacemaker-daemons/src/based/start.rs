//! The core as it starts: what is installed, who this is, where the files are.

use std::fs::File;
use std::io::Read;
use std::path::Path;
use std::sync::Arc;

use based::{Based, Config, Files};
use host::Made;
use messaging::cluster::Kind;
use pcmk_client::ipc::ClusterUser;
use pcmk_daemon::{Environment, Machine};
use pcmk_types::FeatureSet;
use sansio::Now;

use crate::based::arguments::Run;
use crate::based::schemas;

const SCHEMAS: &str = "/usr/share/pacemaker";

/// Makes the core and its setup for recordings.
///
/// # Errors
/// With what is missing and what to do.
pub(crate) fn core(now: Now, run: &Run, environment: &Environment) -> Result<Made<Based>, String> {
    let schemas = environment.option("schema_directory").unwrap_or(SCHEMAS);
    let newest_schema = schemas::newest(Path::new(schemas))?;
    let feature_limit = pcmk_daemon::feature_limit()
        .map_or(FeatureSet::HIGHEST, |limit| FeatureSet::parse(&limit).min(FeatureSet::HIGHEST));
    let files = Files {
        writes: run.disk_writes,
        keep_status: run.stand_alone,
        ..Files::written(&run.root, random()?)
    };
    let user = ClusterUser::find()?;
    let config = Config {
        cluster: (!run.stand_alone).then(cluster),
        codec: pcmk_client::ipc::codec(),
        cluster_uid: Some(user.uid),
        seed: pcmk_daemon::seed(now),
        feature_limit,
        newest_schema,
        files,
    };
    let setup = config.encode();
    let mut core = Based::new(now, config, Arc::new(Machine::default()));
    core.is_private_parameter = host::secret::is_private;
    if let Some(service) = std::env::var("CIB_pam_service").ok().filter(|name| !name.is_empty()) {
        core = core.with_pam_service(service);
    }
    Ok(Made { core, setup })
}

/// By which journals are told from each other.
fn random() -> Result<[u8; 16], String> {
    let mut random = [0; 16];
    File::open("/dev/urandom")
        .and_then(|mut source| source.read_exact(&mut random))
        .map_err(|why| format!("cannot read /dev/urandom: {why}"))?;
    Ok(random)
}

fn cluster() -> messaging::cpg::Config {
    let host_name = nix::unistd::gethostname().unwrap_or_default().to_string_lossy().into_owned();
    messaging::cpg::Config {
        kind: Some(Kind::CIB),
        pid: std::process::id(),
        host_name,
        quorum: false,
        watch: false,
        admit_gid: None,
        reaping: true,
        first_conn: 1,
    }
}
