//! Collects the facts that `systole check` needs from a node or from files.

use std::collections::BTreeMap;
use std::num::NonZeroU32;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::Path;
use std::time::{Duration, Instant};

use agents::standard::{Agent, Standard};
use corosync_conf::timing::{self, Timing};
use ha_xml::{Document, NodeRef};
use inspect::audit::{CorosyncFacts, DiskFacts, NodeFacts, SbdDisk, SbdFacts};
use pcmk_types::boolean::parse_boolean;
use pcmk_types::interval::interval_ms;
use ring::{digest, pbkdf2};
use sansio::edge::ChildEvent;
use zeroize::Zeroizing;

use super::corosync::CorosyncClient;
use super::{CLIENT_NAME, InspectError, cib, settings, startable};

const DIRECTORIES: [&str; 6] = [
    "/var/lib/pacemaker/cib",
    schedulerd::INPUT_DIR,
    "/var/lib/corosync",
    "/var/log/pacemaker",
    "/run",
    "/dev/shm",
];
/// How long systemd, sbd or a fence device may take.
const WAIT: Duration = Duration::from_secs(5);
/// The PBKDF2 iterations of a fingerprint. They slow down the guessing of a key that is only a
/// passphrase.
const ITERATIONS: NonZeroU32 = NonZeroU32::new(50_000).unwrap();
const SBD_WATCHDOG_DEFAULT: &str = "5";

pub(super) fn of_this_node(salt: u64) -> NodeFacts {
    let mut facts = NodeFacts {
        disks: disks(),
        links_down: links_down().unwrap_or_default(),
        ..NodeFacts::default()
    };
    let mut key_files = vec![(
        "Pacemaker Remote key",
        settings::pacemaker("authkey_location", "/etc/pacemaker/authkey"),
    )];
    let conf = settings::corosync_conf(settings::COROSYNC_CONF.as_ref()).map(|conf| {
        key_files.push((
            "Corosync key",
            conf.keys
                .text("totem.keyfile")
                .unwrap_or(corosync_conf::secrets::DEFAULT_FILE)
                .to_owned(),
        ));
        facts.corosync = Some(corosync(&conf, salt));
        facts.key_warning = key_files.last().and_then(|(_, file)| key_warning(file));
    });
    for (purpose, file) in key_files.iter().filter(|(_, file)| Path::new(file).exists()) {
        match cib::read_at_most(file.as_ref(), 1 << 20).map(Zeroizing::new) {
            Ok(key) => _ = facts.keys.insert((*purpose).to_owned(), fingerprint(&key, salt)),
            Err(error) => facts.errors.push(error.to_string()),
        }
    }
    let cib = cib::live().map(|cib| {
        let agents = inspect::audit::agents_in(&cib).into_iter();
        facts.agents =
            agents.map(|agent| (inspect::audit::agent_name(agent), agent_version(agent))).collect();
        facts.fence_devices = fence_devices(&cib).unwrap_or_default();
    });
    let sbd =
        pcmk_daemon::sbd::is_running().then(|| sbd(settings::environment_path("sbd").as_deref()));
    let sbd = sbd.transpose().map(|sbd| facts.sbd = sbd);
    facts.errors.extend(
        [conf, cib, sbd].into_iter().filter_map(Result::err).map(|error| error.to_string()),
    );
    facts
}

fn key_warning(file: &str) -> Option<String> {
    let owner = nix::unistd::User::from_name("hacluster").ok().flatten();
    crypto::Authkey::load(file.as_ref(), owner.map(|user| user.uid.as_raw())).ok()?.warning
}

pub(super) fn corosync(conf: &corosync_conf::Document, salt: u64) -> CorosyncFacts {
    let keys = &conf.keys;
    let settings = keys.iter().map(|(key, value)| {
        let text = Zeroizing::new(value.to_string());
        // A command of the quorum device's heuristics may contain a password.
        let is_secret = key.ends_with(".key") || key.contains(".exec_");
        (
            key.to_owned(),
            if is_secret {
                format!("a secret with the fingerprint {}", fingerprint(text.as_bytes(), salt))
            } else {
                text.to_string()
            },
        )
    });
    let members = (0..)
        .take_while(|index| keys.with_prefix(&format!("nodelist.node.{index}.")).next().is_some());
    let Timing { token_ms, consensus_ms, .. } =
        timing::effective(keys, members.last().map_or(0, |last| last + 1));
    CorosyncFacts {
        settings: settings.collect(),
        token_ms,
        consensus_ms,
        refusal: startable::refusal(conf),
    }
}

