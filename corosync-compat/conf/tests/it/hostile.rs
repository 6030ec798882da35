//! Bad input: the fuzz corpus, mutations of it, and very large files.

use corosync_conf::report::ValidationReport;
use corosync_conf::{Config, ConfigError, Files, check_startable, configure, parse};
use sansio::Rng;

use crate::reference::{corpus, host};

const MUTATIONS: usize = 150;

fn validate(bytes: &[u8]) -> Result<Config, ConfigError> {
    let host = host();
    let outcome = configure(parse(&Files::main("c", bytes), &host)?, &host);
    let result = ValidationReport::of(outcome.as_ref());
    assert_eq!(result.exit_code == 0, outcome.is_ok());
    outcome.inspect(|config| drop(check_startable(config)))
}

#[test]
fn the_corpus_is_read_or_refused_as_meant() {
    let files = corpus();
    let good = [
        "everything",
        "huge-netmtu",
        "knet",
        "member-list-1x",
        "multicast-1x",
        "redundant-rings-1x",
    ];
    for (name, bytes) in &files {
        let outcome = validate(bytes);
        let is_valid = good.contains(&name.as_str());
        assert_eq!(outcome.is_ok(), is_valid, "{name}: {:?}", outcome.err());
    }
    assert!(
        good.iter().all(|name| files.iter().any(|(file, _)| file == name)),
        "a file is missing"
    );
}

#[test]
fn mutations_of_the_corpus_never_panic() {
    let mut rng = Rng::new(5);
    let lines: Vec<Vec<u8>> = corpus()
        .iter()
        .flat_map(|(_, bytes)| bytes.split(|b| *b == b'\n').map(<[u8]>::to_vec).collect::<Vec<_>>())
        .collect();
    for (_, bytes) in corpus() {
        for _ in 0..MUTATIONS {
            let _ = validate(&mutated(&bytes, &lines, &mut rng));
        }
    }
}

/// Inserts a byte, or deletes, duplicates or inserts a line, up to a few times.
fn mutated(bytes: &[u8], lines: &[Vec<u8>], rng: &mut Rng) -> Vec<u8> {
    let mut text: Vec<Vec<u8>> = bytes.split(|b| *b == b'\n').map(<[u8]>::to_vec).collect();
    for _ in 0..rng.range(1, 4) {
        let at = usize::try_from(rng.below(text.len() as u64)).unwrap_or(0);
        match rng.below(5) {
            0 => drop(text.remove(at)),
            1 => text.insert(at, text[at].clone()),
            2 => text.extend(rng.pick(lines).cloned()),
            3 => text.insert(at, rng.pick(lines).cloned().unwrap_or_default()),
            _ => {
                let byte = u8::try_from(rng.below(256)).unwrap_or(0);
                let column = rng.below(text[at].len() as u64 + 1);
                text[at].insert(usize::try_from(column).unwrap_or(0), byte);
            }
        }
        if text.is_empty() {
            return Vec::new();
        }
    }
    text.join(&b'\n')
}

/// A parser that takes quadratic time would make this test time out.
#[test]
fn huge_texts_are_read_or_refused() {
    let nodes: String = (1..=5_000u32)
        .map(|n| {
            format!(
                "node {{\nnodeid: {n}\nname: n{n}\nring0_addr: 10.7.{}.{}\n}}\n",
                n >> 8,
                n & 255
            )
        })
        .collect();
    let list = format!("totem {{\nversion: 2\ntransport: udpu\n}}\nnodelist {{\n{nodes}}}\n");
    let unknown: String = (0..50_000).map(|n| format!("key{n}: value\n")).collect();
    let unknown = format!("foreign {{\n{unknown}}}\n");
    let interfaces = "totem {\ninterface {\nringnumber: 7\n}\n}\n".repeat(20_000);
    let members = "totem {\ninterface {\nmember {\nmemberaddr: 10.7.0.1\n}\n}\n}\n".repeat(10_000);
    let one_line = "x".repeat(4 << 20);
    for text in [list, unknown, interfaces, members, one_line] {
        let _ = validate(text.as_bytes());
    }
}
