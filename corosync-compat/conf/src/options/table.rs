//! Every option of corosync.conf, and the fields of totem and knet that the options set.
//!
//! A row is `NAME = ("name in the file", type)`, followed by the methods of [`OptionSpec`] that
//! state its default, range and other rules. Ranges are checked in the order of the rows, which is
//! upstream's order, so that both report the same error first.

use std::collections::BTreeMap;
use std::time::Duration;

use services::cmap::Type;
use totem::Timing;

use super::spec::Ignored::{
    IfLoggingSource, IfYesWithoutKnet, Obsolete, ObsoleteUnlessNone, ObsoleteUnlessZero,
    WithMaxPause, WithSchedRr, WithoutCrypto, WithoutKnet, WithoutLogfile,
};
use super::spec::ReloadRule::{
    Checked, Fixed, FixedPerLink, FixedWithUdp, FixedWithoutNodelist, Preserved,
};
use super::spec::{OptionSpec, OptionValues, Range, Section, ValueType};
use crate::max_pause;

const U8: ValueType = ValueType::Integer(Type::U8);
const U16: ValueType = ValueType::Integer(Type::U16);
const U32: ValueType = ValueType::Integer(Type::U32);
const U64: ValueType = ValueType::Integer(Type::U64);
const I32: ValueType = ValueType::Integer(Type::I32);
const TEXT: ValueType = ValueType::Text;
const YES_NO: ValueType = ValueType::YesNo;

const fn one_of(allowed: &'static [&'static str], error: &'static str) -> ValueType {
    ValueType::Keyword { allowed, error }
}

const RING: Timing = Timing::DEFAULT;
const TIMEOUT: Range = Range::AtLeastMs(Timing::MIN_TIMEOUT_MS);

/// Defines a static for each row, and `ALL`.
macro_rules! options {
    ($($section:ident {
        $($id:ident = ($name:literal, $type:expr) $(.$rule:ident($($argument:expr),*))*;)*
    })*) => {
        $($(pub(crate) static $id: OptionSpec =
            OptionSpec::new(Section::$section, $name, $type)$(.$rule($($argument),*))*;)*)*
        pub(crate) static ALL: &[&OptionSpec] = &[$($(&$id,)*)*];
    };
}

