//! The controller's configuration, and its queries to the machine.

use std::time::Duration;

use messaging::election::CpuTime;
use messaging::ipc::Codec;
use pcmk_types::FeatureSet;
use sansio::setup::{self, SetupError};

/// The default TCP port of Pacemaker Remote.
pub const REMOTE_PORT: u16 = 3121;

/// The queries about the local machine. The driver implements them, because a core does no I/O.
pub trait Machine: CpuTime {
    /// The source of time zone abbreviations for the timestamps of alerts.
    fn zone_name(&self) -> Option<agents::alerts::ZoneName> {
        None
    }
    /// The number of processors.
    fn processors(&self) -> u32;
    /// The load average over the last minute.
    fn load(&self) -> Option<f64>;
    /// The CPU time that the daemon with this name has used.
    fn time_of(&self, daemon: &str) -> Option<Duration>;
    /// Whether the watchdog daemon `sbd` runs.
    fn has_sbd(&self) -> bool;

    /// The matcher for `rsc-pattern`. Without one, constraints with patterns prove nothing.
    fn patterns(&self) -> Option<&'static dyn sched_model::RegexMatcher> {
        None
    }
    /// The port of remote nodes whose connection names none: `PCMK_remote_port`.
    fn remote_port(&self) -> u16 {
        REMOTE_PORT
    }
}

/// The controller's settings at startup.
#[derive(Clone, Debug)]
pub struct Config {
    /// The settings of the connection to Corosync.
    pub cluster: messaging::cpg::Config,
    /// The encoding of IPC messages.
    pub codec: Codec,
    /// The user ID of the cluster user, `hacluster`.
    pub cluster_uid: Option<u32>,
    /// The seed for client IDs, which are not secrets.
    pub seed: u64,
    /// Identifies this incarnation of the controller in transition keys. It must be unique.
    pub uuid: String,
    /// The highest feature set that this node supports.
    pub feature_limit: FeatureSet,
    /// `SBD_WATCHDOG_TIMEOUT`: the time after which sbd's watchdog resets this node.
    pub sbd_timeout: Option<String>,
    /// `PCMK_node_start_state`: `standby` or `online` sets the node's state at its first join.
    /// Otherwise the node keeps the state that the CIB has.
    pub start_state: Option<String>,
    /// `PCMK_node_action_limit`: how many actions this node executes at once. It overrides the
    /// cluster option `node-action-limit`.
    pub action_limit: Option<u32>,
}

impl Config {
    /// Encodes the configuration for a flight recording, with the names of the variables in the
    /// agents' environment.
    pub fn encode(&self, agent_environment: &[(String, String)]) -> Vec<u8> {
        let Self {
            cluster,
            codec,
            cluster_uid,
            seed,
            uuid,
            feature_limit,
            sbd_timeout,
            start_state,
            action_limit,
        } = self;
        setup::encode(|w| {
            w.put(cluster).put(&codec.buffer).put(cluster_uid).put(seed).put(uuid);
            w.put(&feature_limit.to_string()).put(sbd_timeout).put(start_state).put(action_limit);
            w.put_environment(agent_environment);
        })
    }

    /// Reads what [`Config::encode`] wrote: the configuration, and the environment of agents.
    ///
    /// # Errors
    /// The setup is missing or is not this daemon's.
    pub fn decode(bytes: &[u8]) -> Result<(Self, Vec<(String, String)>), SetupError> {
        setup::decode(bytes, |r| {
            let config = Self {
                cluster: r.get()?,
                codec: Codec { buffer: r.get()? },
                cluster_uid: r.get()?,
                seed: r.get()?,
                uuid: r.get()?,
                feature_limit: FeatureSet::parse(&r.get::<String>()?),
                sbd_timeout: r.get()?,
                start_state: r.get()?,
                action_limit: r.get()?,
            };
            Ok((config, r.get()?))
        })
    }
}
