//! Targets that start a daemon's core and execute a [`script`] on it.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use agents::standard::AgentSettings;
use messaging::cluster::DaemonType;
use messaging::election::CpuTime;
use messaging::ipc::{BUFFER_DEFAULT, Codec, Users};
use messaging::peer_query::{ANSWER_MAX, PeerQuery, Responder};
use pcmk_types::FeatureSet;
use sansio::edge::{Account, Conn, Reset, User};
use system_libs::regex::{PosixMatcher, Regex};

use super::corosync::{self, PEER, PID};
use super::driver::{Driver, START, STREAM, Transcript};
use super::{script, servers};

pub(super) fn attribute_manager(bytes: &[u8]) -> Transcript {
    let core = attrd::AttributeManager::new(attrd::Config {
        cluster: cpg_config(DaemonType::ATTRD),
        stand_alone: false,
        codec: Codec::default(),
        cluster_uid: None,
        seed: 1,
        feature_limit: FeatureSet::HIGHEST,
        cpu_time: Arc::new(IdleHost),
        patterns: Arc::new(match_each),
        users: Arc::new(IdleHost),
    });
    script::run(Driver::new(core), DaemonType::ATTRD, &["attrd"], bytes)
}

/// A CIB manager with a peer and a remote port. A remote client must receive nothing unless a login
/// check has accepted it.
pub(super) fn cib_manager(bytes: &[u8]) -> Transcript {
    let files = based::StorageConfig::new(Path::new("/cib"), [0; 16]);
    let config = based::Config {
        cluster: Some(cpg_config(DaemonType::CIB)),
        codec: Codec::default(),
        cluster_uid: None,
        seed: 1,
        feature_limit: FeatureSet::HIGHEST,
        newest_schema: schema::Version::new(3, 9),
        files: based::StorageConfig { writes: false, ..files },
    };
    let mut driver = Driver::new(based::Based::new(START, config, Arc::new(IdleHost)));
    driver.directory.put("cib.xml", servers::CIB.as_bytes());
    let sent = script::run(driver, DaemonType::CIB, &["cib_rw", "cib_ro", "cib_shm"], bytes);
    let may_log_in = String::from_utf8_lossy(bytes).contains(based::login_check::ACCEPTED);
    assert!(may_log_in || sent.iter().all(|(to, _)| to != STREAM), "{sent:#?}");
    sent
}

pub(super) fn controller(bytes: &[u8]) -> Transcript {
    let config = controld::Config {
        cluster: cpg_config(DaemonType::CRMD),
        codec: Codec::default(),
        cluster_uid: None,
        seed: 1,
        uuid: "11111111-0000-4000-8000-000000000001".into(),
        feature_limit: FeatureSet::HIGHEST,
        sbd_timeout: None,
        start_state: None,
        action_limit: None,
    };
    let core = controld::Controller::new(config, Arc::new(IdleHost), Arc::new(IdleHost));
    script::run(Driver::new(core), DaemonType::CRMD, &[controld::SERVICE], bytes)
}

pub(super) fn executor(bytes: &[u8]) -> Transcript {
    let core = execd::Executor::new(START, executor_config());
    script::run(Driver::new(core), DaemonType::NONE, &["lrmd"], bytes)
}

pub(super) fn remote_executor(bytes: &[u8]) -> Transcript {
    let mut config = execd::remoted::Config::new(executor_config());
    config.newest_schema = Some("pacemaker-3.9".into());
    let core = execd::remoted::Remoted::new(START, config);
    let services = &["cib_rw", "attrd", "crmd", "lrmd", execd::remoted::SBD_SERVICE];
    script::run(Driver::new(core), DaemonType::NONE, services, bytes)
}

pub(super) fn fencer(bytes: &[u8]) -> Transcript {
    let config = fenced::Config {
        cluster: Some(cpg_config(DaemonType::STONITH_NG)),
        with_cib: true,
        codec: Codec::default(),
        cluster_uid: None,
        settings: fenced::engine::Settings {
            node_name: String::new(),
            pid: PID,
            stand_alone: false,
            environment: Vec::new(),
            seed: 1,
            pattern_matcher: |pattern, text| match_each(pattern, &[text]).ok()?.pop(),
            sbd_timeout_ms: None,
        },
        reset: Reset::Reboot,
        flush: false,
    };
    let core = fenced::Fencer::new(START, config, Arc::new(IdleHost)).with_patterns(&PosixMatcher);
    script::run(Driver::new(core), DaemonType::STONITH_NG, &["stonith-ng"], bytes)
}

