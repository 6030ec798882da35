//! Runs the parsers on the fuzz corpus, and on truncated and mutated copies of each file.

use crate::patchset::{self, ApplyChecks};
use crate::xpath::{Evaluation, XPath};
use crate::{Document, Form, ParseOptions};

macro_rules! corpus {
    ($dir:literal: $($name:literal),*) => {
        &[$(include_bytes!(concat!("../../../../tests/fuzz/corpus/", $dir, "/", $name))),*]
    };
}

const XML: &[&[u8]] = corpus!("xml": "crossed", "doctype", "nul", "utf16", "whole");
const PATCHSETS: &[&[u8]] = corpus!("patchset": "format1", "root", "whole");
const EXPRESSIONS: &[&[u8]] = corpus!("xpath": "functions", "nested", "path");

/// How many variants of a file `read` accepts: the file itself, each truncation, each deletion of
/// one byte and each flip of one bit.
fn count_accepted(bytes: &[u8], read: impl Fn(&[u8]) -> bool) -> usize {
    let mut accepted = usize::from(read(bytes));
    for at in 0..bytes.len() {
        let mut cut = bytes[..at].to_vec();
        accepted += usize::from(read(&cut));
        cut.extend_from_slice(&bytes[at + 1..]);
        accepted += usize::from(read(&cut));
        for bit in 0..8 {
            let mut flipped = bytes.to_vec();
            flipped[at] ^= 1 << bit;
            accepted += usize::from(read(&flipped));
        }
    }
    accepted
}

fn document(bytes: &[u8]) -> bool {
    let mut accepted = false;
    for options in [ParseOptions::default(), ParseOptions::keeping_text()] {
        let Ok(doc) = Document::parse_with(bytes, options) else { continue };
        let form = Form::UNFORMATTED.with_text();
        let text = doc.to_text(form);
        let again = Document::parse_with(text.as_bytes(), options).expect("what we wrote");
        assert_eq!(again.to_text(form), text);
        accepted = true;
    }
    accepted
}

fn patch(bytes: &[u8]) -> bool {
    let Some(line) = bytes.iter().position(|b| *b == b'\n') else { return false };
    let (doc, patch) = (Document::parse(&bytes[..line]), Document::parse(&bytes[line..]));
    let (Ok(mut doc), Ok(patch)) = (doc, patch) else { return false };
    let before = doc.to_text(Form::UNFORMATTED);
    let outcome = patchset::apply(&mut doc, patch.root(), ApplyChecks::default());
    assert!(outcome.is_ok() || doc.to_text(Form::UNFORMATTED) == before);
    outcome.is_ok()
}

fn expression(bytes: &[u8]) -> bool {
    let Some(xpath) = std::str::from_utf8(bytes).ok().and_then(|text| XPath::parse(text).ok())
    else {
        return false;
    };
    let doc = Document::parse(XML[4]).expect("the whole one");
    Evaluation::new(&doc, 10_000).value(&xpath).is_ok()
}

fn totals(files: &[&[u8]], read: fn(&[u8]) -> bool) -> (usize, usize) {
    let whole = files.iter().filter(|file| read(file)).count();
    (whole, files.iter().map(|file| count_accepted(file, read)).sum())
}

#[test]
fn documents_are_read_whole_or_not_at_all() {
    let (whole, accepted) = totals(XML, document);
    assert!(whole == 2 && accepted > 400, "{whole} {accepted}");
}

#[test]
fn patchsets_are_applied_whole_or_not_at_all() {
    let (whole, accepted) = totals(PATCHSETS, patch);
    assert!(whole == 2 && accepted > 500, "{whole} {accepted}");
}

#[test]
fn expressions_are_read_or_refused() {
    let (whole, accepted) = totals(EXPRESSIONS, expression);
    assert!(whole == 3 && accepted > 200, "{whole} {accepted}");
}

/// A copy of `file` with some bytes flipped, deleted, repeated, or spliced in from `other`.
fn mutated(file: &[u8], other: &[u8], seed: &mut u64) -> Vec<u8> {
    let mut below = |bound: usize| {
        *seed =
            seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        usize::try_from((*seed >> 33) % (bound.max(1) as u64)).unwrap_or(0)
    };
    let mut bytes = file.to_vec();
    for _ in 0..=below(6) {
        let (from, len, at) = (below(bytes.len()), below(40), below(bytes.len()));
        let to = (from + len).min(bytes.len());
        match below(6) {
            0 if !bytes.is_empty() => bytes[from] ^= 1 << below(8),
            1 => drop(bytes.drain(from..to)),
            2 => {
                let part = bytes[from..to].to_vec();
                bytes.splice(at..at, part);
            }
            3 => {
                let start = below(other.len());
                let part = other[start..(start + len).min(other.len())].to_vec();
                bytes.splice(at..at, part);
            }
            4 => {
                let fragment: &[u8] = FRAGMENTS[below(FRAGMENTS.len())].as_bytes();
                bytes.splice(from..to, fragment.iter().copied());
            }
            _ => {
                let fragment: &[u8] = FRAGMENTS[below(FRAGMENTS.len())].as_bytes();
                bytes.splice(at..at, fragment.iter().copied());
            }
        }
    }
    bytes
}

const FRAGMENTS: [&str; 24] = [
    "<",
    ">",
    "/>",
    "<!--",
    "-->",
    "<![CDATA[",
    "]]>",
    "&#",
    "&lt;",
    "<?",
    "\"",
    "'",
    "[",
    "]",
    "(",
    "//",
    "@*",
    "position",
    "..",
    "-1",
    "4294967296",
    "\u{e9}",
    "\n",
    "|",
];

/// Set `FUZZ_SEEDS` at compile time to try more seeds.
#[test]
fn mutations_from_seeds_are_read_or_refused() {
    let seeds = option_env!("FUZZ_SEEDS").and_then(|text| text.parse().ok()).unwrap_or(400);
    type Read = fn(&[u8]) -> bool;
    let all: [(&[&[u8]], Read); 3] =
        [(XML, document), (PATCHSETS, patch), (EXPRESSIONS, expression)];
    for (files, read) in all {
        for (number, file) in files.iter().enumerate() {
            let other = files[(number + 1) % files.len()];
            for first in 0..seeds {
                let mut seed: u64 = first;
                let bytes = mutated(file, other, &mut seed);
                let read = std::panic::catch_unwind(|| read(&bytes));
                assert!(read.is_ok(), "seed {first}: {}", String::from_utf8_lossy(&bytes));
            }
        }
    }
}