/// Reads sbd's settings from its environment file and the headers of its disks. Without a file,
/// sbd's defaults apply.
pub(super) fn sbd(file: Option<&Path>) -> Result<SbdFacts, InspectError> {
    let settings = file.map(settings::environment).transpose()?.unwrap_or_default();
    let timeout = settings
        .get("SBD_WATCHDOG_TIMEOUT")
        .filter(|it| !it.is_empty())
        .map_or(SBD_WATCHDOG_DEFAULT, String::as_str);
    let invalid = || {
        InspectError::file(
            file.unwrap_or("sbd".as_ref()),
            format!("SBD_WATCHDOG_TIMEOUT={timeout} is not a number of seconds"),
        )
    };
    let mut facts = SbdFacts {
        watchdog_ms: interval_ms(timeout).ok_or_else(invalid)?,
        disks: Vec::new(),
        lacks_watchdog: settings.get("SBD_WATCHDOG_DEV").is_some_and(|it| it == "/dev/null"),
        ignores_cluster: settings.get("SBD_PACEMAKER").and_then(|it| parse_boolean(it))
            == Some(false),
    };
    let devices =
        settings.get("SBD_DEVICE").into_iter().flat_map(|list| list.split(';')).map(str::trim);
    for path in devices.filter(|path| !path.is_empty()) {
        let args = ["-d", path, "dump"].map(String::from).into();
        let dump = pcmk_client::local_agents::ProgramInvocation {
            program: "/usr/sbin/sbd".into(),
            args,
            env: Vec::new(),
            input: String::new(),
            timeout: WAIT,
        };
        let header = match pcmk_client::local_agents::run(&dump) {
            ChildEvent::Exited { code: 0, output } => {
                String::from_utf8_lossy(&output.stdout).into_owned()
            }
            _ => String::new(),
        };
        let field = |name: &str| {
            interval_ms(header.lines().find(|line| line.contains(name))?.split(':').nth(1)?.trim())
        };
        facts.watchdog_ms = field("(watchdog)").unwrap_or(facts.watchdog_ms);
        facts.disks.push(SbdDisk { path: path.to_owned(), msgwait_ms: field("(msgwait)") });
    }
    Ok(facts)
}

/// [QUERY-6] A short salted hash of a key. Each query has its own salt, so fingerprints can be
/// compared only within one query.
fn fingerprint(key: &[u8], salt: u64) -> String {
    let mut out = [0; 4];
    pbkdf2::derive(
        pbkdf2::PBKDF2_HMAC_SHA256,
        ITERATIONS,
        format!("systole check {salt}").as_bytes(),
        key,
        &mut out,
    );
    format!("{:08x}", u32::from_be_bytes(out))
}

/// The digest of an agent's program, or `None` if the agent is not installed. Systemd units and
/// legacy fence plugins are only checked for their existence.
fn agent_version((class, provider, name): (&str, Option<&str>, &str)) -> Option<String> {
    let standard = Standard::from_name(class)?;
    let programs = |standard| {
        Agent { standard, provider: provider.unwrap_or_default(), name }
            .candidate_paths(&pcmk_client::local_agents::default_agent_paths(Vec::new()))
    };
    let candidates = match standard {
        Standard::Stonith if name.starts_with("fence_") => {
            vec![agents::fence::agent_path(name)]
        }
        Standard::Stonith => {
            return pcmk_client::local_agents::fence_agents()
                .contains(&name.to_owned())
                .then(|| "plugin".into());
        }
        Standard::Ocf => programs(Standard::Ocf),
        Standard::Lsb | Standard::Service => programs(Standard::Lsb),
        Standard::Systemd => Vec::new(),
    };
    let is_executable = |path: &&String| {
        std::fs::metadata(path).is_ok_and(|it| it.is_file() && it.permissions().mode() & 0o111 != 0)
    };
    match candidates.iter().find(is_executable) {
        Some(path) => {
            Some(format!("{:?}", digest::digest(&digest::SHA256, &std::fs::read(path).ok()?)))
        }
        None => (matches!(standard, Standard::Systemd | Standard::Service)
            && sysbus::exists(name, WAIT).unwrap_or(false))
        .then(|| "unit".into()),
    }
}

/// Asks the local fencer for the devices that can fence each node. Nodes that cannot be queried
/// within `WAIT` are left out, and are reported as not checked.
fn fence_devices(cib: &Document) -> Option<BTreeMap<String, Vec<String>>> {
    let (mut fencer, began) =
        (pcmk_client::fencer::Client::connect(CLIENT_NAME, WAIT).ok()?, Instant::now());
    let targets = cib
        .root()
        .child("status")
        .into_iter()
        .flat_map(NodeRef::elements)
        .filter_map(|it| it.attr("uname"));
    let timely = targets.take_while(|_| began.elapsed() < WAIT);
    // Give the fencer a longer timeout than the client's, because a timeout in the fencer would
    // look like an empty list of devices.
    Some(
        timely
            .map_while(|target| Some((target.to_owned(), fencer.devices(target, 60).ok()?)))
            .collect(),
    )
}

fn links_down() -> Option<Vec<String>> {
    let mut corosync = CorosyncClient::connect().ok()?;
    let (ring, names) = (corosync.sample().ok()?, corosync.node_names());
    let down = ring.links.iter().filter(|link| !link.up && ring.members.contains(&link.node_id));
    down.map(|link| Some(format!("link {} to {}", link.link, names.get(&link.node_id)?))).collect()
}

/// The usage of each file system that holds one of `DIRECTORIES`. The percentages are computed as
/// by df(1).
fn disks() -> Vec<DiskFacts> {
    let percent =
        |used: u64, free: u64| used.saturating_mul(100).div_ceil(used.saturating_add(free).max(1));
    let by_device = DIRECTORIES.iter().rev().filter_map(|path| {
        let space = nix::sys::statvfs::statvfs(*path).ok()?;
        let facts = DiskFacts {
            path: (*path).to_owned(),
            used_percent: percent(
                space.blocks().saturating_sub(space.blocks_free()),
                space.blocks_available(),
            ),
            inodes_percent: percent(
                space.files().saturating_sub(space.files_free()),
                space.files_available(),
            ),
            free_mib: space.blocks_available().saturating_mul(space.fragment_size()) >> 20,
        };
        Some((std::fs::metadata(path).ok()?.dev(), facts))
    });
    by_device.collect::<BTreeMap<_, _>>().into_values().collect()
}
