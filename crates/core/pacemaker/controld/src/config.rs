//! The controller's configuration, and its queries to the machine.

use std::time::Duration;

use messaging::election::CpuTime;
use messaging::ipc::Codec;
use pcmk_types::FeatureSet;
use sansio::setup::{self, SetupError};

/// The default TCP port of Pacemaker Remote.
pub const REMOTE_PORT: u16 = 3121;

/// What the machine is asked now and then; handed in, as a core cannot ask.
pub trait Machine: CpuTime {
    /// The source of time zone abbreviations for the timestamps of alerts.
    fn zone_name(&self) -> Option<agents::alerts::ZoneName> {
        None
    }
    /// How many processors there are.
    fn processors(&self) -> u32;
    /// The load over the last minute.
    fn load(&self) -> Option<f64>;
    /// How much time of the processors a daemon of this name has used.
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

/// What a controller is made from.
#[derive(Clone, Debug)]
pub struct Config {
    /// The conversation with the membership daemon.
    pub cluster: messaging::cpg::Config,
    /// How texts travel on local connections.
    pub codec: Codec,
    /// The cluster's own user.
    pub cluster_uid: Option<u32>,
    /// Makes the ids of clients, which grant nothing.
    pub seed: u64,
    /// By which transitions of this life are known; no other life has it.
    pub uuid: String,
    /// The highest feature set that is spoken.
    pub feature_limit: FeatureSet,
    /// After which time sbd's watchdog ends this node, by the environment.
    pub sbd_timeout: Option<String>,
    /// In which state the node joins for the first time, by the environment:
    /// `standby`, `online`, or as it was.
    pub start_state: Option<String>,
    /// How many actions this node takes at once, by the environment; else by the
    /// cluster's option.
    pub action_limit: Option<u32>,
}

impl Config {
    /// The setup for a flight recording, with the names in the environment of agents.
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
