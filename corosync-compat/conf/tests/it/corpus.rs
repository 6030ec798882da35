//! Compares the result of validating generated files with that of upstream's `corosync -t`.

use sansio::Rng;

use corosync_conf::Config;

use crate::reference::{Batch, load};

const FILES: usize = 250;
/// How many files upstream's daemon is started with.
const STARTED: usize = 6;
const SEED: u64 = 23;

/// A section, some of its keys, and valid and invalid values for them: numbers at the limits of
/// their types, keywords in the wrong case, empty values, signs and fractions.
const KEYS: &[(&str, &[&str], &[&str])] = &[
    ("totem", &["token", "token_coefficient", "join", "consensus", "merge", "hold"], NUMBERS),
    ("totem", &["token_retransmit", "downcheck", "max_network_delay", "token_warning"], NUMBERS),
    ("totem", &["fail_recv_const", "seqno_unchanged_const", "miss_count_const"], NUMBERS),
    ("totem", &["window_size", "max_messages", "send_join", "threads", "netmtu"], NUMBERS),
    ("totem", &["token_retransmits_before_loss_const", "heartbeat_failures_allowed"], NUMBERS),
    ("totem", &["knet_pmtud_interval", "knet_mtu", "knet_compression_threshold"], NUMBERS),
    (
        "totem",
        &["config_version"],
        &["0", "1", "18446744073709551615", "99999999999999999999", "x"],
    ),
    ("totem", &["knet_compression_level"], &["-1", "0", "9", "2147483647", "2147483648", "high"]),
    ("totem", &["cluster_name"], &["", "a", "a long name with blanks", "Zürich", "x:y"]),
    ("totem", &["crypto_model"], &["nss", "openssl", "NSS", "", "gcrypt"]),
    ("totem", &["crypto_hash"], &["none", "NONE", "", "crc32", "sha3"]),
    ("totem", &["crypto_cipher"], &["none", "3des", "aes", ""]),
    ("totem", &["knet_compression_model"], &["zlib", "lz4", "none", "", "gzip"]),
    ("totem", &["ip_version"], &["ipv4", "ipv6", "ipv6-4", "ipv4-6", "4", "", "any"]),
    ("totem", &["link_mode"], &["active", "passive", "rr", "Active", "", "both"]),
    ("totem", &["rrp_mode"], &["none", "active", "passive", "", "both"]),
    ("totem", &["block_unlisted_ips", "cancel_token_hold_on_retransmit"], WORDS),
    ("totem", &["clear_node_high_bit", "vsftype", "unheard_of"], WORDS),
    ("totem.interface", &["linknumber", "ringnumber"], &["0", "0", "0", "8", "256", "-1", "x", ""]),
    ("totem.interface", &["mcastport"], &["5405", "1", "65535", "0", "65536", "-1", "x", ""]),
    ("totem.interface", &["ttl"], &["1", "0", "2", "255", "256", "x", ""]),
    ("totem.interface", &["mcastaddr"], &["239.1.1.1", "10.0.0.1", "ff15::1", "x", ""]),
    ("totem.interface", &["bindnetaddr"], &["10.7.0.0", "10.7.0.1", "172.16.0.0", "fd07::", "x"]),
    ("totem.interface", &["broadcast"], WORDS),
    ("totem.interface", &["knet_link_priority"], &["0", "1", "255", "256", "x"]),
    ("totem.interface", &["knet_ping_interval", "knet_ping_timeout"], NUMBERS),
    ("totem.interface", &["knet_ping_precision", "knet_pong_count"], NUMBERS),
    ("totem.interface", &["knet_transport"], &["udp", "sctp", "tcp", ""]),
    ("totem.interface", &["strange"], WORDS),
    ("quorum", &["expected_votes", "votes", "leaving_timeout"], NUMBERS),
    ("quorum", &["last_man_standing_window"], NUMBERS),
    ("quorum", &["two_node", "wait_for_all", "last_man_standing"], BYTES),
    ("quorum", &["auto_tie_breaker", "allow_downscale", "expected_votes_tracking"], BYTES),
    ("quorum", &["provider"], &["corosync_votequorum", "", "corosync_quorum_ykd", "x"]),
    ("quorum", &["auto_tie_breaker_node"], &["lowest", "highest", "1 2", "x", ""]),
    ("quorum.device", &["votes", "timeout", "sync_timeout"], NUMBERS),
    ("quorum.device", &["master_wins"], BYTES),
    ("quorum.device", &["model"], &["net", "", "disk"]),
    ("logging", &["debug"], &["on", "off", "trace", "yes", "ON", ""]),
    ("logging", &["to_stderr", "to_logfile", "to_syslog"], WORDS),
    ("logging", &["fileline", "function_name", "blackbox"], WORDS),
    ("logging", &["timestamp"], &["on", "off", "hires", "yes", ""]),
    ("logging", &["syslog_facility"], &["daemon", "local0", "local8", "DAEMON", ""]),
    ("logging", &["syslog_priority", "logfile_priority"], PRIORITIES),
    ("logging", &["other"], WORDS),
    ("logging.logger_subsys", &["debug"], &["on", "off", "trace", "loud"]),
    ("logging.logger_subsys", &["syslog_priority", "logfile_priority"], PRIORITIES),
    ("logging.logger_subsys", &["to_syslog", "to_logfile", "other"], WORDS),
    ("system", &["qb_ipc_type"], &["native", "shm", "socket", "posix", ""]),
    ("system", &["sched_rr", "allow_knet_handle_fallback"], WORDS),
    ("system", &["move_to_root_cgroup"], &["yes", "no", "auto", "Auto", ""]),
    ("system", &["priority"], &["max", "min", "0", "-20", "99", "x", ""]),
    ("system", &["state_dir"], &["/var/lib/corosync"]),
    ("uidgid", &["uid"], &["root", "0", "4294967295", "4294967296", "-1", "nobody-here", ""]),
    ("uidgid", &["gid"], &["bin", "77", "nobody-here", ""]),
    ("uidgid", &["pid"], &["1"]),
    ("nozzle", &["name", "ipaddr", "ipprefix", "macaddr"], &["x", "", "10.0.0.0"]),
    ("resources.system.load_15min", &["max", "poll_period", "recovery"], NUMBERS),
    ("resources.process.memory_used", &["max", "poll_period", "recovery"], NUMBERS),
    ("resources", &["watchdog_device", "watchdog_timeout"], NUMBERS),
    ("foreign", &["key", "other-key", "dotted.key"], WORDS),
    ("foreign.sub.sub", &["key"], WORDS),
    ("amf", &["mode"], &["disabled"]),
    ("aisexec", &["user"], &["root"]),
];