options! {
    Totem {
        VERSION = ("version", U32).reload(Fixed);
        CLUSTER_NAME = ("cluster_name", TEXT).reload(Fixed);
        // pcs writes this option for its own use.
        CLUSTER_UUID = ("cluster_uuid", TEXT);
        CONFIG_VERSION = ("config_version", U64).default(0);
        NODEID = ("nodeid", U32).nonzero().reload(Checked);
        CLEAR_NODE_HIGH_BIT = ("clear_node_high_bit", YES_NO).default_flag(false);
        // The default transport depends on the age of the file, and the next two defaults depend
        // on the transport. The module `totem` determines them.
        TRANSPORT = ("transport", TEXT).reload(Fixed);
        NETMTU = ("netmtu", U32).nonzero().reload(Fixed);
        IP_VERSION = ("ip_version", one_of(
            &["ipv4", "ipv6", "ipv6-4", "ipv4-6"],
            "Invalid ip_version type",
        )).reload(Fixed);
        IP_DSCP = ("ip_dscp", ValueType::Dscp).default(0).reload(Fixed);
        BLOCK_UNLISTED_IPS = ("block_unlisted_ips", YES_NO).default_flag(true).runtime_key();
        FAST_FAILOVER = ("fast_failover", YES_NO).default_flag(false);

        // `secauth` selects the default cipher and hash.
        SECAUTH = ("secauth", TEXT).reload(Checked);
        CRYPTO_CIPHER = ("crypto_cipher", one_of(
            &["none", "aes256", "aes192", "aes128"],
            "Invalid cipher type. Should be none, aes256, aes192 or aes128",
        )).reload(Checked);
        CRYPTO_HASH = ("crypto_hash", one_of(
            &["none", "md5", "sha1", "sha256", "sha384", "sha512"],
            "Invalid hash type. Should be none, md5, sha1, sha256, sha384 or sha512",
        )).reload(Checked);
        CRYPTO_MODEL = ("crypto_model", one_of(
            &["nss", "openssl"],
            "Invalid crypto model. Should be nss or openssl",
        )).default_text("nss");
        KEY = ("key", TEXT).reload(Checked).ignored(WithoutCrypto);
        KEYFILE = ("keyfile", TEXT).reload(Checked).ignored(WithoutCrypto);

        MAX_NETWORK_DELAY = ("max_network_delay", U32).nonzero_or(RING.max_network_delay_ms)
            .range(TIMEOUT, "max_network_delay").runtime_key();
        MAX_PAUSE = ("max_pause", U32).nonzero()
            .range(Range::AtLeastMs(max_pause::MIN_MS), "max_pause");
        TOKEN = ("token", U32).nonzero_or(RING.token_ms)
            .adjusted(|it, token| {
                let usual =
                    Timing::scaled_token_ms(token, it.u32(&TOKEN_COEFFICIENT), it.token_nodes());
                it.optional_u32(&MAX_PAUSE).map_or(usual, max_pause::token_ms)
            })
            .ignored(WithMaxPause).range(TIMEOUT, "token timeout").runtime_key();
        TOKEN_COEFFICIENT = ("token_coefficient", U32)
            .default(Timing::DEFAULT_TOKEN_COEFFICIENT_MS).ignored(WithMaxPause);
        TOKEN_WARNING = ("token_warning", U32).default(RING.token_warning_percent)
            .range(Range::Percentage, "token warning").runtime_key();
        TOKEN_RETRANSMITS = ("token_retransmits_before_loss_const", U32)
            .nonzero_or(RING.retransmits_before_loss)
            .adjusted(|it, n| it.get(&MAX_PAUSE).map_or(n, |_| RING.retransmits_before_loss))
            .ignored(WithMaxPause).runtime_key();
        TOKEN_RETRANSMIT = ("token_retransmit", U32).derived(default_retransmit_ms)
            .adjusted(|it, ms| it.get(&MAX_PAUSE).map_or(ms, |_| default_retransmit_ms(it)))
            .ignored(WithMaxPause).range(TIMEOUT, "token retransmit timeout").runtime_key();
        HOLD = ("hold", U32).derived(|it| Timing::default_hold_ms(it.u32(&TOKEN_RETRANSMIT)))
            .adjusted(|it, hold| it.get(&MAX_PAUSE).map_or(hold, |_| hold.min(max_pause::HOLD_MS)))
            .range(Range::AtLeastMs(Timing::MIN_HOLD_MS), "token hold timeout").runtime_key();
        JOIN = ("join", U32).nonzero_or(RING.join_ms)
            .adjusted(|it, ms| it.get(&MAX_PAUSE).map_or(ms, |_| RING.join_ms))
            .ignored(WithMaxPause).range(TIMEOUT, "join timeout").runtime_key();
        SEND_JOIN = ("send_join", U32).default(RING.send_join_ms).runtime_key();
        CONSENSUS = ("consensus", U32).derived(|it| Timing::default_consensus_ms(it.u32(&TOKEN)))
            .adjusted(|it, ms| it.optional_u32(&MAX_PAUSE).map_or(ms, max_pause::consensus_ms))
            .ignored(WithMaxPause)
            .range(TIMEOUT, "consensus timeout").not_below(&JOIN).runtime_key();
        MERGE = ("merge", U32).nonzero_or(RING.merge_ms)
            .range(TIMEOUT, "merge timeout").runtime_key();
        DOWNCHECK = ("downcheck", U32).nonzero_or(RING.downcheck_ms)
            .range(TIMEOUT, "downcheck timeout").runtime_key();
        FAIL_RECV_CONST = ("fail_recv_const", U32).nonzero_or(RING.fail_recv_const).runtime_key();
        SEQNO_UNCHANGED_CONST = ("seqno_unchanged_const", U32)
            .nonzero_or(RING.seqno_unchanged_const).runtime_key();
        HEARTBEAT_FAILURES_ALLOWED = ("heartbeat_failures_allowed", U32)
            .default(RING.heartbeat_failures_allowed)
            .adjusted(|it, n| it.get(&MAX_PAUSE).map_or(n, |_| 0))
            .ignored(WithMaxPause).runtime_key();
        WINDOW_SIZE = ("window_size", U32).nonzero_or(RING.window_size).runtime_key();
        MAX_MESSAGES = ("max_messages", U32).nonzero_or(RING.max_messages).runtime_key();
        MISS_COUNT_CONST = ("miss_count_const", U32)
            .nonzero_or(RING.miss_count_const).runtime_key();
        CANCEL_TOKEN_HOLD = ("cancel_token_hold_on_retransmit", YES_NO)
            .default_flag(RING.cancel_token_hold_on_retransmit).runtime_key();

        LINK_MODE = ("link_mode", TEXT).default_text("passive").ignored(WithoutKnet);
        KNET_PMTUD_INTERVAL = ("knet_pmtud_interval", U32).nonzero_or(30)
            .ignored(WithoutKnet).runtime_key();
        KNET_MTU = ("knet_mtu", U32).default(0).ignored(WithoutKnet).runtime_key();
        KNET_COMPRESSION_MODEL = ("knet_compression_model", one_of(
            &["zlib", "lz4", "lz4hc", "lzo2", "lzma", "bzip2", "zstd"],
            "Invalid compression model. Should be zlib, lz4, lz4hc, lzo2, lzma, bzip2 or zstd",
        )).default_text("none").ignored(WithoutKnet).runtime_key();
        KNET_COMPRESSION_LEVEL = ("knet_compression_level", I32).default(0)
            .ignored(WithoutKnet).runtime_key();
        KNET_COMPRESSION_THRESHOLD = ("knet_compression_threshold", U32).default(0)
            .ignored(WithoutKnet).runtime_key();

        // Options of 1.x and 2.x. `rrp_mode` has a warning of its own.
        RRP_MODE = ("rrp_mode", TEXT).reload(Fixed);
        RRP_TOKEN_EXPIRED = ("rrp_token_expired_timeout", U32).ignored(Obsolete);
        RRP_PROBLEM_TIMEOUT = ("rrp_problem_count_timeout", U32).ignored(Obsolete);
        RRP_PROBLEM_THRESHOLD = ("rrp_problem_count_threshold", U32).ignored(Obsolete);
        RRP_MCAST_THRESHOLD = ("rrp_problem_count_mcast_threshold", U32).ignored(Obsolete);
        RRP_AUTORECOVERY = ("rrp_autorecovery_check_timeout", U32).ignored(Obsolete);
        THREADS = ("threads", U32).reload(Fixed).ignored(ObsoleteUnlessZero);
        VSFTYPE = ("vsftype", TEXT).ignored(ObsoleteUnlessNone);
        CRYPTO_TYPE = ("crypto_type", TEXT).ignored(Obsolete);
    }

    Interface {
        LINKNUMBER = ("linknumber", U8);
        RINGNUMBER = ("ringnumber", TEXT);
        BINDNETADDR = ("bindnetaddr", TEXT).reload(FixedWithoutNodelist);
        BROADCAST = ("broadcast", YES_NO).default_flag(false).reload(FixedWithUdp);
        // The module `link` derives the next two defaults from the cluster name and link number.
        MCASTADDR = ("mcastaddr", TEXT).reload(FixedWithUdp);
        MCASTPORT = ("mcastport", U16).reload(FixedPerLink);
        TTL = ("ttl", U8).default(1).reload(FixedWithUdp);
        KNET_TRANSPORT = ("knet_transport", TEXT).default_text("udp")
            .reload(Checked).ignored(WithoutKnet);
        KNET_LINK_PRIORITY = ("knet_link_priority", U8).nonzero_or(1).ignored(WithoutKnet);
        KNET_PONG_COUNT = ("knet_pong_count", U32).nonzero_or(2).ignored(WithoutKnet);
        KNET_PING_PRECISION = ("knet_ping_precision", U32).nonzero_or(2048).ignored(WithoutKnet);
        KNET_PING_TIMEOUT = ("knet_ping_timeout", U32)
            .derived(|it| it.u32(&TOKEN) / it.u32(&KNET_PONG_COUNT))
            .ignored(WithoutKnet).runtime_key();
        KNET_PING_INTERVAL = ("knet_ping_interval", U32)
            .derived(|it| it.u32(&TOKEN) / it.u32(&KNET_PONG_COUNT).wrapping_mul(2).max(1))
            .ignored(WithoutKnet).runtime_key();
    }

    Member {
        MEMBERADDR = ("memberaddr", TEXT);
    }

    Node {
        NODE_NAME = ("name", TEXT);
        NODE_ID = ("nodeid", U32).nonzero().reload(Checked);
        NODE_VOTES = ("quorum_votes", U32).default(1);
        // This row also describes `ring1_addr` and the addresses of the other links.
        NODE_RING_ADDR = ("ring0_addr", TEXT).reload(Checked);
    }

    Quorum {
        PROVIDER = ("provider", TEXT).reload(Fixed);
        EXPECTED_VOTES = ("expected_votes", U32).nonzero();
        VOTES = ("votes", U32).default(1);
        TWO_NODE = ("two_node", U8).default(0);
        // The default is the value of `two_node`. Votequorum must know whether it is configured.
        WAIT_FOR_ALL = ("wait_for_all", U8);
        CANCEL_WAIT_FOR_ALL = ("cancel_wait_for_all", TEXT).reload(Preserved);
        LAST_MAN_STANDING = ("last_man_standing", U8).default(0);
        LAST_MAN_STANDING_WINDOW = ("last_man_standing_window", U32).default(10_000);
        AUTO_TIE_BREAKER = ("auto_tie_breaker", U8).default(0);
        AUTO_TIE_BREAKER_NODE = ("auto_tie_breaker_node", TEXT).default_text("lowest");
        ALLOW_DOWNSCALE = ("allow_downscale", U8).default(0);
        EXPECTED_VOTES_TRACKING = ("expected_votes_tracking", U8).default(0);
        LEAVING_TIMEOUT = ("leaving_timeout", U32).default(10_000).ignored(Obsolete);
    }

    // corosync-qdevice has further options here, which are stored as text.
    Device {
        DEVICE_MODEL = ("model", TEXT);
        DEVICE_VOTES = ("votes", U32);
        DEVICE_TIMEOUT = ("timeout", U32).default(10_000);
        DEVICE_SYNC_TIMEOUT = ("sync_timeout", U32).default(30_000);
        DEVICE_MASTER_WINS = ("master_wins", U8).default(0);
    }

    // The module `logging` validates these values, because an error in one has its own exit status.
    Logging {
        TIMESTAMP = ("timestamp", TEXT).default_text("hires");
        FILELINE = ("fileline", TEXT).default_text("off").ignored(IfLoggingSource);
        FUNCTION_NAME = ("function_name", TEXT).default_text("off").ignored(IfLoggingSource);
        BLACKBOX = ("blackbox", TEXT).default_text("on");
        DEBUG = ("debug", TEXT).default_text("off");
        TO_STDERR = ("to_stderr", TEXT).default_text("yes");
        TO_SYSLOG = ("to_syslog", TEXT).default_text("yes");
        TO_LOGFILE = ("to_logfile", TEXT).default_text("no").ignored(WithoutLogfile);
        LOGFILE = ("logfile", TEXT);
        LOGFILE_PRIORITY = ("logfile_priority", TEXT).default_text("info");
        SYSLOG_FACILITY = ("syslog_facility", TEXT);
        SYSLOG_PRIORITY = ("syslog_priority", TEXT).default_text("info");
        SUBSYS = ("subsys", TEXT);
        TO_FILE = ("to_file", TEXT).renamed_to("to_logfile");
        SYSLOG_LEVEL = ("syslog_level", TEXT).renamed_to("syslog_priority");
        TAGS = ("tags", TEXT).ignored(Obsolete);
    }

    System {
        QB_IPC_TYPE = ("qb_ipc_type", one_of(
            &["native", "shm", "socket"],
            "Invalid system.qb_ipc_type",
        )).default_text("native").reload(Fixed);
        SCHED_RR = ("sched_rr", one_of(&["yes", "no"], "Invalid system.sched_rr value"))
            .default_text("yes").reload(Fixed);
        PRIORITY = ("priority", TEXT).reload(Fixed).ignored(WithSchedRr);
        MOVE_TO_ROOT_CGROUP = ("move_to_root_cgroup", one_of(
            &["yes", "no", "auto"],
            "Invalid system.move_to_root_cgroup",
        )).default_text("auto").reload(Fixed);
        ALLOW_KNET_HANDLE_FALLBACK = ("allow_knet_handle_fallback", one_of(
            &["yes", "no"],
            "Invalid system.allow_knet_handle_fallback",
        )).default_text("no").reload(Fixed).ignored(IfYesWithoutKnet);
        STATE_DIR = ("state_dir", TEXT).default_text("/var/lib/corosync").reload(Fixed);
    }

    Nozzle {
        NOZZLE_NAME = ("name", TEXT).ignored(WithoutKnet);
        NOZZLE_IPADDR = ("ipaddr", TEXT).ignored(WithoutKnet);
        NOZZLE_IPPREFIX = ("ipprefix", TEXT).ignored(WithoutKnet);
        NOZZLE_MACADDR = ("macaddr", TEXT).default_text(DEFAULT_NOZZLE_MAC).ignored(WithoutKnet);
    }

    // The watchdog service reads these from cmap, with further options that are stored as text.
    Resources {
        WATCHDOG_TIMEOUT = ("watchdog_timeout", U32);
    }

    PolledResource {
        POLL_PERIOD = ("poll_period", U64);
    }

    Uidgid {
        UID = ("uid", TEXT);
        GID = ("gid", TEXT);
    }
}