pub(super) fn scheduler_daemon(bytes: &[u8]) -> Transcript {
    let config = schedulerd::Config { buffer: BUFFER_DEFAULT, cluster_user: None, seed: 1 };
    let core = schedulerd::Schedulerd::new(config, &PosixMatcher);
    script::run(Driver::new(core), DaemonType::NONE, &[schedulerd::SERVICE], bytes)
}

pub(super) fn pacemakerd(bytes: &[u8]) -> Transcript {
    let config = supervisor::Config {
        daemon_dir: "/usr/lib/pacemaker".into(),
        environment: Vec::new(),
        recording_dir: None,
        cluster_user: Account::default(),
        host_name: "n1".into(),
        pid: PID,
        buffer: BUFFER_DEFAULT,
        seed: 1,
        fail_fast: false,
        panic_action: supervisor::PanicAction::parse(None),
        sbd_sync: Some(false),
        shutdown_delay: None,
        query_program: None,
    };
    let mut driver = Driver::new(supervisor::Supervisor::new(START, config));
    driver.stopped_services.extend(supervisor::SUBDAEMONS.iter().map(|spec| spec.service));
    script::run(driver, DaemonType::NONE, &[supervisor::SERVICE], bytes)
}

/// Delivers one binary message to both ends of a peer query. Returns whether the responder replied
/// to it, and the answer that the query took from it.
pub(super) fn peer_query(bytes: &[u8]) -> (bool, Option<Vec<u8>>) {
    let core = Responder::new(START, PID, Conn(0), "systole".into(), Vec::new());
    let mut responder = Driver::new(core);
    responder.settle();
    for _ in 0..2 {
        responder.receive("cpg", corosync::delivery(PEER, bytes));
    }
    assert!(responder.children.len() <= 1, "a repeated request started a second process");
    responder.finish_child(Some(0), b"answer");

    let mut query = Driver::new(PeerQuery::new(START, PID, 1, Vec::new(), Duration::from_secs(5)));
    query.settle();
    query.receive("cpg", corosync::delivery(PEER, bytes));
    let mut results = query.core.into_results().expect("the query was sent");
    let answer = results.remove(&PEER).expect("the peer was queried").ok();
    if let Some(answer) = &answer {
        assert!(answer.bytes.len() <= ANSWER_MAX && !answer.clock.exceeds(i64::MAX));
    }
    (responder.sent.iter().any(|(to, _)| to == "cpg"), answer.map(|it| it.bytes))
}

fn cpg_config(kind: DaemonType) -> messaging::cpg::Config {
    messaging::cpg::Config {
        kind: Some(kind),
        pid: PID,
        host_name: "n1".into(),
        track_quorum: kind == DaemonType::CRMD || kind == DaemonType::STONITH_NG,
        veto_shutdown: false,
        admit_gid: None,
        reaping: kind != DaemonType::CRMD,
        first_conn: 1,
    }
}

fn executor_config() -> execd::Config {
    execd::Config {
        places: AgentSettings { ocf_path: "/ocf".into(), ..AgentSettings::default() },
        cluster_user: Some(User { uid: 189, gid: 189 }),
        buffer: BUFFER_DEFAULT,
        stores_claims: true,
        ..execd::Config::default()
    }
}

pub(super) fn match_each(pattern: &str, names: &[&str]) -> Result<Vec<bool>, rules::PatternError> {
    let pattern = Regex::new(pattern, false)?;
    Ok(names.iter().map(|name| pattern.matches(name)).collect())
}

#[derive(Debug)]
pub(super) struct IdleHost;

impl Users for IdleHost {
    fn name(&self, uid: u32) -> Option<String> {
        Some(if uid == 0 { "root" } else { "alice" }.to_owned())
    }
}

impl CpuTime for IdleHost {
    fn user_time(&self) -> Duration {
        Duration::ZERO
    }
}

impl controld::Machine for IdleHost {
    fn processors(&self) -> u32 {
        2
    }

    fn load(&self) -> Option<f64> {
        None
    }

    fn time_of(&self, _: &str) -> Option<Duration> {
        None
    }

    fn has_sbd(&self) -> bool {
        false
    }
}