const NUMBERS: &[&str] = &[
    "0",
    "1",
    "29",
    "30",
    "100",
    "1000",
    "+5",
    " 7 ",
    "010",
    "0x10",
    "1e3",
    "1.5",
    "-1",
    "",
    "4294967295",
    "4294967296",
    "99999999999999999999999",
    "ten",
    "5 5",
];
const BYTES: &[&str] = &["0", "1", "1", "255", "256", "-1", "yes", ""];
const WORDS: &[&str] = &["yes", "no", "Yes", "1", "on", ""];
const PRIORITIES: &[&str] = &["debug", "info", "warning", "emerg", "loud", "none", ""];

/// Lines that may be inserted anywhere.
const LINES: &[&str] = &[
    "",
    "   ",
    "# a comment with { and }",
    "\t# another",
    "}",
    "{",
    "x {",
    "x { y",
    "} x",
    "x: {",
    "key",
    ":",
    ": value",
    "key:",
    "key :value",
    "a b: c",
    "a_b-c/d: e",
    "ümlaut: x",
    "key: a # b",
    "section {} ",
    "totem {",
    "totem: 1",
    "totem.token: 77",
    "key: \t tabs \t ",
    "\u{0}",
];

/// A valid file, with a few random options and defects.
fn file(rng: &mut Rng) -> String {
    let transport = rng.pick(&["udpu", "udpu", "udp", "knet", ""]).copied().unwrap_or_default();
    let mut lines = vec!["totem {".to_owned(), " version: 2".to_owned()];
    match transport {
        "" => {}
        name => lines.push(format!(" transport: {name}")),
    }
    if transport == "udp" || rng.chance(300) {
        lines.push(" cluster_name: corpus".to_owned());
    }
    lines.push("}".to_owned());
    nodelist(rng, &mut lines);
    for _ in 0..rng.range(0, 3) {
        if let Some((section, keys, values)) = rng.pick(KEYS) {
            let (key, value) = (rng.pick(keys), rng.pick(values));
            put(&mut lines, section, key.unwrap_or(&""), value.unwrap_or(&""), rng);
        }
    }
    if rng.chance(250) {
        let at = usize::try_from(rng.below(lines.len() as u64 + 1)).unwrap_or(0);
        let line = rng.pick(LINES).copied().unwrap_or_default().to_owned();
        lines.insert(at, line);
    }
    if rng.chance(60) {
        let length = usize::try_from(rng.range(500, 520)).unwrap_or(0);
        lines.push(format!("# {}", "x".repeat(length)));
    }
    if rng.chance(40) {
        let depth = usize::try_from(rng.range(60, 90)).unwrap_or(0);
        lines.extend((0..depth).map(|_| "sub {".to_owned()));
        lines.extend((0..depth).map(|_| "}".to_owned()));
    }
    let end = if rng.chance(80) { "\r\n" } else { "\n" };
    let mut text = lines.join(end);
    if !rng.chance(50) {
        text.push_str(end);
    }
    text
}