pub(crate) const DEFAULT_NOZZLE_MAC: &str = "54:54:01:00:00:00";

/// The threshold, in bytes, that a `knet_compression_threshold` of 0 selects.
const DEFAULT_COMPRESSION_THRESHOLD: usize = 100;

pub(crate) fn ring_timing(values: &OptionValues<'_>) -> Timing {
    Timing {
        token_ms: values.u32(&TOKEN),
        token_warning_percent: values.u32(&TOKEN_WARNING),
        token_retransmit_ms: values.u32(&TOKEN_RETRANSMIT),
        hold_ms: values.u32(&HOLD),
        retransmits_before_loss: values.u32(&TOKEN_RETRANSMITS),
        join_ms: values.u32(&JOIN),
        send_join_ms: values.u32(&SEND_JOIN),
        consensus_ms: values.u32(&CONSENSUS),
        merge_ms: values.u32(&MERGE),
        downcheck_ms: values.u32(&DOWNCHECK),
        fail_recv_const: values.u32(&FAIL_RECV_CONST),
        seqno_unchanged_const: values.u32(&SEQNO_UNCHANGED_CONST),
        window_size: values.u32(&WINDOW_SIZE),
        max_messages: values.u32(&MAX_MESSAGES),
        miss_count_const: values.u32(&MISS_COUNT_CONST),
        heartbeat_failures_allowed: values.u32(&HEARTBEAT_FAILURES_ALLOWED),
        max_network_delay_ms: values.u32(&MAX_NETWORK_DELAY),
        cancel_token_hold_on_retransmit: values.is_yes(&CANCEL_TOKEN_HOLD),
    }
}

