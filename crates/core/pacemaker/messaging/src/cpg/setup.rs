//! The client's configuration as part of a daemon's recorded setup.

use crate::cluster::DaemonType;
use sansio::setup::{Field, SetupError, SetupReader, SetupWriter};

use crate::cpg::Config;

impl Field for Config {
    fn put(&self, w: &mut SetupWriter) {
        let Self {
            kind,
            pid,
            host_name,
            track_quorum,
            veto_shutdown,
            admit_gid,
            reaping,
            first_conn,
        } = self;
        w.put(&kind.map(|kind| kind.0))
            .put(pid)
            .put(host_name)
            .put(track_quorum)
            .put(veto_shutdown);
        w.put(admit_gid).put(reaping).put(first_conn);
    }

    fn get(r: &mut SetupReader<'_>) -> Result<Self, SetupError> {
        Ok(Self {
            kind: r.get::<Option<u32>>()?.map(DaemonType),
            pid: r.get()?,
            host_name: r.get()?,
            track_quorum: r.get()?,
            veto_shutdown: r.get()?,
            admit_gid: r.get()?,
            reaping: r.get()?,
            first_conn: r.get()?,
        })
    }
}
