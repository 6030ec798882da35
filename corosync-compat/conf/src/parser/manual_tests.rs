//! Every option that the parser knows has an entry in a man page.

use super::{item, sections};
use crate::known;

const COROSYNC_CONF: &str = include_str!("../../../../packaging/man/corosync.conf.5");
const VOTEQUORUM: &str = include_str!("../../../../packaging/man/votequorum.5");

/// Fails unless each option is named in the tag of a `.TP` or `.TQ` entry under the heading.
fn assert_documented(page: &str, heading: &str, options: &[&str]) {
    let title = format!(".SH {heading}");
    let section = page.lines().skip_while(|line| *line != title).skip(1);
    let lines: Vec<&str> = section.take_while(|line| !line.starts_with(".SH")).collect();
    let tags = lines.windows(2).filter(|pair| matches!(pair[0], ".TP" | ".TQ"));
    let is_separator = |c: char| !c.is_ascii_alphanumeric() && c != '_';
    let words: Vec<&str> = tags.flat_map(|pair| pair[1].split(is_separator)).collect();
    let missing: Vec<&str> = options.iter().copied().filter(|name| !words.contains(name)).collect();
    assert!(missing.is_empty(), "the man page has no entry under {heading} for {missing:?}");
}

#[test]
fn corosync_conf_5_has_every_option() {
    let check = |heading: &str, options: &[&str]| {
        assert_documented(COROSYNC_CONF, heading, options);
    };
    check("TOTEM SECTION", &known::TOTEM_U32);
    check("TOTEM SECTION", &known::TOTEM_OTHER);
    check("INTERFACE SUBSECTION", &sections::NUMBERS.map(|(name, _)| name));
    check("INTERFACE SUBSECTION", &sections::TEXTS);
    check("NODELIST SECTION", &known::NODE);
    check("LOGGING SECTION", &known::LOGGING);
    check("SYSTEM SECTION", &known::SYSTEM);
    check("OTHER SECTIONS", &known::NOZZLE);
    // The parser matches these names directly.
    check("INTERFACE SUBSECTION", &["linknumber", "memberaddr", "ringnumber"]);
    check("NODELIST SECTION", &["ring0_addr"]);
    check("RESOURCES SECTION", &["poll_period", "watchdog_timeout"]);
    check("UIDGID SECTION", &["gid", "uid"]);
}

#[test]
fn votequorum_5_has_every_option() {
    assert_documented(VOTEQUORUM, "QUORUM SECTION", &known::QUORUM);
    assert_documented(VOTEQUORUM, "DEVICE SUBSECTION", &item::DEVICE_NUMBERS.map(|(name, _)| name));
    assert_documented(VOTEQUORUM, "DEVICE SUBSECTION", &["model"]);
}