/// The settings of knet that apply to all links.
pub(crate) fn knet_config(values: &OptionValues<'_>, mode: knet::LinkMode) -> knet::Config {
    let threshold = usize::try_from(values.u32(&KNET_COMPRESSION_THRESHOLD)).ok();
    let model = knet::Model::from_name(values.text(&KNET_COMPRESSION_MODEL));
    // A `knet_mtu` that is 0 or larger than any IP packet leaves path MTU discovery on.
    let fixed_mtu = u16::try_from(values.u32(&KNET_MTU)).ok().filter(|mtu| *mtu > 0);
    knet::Config {
        mode,
        compression: model.map(|model| knet::Compression {
            model,
            level: values.i32(&KNET_COMPRESSION_LEVEL),
            threshold: threshold.filter(|it| *it > 0).unwrap_or(DEFAULT_COMPRESSION_THRESHOLD),
        }),
        fixed_mtu: fixed_mtu.map(usize::from),
        discovery_interval: Duration::from_secs(values.u32(&KNET_PMTUD_INTERVAL).into()),
        blocks_unlisted: values.is_yes(&BLOCK_UNLISTED_IPS),
        // The daemon fills in the rest.
        node: 0,
        links: BTreeMap::new(),
        overhead: knet::Overhead::default(),
        is_changing_key: false,
    }
}

fn default_retransmit_ms(values: &OptionValues<'_>) -> u32 {
    Timing::default_retransmit_ms(values.u32(&TOKEN), values.u32(&TOKEN_RETRANSMITS))
}

/// The settings of the link that `values` has selected.
pub(crate) fn knet_link_config(values: &OptionValues<'_>) -> knet::LinkConfig {
    knet::LinkConfig {
        priority: values.u8(&KNET_LINK_PRIORITY),
        ping_interval: Duration::from_millis(values.u32(&KNET_PING_INTERVAL).into()),
        ping_timeout: Duration::from_millis(values.u32(&KNET_PING_TIMEOUT).into()),
        reconnect_interval: values
            .get(&MAX_PAUSE)
            .map(|_| Duration::from_millis(max_pause::RECONNECT_MS.into())),
        ping_precision: values.u32(&KNET_PING_PRECISION),
        pong_count: values.u32(&KNET_PONG_COUNT),
        // The daemon fills this in.
        addresses: BTreeMap::new(),
    }
}
