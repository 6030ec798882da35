use crate::testing::{CONF, load, load_files, with_totem};
use crate::{AccountNames, Files, SourceFile};

fn utf16(text: &str, unit: fn(u16) -> [u8; 2]) -> Vec<u8> {
    text.encode_utf16().flat_map(unit).collect()
}

#[test]
fn files_as_editors_leave_them_give_the_same_keys() {
    let plain = load(CONF).unwrap();
    assert!(plain.warnings.is_empty(), "{:?}", plain.warnings);
    let with_mark = format!("\u{feff}{}", CONF.replace('\n', "\r\n"));
    let latin1 = CONF.bytes().map(|byte| if byte == b' ' { 0xa0 } else { byte });
    let variants: [(Vec<u8>, &str); 10] = [
        (with_mark.clone().into(), "U+FEFF (byte order mark) in line 1"),
        (CONF.replace(' ', "\u{a0}").into(), "U+00A0 (no-break space) in line 1"),
        (CONF.replace('\n', "\u{200b}\n").into(), "U+200B (zero-width character) in line 1"),
        (latin1.collect(), "byte \\xa0 (no-break space) in line 1"),
        (utf16(&with_mark, u16::to_le_bytes), "UTF-16"),
        (utf16(&with_mark, u16::to_be_bytes), "UTF-16"),
        (utf16(CONF, u16::to_le_bytes), "UTF-16"),
        (CONF.replace('\n', "\r\r\n").into(), "U+000D (carriage return) in line 1"),
        (CONF.replace('\n', "\r\n").into(), ""),
        (CONF.replace('\n', "\r").into(), ""),
    ];
    for (bytes, warning) in variants {
        let config = load(bytes).unwrap_or_else(|refused| panic!("{warning}: {refused}"));
        assert_eq!(config.keys, plain.keys, "{warning}");
        let warnings = config.warnings.join("\n");
        assert!(warnings.contains(warning), "{warnings}");
        assert_eq!(warnings.is_empty(), warning.is_empty(), "{warnings}");
    }
}

#[test]
fn a_refusal_names_the_character_and_its_line() {
    for (from, to, hint) in [
        ("192.0.2.2", "\u{201c}192.0.2.2\u{201d}", "line 15 contains U+201C (typographic quote)"),
        ("version: 2", "version\u{ff1a}2", "line 2 contains U+FF1A (full-width character)"),
        ("nodeid: 2", "n\u{43e}deid: 2", "line 14 contains U+043E (not ASCII)"),
        ("udpu", "\u{2018}udpu\u{2019}", "line 4 contains U+2018 (typographic quote)"),
    ] {
        let refused = load(CONF.replace(from, to)).unwrap_err().to_string();
        assert!(refused.ends_with(hint), "{refused}");
    }
}

#[test]
fn a_value_that_upstream_peers_use_stays_as_it_is() {
    let config = load(CONF.replace("shop", "shop\u{a0}")).unwrap();
    assert_eq!(config.totem.cluster_name.as_deref(), Some("shop\u{a0}"));
    let warning = "c: these unusual characters are read as part of a value: \
                   U+00A0 (no-break space) in line 3";
    assert_eq!(config.warnings, [warning]);
}

#[test]
fn comments_and_the_secret_key_are_neither_changed_nor_described() {
    let config = load(with_totem("# \u{201c}a\u{a0}b\u{201d}\n key: a\u{a0}b")).unwrap();
    assert_eq!(config.keys.text("totem.key"), Some("a\u{a0}b"));
    assert!(!config.warnings.join("\n").contains("U+"), "{:?}", config.warnings);
}

#[test]
fn uidgid_files_get_the_same_treatment() {
    let with = |text: &str| {
        let mut files = Files::main("c", CONF);
        files.uidgid.push(SourceFile { name: "u".to_owned(), bytes: text.into() });
        files
    };
    let config = load_files(&with("\u{feff}uidgid {\n\u{a0}uid:\u{a0}77\n}\n")).unwrap();
    assert_eq!(config.keys.u8("uidgid.config.uid.77"), Some(1));
    assert!(config.warnings[0].starts_with("u: ignoring invisible characters"));
    let wanted = AccountNames::of(&with("uidgid {\n\u{a0}uid: hacluster\u{200b}\n}\n"));
    assert!(wanted.users.contains("hacluster"), "{wanted:?}");
    let refused = load_files(&with("uidgid {\n uid: \u{201c}root\u{201d}\n}\n")).unwrap_err();
    assert!(refused.to_string().ends_with("line 2 contains U+201C (typographic quote)"));
}
