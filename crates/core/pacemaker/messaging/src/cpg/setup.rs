//! The client's configuration as part of a daemon's recorded setup.

use crate::cluster::Kind;
use sansio::setup::{Field, SetupError, SetupReader, SetupWriter};

use crate::cpg::Config;

impl Field for Config {
    fn put(&self, w: &mut SetupWriter) {
        let Self { kind, pid, host_name, quorum, watch, admit_gid, reaping, first_conn } = self;
        w.put(&kind.map(|kind| kind.0)).put(pid).put(host_name).put(quorum).put(watch);
        w.put(admit_gid).put(reaping).put(first_conn);
    }

    fn get(r: &mut SetupReader<'_>) -> Result<Self, SetupError> {
        Ok(Self {
            kind: r.get::<Option<u32>>()?.map(Kind),
            pid: r.get()?,
            host_name: r.get()?,
            quorum: r.get()?,
            watch: r.get()?,
            admit_gid: r.get()?,
            reaping: r.get()?,
            first_conn: r.get()?,
        })
    }
}
