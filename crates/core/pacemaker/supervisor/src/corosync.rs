//! The connection to Corosync. pacemakerd joins no process group through it. It grants the cluster
//! group access to Corosync [PCMKD-3], and vetoes requests to shut Corosync down [PCMKD-11].

use messaging::cpg::{self, Cluster, Event, Routed};
use pcmk_types::boolean::is_true;
use sansio::edge::{Input, Level};
use sansio::{Mono, NoJob, Now};

use crate::config::Config;
use crate::runtime::{Exit, Runtime};

pub(crate) struct CorosyncLink {
    cluster: Cluster,
}

impl CorosyncLink {
    pub(crate) fn connect(config: &Config) -> Self {
        let mut cluster = Cluster::new(cpg::Config {
            kind: None,
            pid: config.pid,
            host_name: config.host_name.clone(),
            track_quorum: false,
            veto_shutdown: true,
            admit_gid: Some(config.cluster_user.gid),
            reaping: true,
            first_conn: 1,
        });
        cluster.start();
        Self { cluster }
    }

    /// Handles an input from Corosync, or returns any other input.
    pub(crate) fn handle_input(&mut self, now: Now, input: Input<NoJob>) -> Option<Input<NoJob>> {
        self.cluster.handle_input(now, input)
    }

    /// Whether the input reports that one of the connections to Corosync was closed.
    pub(crate) fn is_disconnect(&self, input: &Input<NoJob>) -> bool {
        matches!(input, Input::Closed { conn, .. } if self.cluster.owns(*conn))
    }

    /// Forwards the queued outputs. Stops early and returns true if Corosync's node list has been
    /// read, in which case the caller must call it again.
    pub(crate) fn flush_until_nodelist(&mut self, rt: &mut Runtime) -> bool {
        while let Some(output) = self.cluster.poll_output() {
            match output.route() {
                Routed::Output(output) => rt.push(output),
                Routed::Event(Event::NodeList { .. }) => return true,
                Routed::Event(Event::StartFailed { why }) => {
                    let text = format!(
                        "Could not connect to Corosync: {why}. Start Corosync before Pacemaker"
                    );
                    rt.log(Level::Critical, text);
                    rt.exit(Exit::Unavailable);
                }
                Routed::Event(_) => {}
            }
        }
        false
    }

    /// Whether the running Corosync has been configured to accept connections from the cluster
    /// group.
    pub(crate) fn admits_cluster_group(&self) -> bool {
        self.cluster.is_cmap_ready()
    }

    /// Corosync's `logging.debug` setting.
    pub(crate) fn is_debug_enabled(&self) -> bool {
        self.cluster.logging_debug().is_some_and(is_true)
    }

    pub(crate) fn request_shutdown(&mut self) {
        self.cluster.shut_down_corosync();
    }

    pub(crate) fn poll_timeout(&self) -> Option<Mono> {
        self.cluster.poll_timeout()
    }

    pub(crate) fn handle_timeout(&mut self, now: Now) {
        self.cluster.handle_timeout(now);
    }
}
