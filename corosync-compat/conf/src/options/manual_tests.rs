//! Every option of the table has an entry in a man page.

use super::{Section, in_section};

const COROSYNC_CONF: &str = include_str!("../../../../packaging/man/corosync.conf.5");
const VOTEQUORUM: &str = include_str!("../../../../packaging/man/votequorum.5");

/// Fails unless each option is named in the tag of a `.TP` or `.TQ` entry under the heading.
fn assert_documented(page: &str, heading: &str, section: Section) {
    let options = in_section(section).map(|option| option.name);
    let title = format!(".SH {heading}");
    let text = page.lines().skip_while(|line| *line != title).skip(1);
    let lines: Vec<&str> = text.take_while(|line| !line.starts_with(".SH")).collect();
    let tags = lines.windows(2).filter(|pair| matches!(pair[0], ".TP" | ".TQ"));
    let is_separator = |c: char| !c.is_ascii_alphanumeric() && c != '_';
    let words: Vec<&str> = tags.flat_map(|pair| pair[1].split(is_separator)).collect();
    let missing: Vec<&str> = options.filter(|name| !words.contains(name)).collect();
    assert!(missing.is_empty(), "the man page has no entry under {heading} for {missing:?}");
}

#[test]
fn corosync_conf_5_has_every_option() {
    for (heading, section) in [
        ("TOTEM SECTION", Section::Totem),
        ("INTERFACE SUBSECTION", Section::Interface),
        ("INTERFACE SUBSECTION", Section::Member),
        ("NODELIST SECTION", Section::Node),
        ("LOGGING SECTION", Section::Logging),
        ("SYSTEM SECTION", Section::System),
        ("OTHER SECTIONS", Section::Nozzle),
        ("RESOURCES SECTION", Section::Resources),
        ("RESOURCES SECTION", Section::PolledResource),
        ("UIDGID SECTION", Section::Uidgid),
    ] {
        assert_documented(COROSYNC_CONF, heading, section);
    }
}

#[test]
fn votequorum_5_has_every_option() {
    assert_documented(VOTEQUORUM, "QUORUM SECTION", Section::Quorum);
    assert_documented(VOTEQUORUM, "DEVICE SUBSECTION", Section::Device);
}