fn nodelist(rng: &mut Rng, lines: &mut Vec<String>) {
    if rng.chance(40) {
        return;
    }
    lines.push("nodelist {".to_owned());
    for node in 1..=rng.range(1, 4) {
        let here = if rng.chance(20) { "10.9.0" } else { "10.7.0" };
        lines.push(" node {".to_owned());
        lines.push(format!("  ring0_addr: {here}.{node}"));
        if !rng.chance(100) {
            let id = if rng.chance(40) { 1 } else { node };
            lines.push(format!("  nodeid: {id}"));
        }
        if !rng.chance(100) {
            lines.push(format!("  name: n{node}"));
        }
        if rng.chance(60) {
            let votes = rng.pick(NUMBERS).copied().unwrap_or_default();
            lines.push(format!("  quorum_votes: {votes}"));
        }
        if rng.chance(50) {
            lines.push("  rack: 5".to_owned());
        }
        lines.push(" }".to_owned());
    }
    lines.push("}".to_owned());
}

/// Appends a new section with one key. Sections of the same name are merged.
fn put(lines: &mut Vec<String>, section: &str, key: &str, value: &str, rng: &mut Rng) {
    let parts: Vec<&str> = section.split('.').collect();
    lines.extend(parts.iter().map(|part| format!("{part} {{")));
    if section == "logging.logger_subsys" && !rng.chance(150) {
        lines.push("subsys: QUORUM".to_owned());
    }
    lines.push(format!("{key}: {value}"));
    lines.extend(parts.iter().map(|_| "}".to_owned()));
}

/// Whether the results may differ. A file without a nodelist is a 1.x file, which upstream refuses
/// [CONF-9].
fn may_differ(text: &str) -> bool {
    let has = |part: &str| text.contains(part);
    !has("nodelist {") && (has("bindnetaddr: ") || has("mcastaddr: "))
}

/// Errors for which upstream's message may differ.
const DIFFERENT_MESSAGES: &[&str] = &[
    // Upstream prints nothing, or reports the second of two errors.
    "uid 4294967295 is not a valid user ID",
    "No valid name found for local host",
    // Upstream takes the colon for the key.
    "Can't store key \"\"",
];

/// Upstream refuses this at startup, but not with `-t`.
const REFUSED_ONLY_AT_STARTUP: &str = "Priority value";

/// Upstream fails an assertion if a 64-bit option is not a number.
const ABORTED: i32 = 134;

/// Valid files for the comparison of keys.
pub(crate) fn good_files() -> Vec<String> {
    let mut rng = Rng::new(SEED + 1);
    let generated = std::iter::from_fn(|| Some(file(&mut rng)));
    let here = |config: Config| config.local.position.is_some();
    // Some values in these sections pass validation, and make the daemon exit later.
    let is_safe =
        |text: &str| !["resources", "quorum {", "sched_rr"].iter().any(|s| text.contains(s));
    let good = generated.filter(|text| is_safe(text) && load(text).is_ok_and(here));
    good.take(STARTED).collect()
}

#[test]
fn generated_files_get_the_same_verdict() {
    let mut rng = Rng::new(SEED);
    let texts: Vec<String> = (0..FILES).map(|_| file(&mut rng)).collect();
    let batch = Batch::new(&texts);
    let upstream = batch.validate_with_upstream();
    let (mut good, mut different) = (0, Vec::new());
    for (text, (output, code)) in texts.iter().zip(&upstream) {
        good += usize::from(*code == 0);
        if may_differ(text) {
            continue;
        }
        let result = load(text);
        let (systole_code, message) = match &result {
            Ok(_) => (0, String::new()),
            Err(refused) => (i32::from(refused.exit_code()), refused.upstream_text()),
        };
        let message = message.replace("parser error: c:", "");
        let is_same = output.trim().is_empty()
            || output.contains(&message)
            || DIFFERENT_MESSAGES.iter().any(|w| message.contains(w));
        let is_crash = *code == ABORTED && message.contains("..18446744073709551615)");
        let is_refused_later = *code == 0 && message.starts_with(REFUSED_ONLY_AT_STARTUP);
        if !is_crash && !is_refused_later && (systole_code != *code || !is_same) {
            different.push(format!(
                "Systole {systole_code} {message}\nupstream {code} {output}\n{text}"
            ));
        }
    }
    let count = different.len();
    assert!(different.is_empty(), "{count} of {FILES} differ:\n{}", different.join("\n----\n"));
    assert!(good > FILES / 4 && good < FILES * 3 / 4, "{good} good files of {FILES}");
}
