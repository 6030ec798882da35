//! The encoding of the journal and its base entries, including damaged files.
use super::*;
use sansio::Rng;

fn version(epoch: i32) -> Version {
    Version([1, epoch, 0])
}

fn record(number: u64) -> Record {
    let epoch = i32::try_from(number).unwrap();
    let text = format!("<diff n=\"{number}\"/>");
    let what = if number.is_multiple_of(2) { Payload::Whole(text) } else { Payload::Patch(text) };
    Record { number, before: version(epoch), after: version(epoch + 1), payload: what }
}

fn sample(count: u64) -> Vec<u8> {
    let base = Base { digest: [3; 16], number: 10 };
    let (mut bytes, mut last) = encode_header(&Header { id: [9; 16], base, version: version(10) });
    assert_eq!(bytes.len(), HEADER_BYTES);
    for number in 11..11 + count {
        last = encode_record(&mut bytes, [9; 16], last, &encode_body(&record(number)));
    }
    bytes
}

#[test]
fn a_journal_round_trips() {
    let journal = decode(&sample(3)).unwrap();
    assert_eq!(journal.records, [record(11), record(12), record(13)]);
    assert_eq!((journal.header.base.number, journal.tail), (10, Tail::None));
}

#[test]
fn a_torn_journal_counts_up_to_its_last_whole_record() {
    let (two, three) = (sample(2), sample(3));
    for cut in two.len() + 1..three.len() {
        let journal = decode(&three[..cut]).unwrap();
        assert_eq!(journal.records.len(), 2, "cut at {cut}");
        assert_eq!(journal.tail, Tail::Truncated(cut - two.len()));
    }
    for cut in 0..HEADER_BYTES {
        assert!(decode(&three[..cut]).is_err(), "cut at {cut}");
    }
}

#[test]
fn a_record_in_the_middle_that_is_not_whole_is_damage() {
    let mut bytes = sample(3);
    bytes[sample(1).len() + 10] ^= 1;
    let journal = decode(&bytes).unwrap();
    assert_eq!(journal.records, [record(11)]);
    assert!(matches!(journal.tail, Tail::Corrupt(_)), "{:?}", journal.tail);
}

#[test]
fn records_count_in_their_order_only() {
    let base = Base { digest: [3; 16], number: 10 };
    let (mut bytes, last) = encode_header(&Header { id: [9; 16], base, version: version(10) });
    encode_record(&mut bytes, [9; 16], last, &encode_body(&record(12)));
    assert_eq!(decode(&bytes).unwrap().records, []);
}

#[test]
fn every_changed_byte_is_noticed() {
    let good = sample(2);
    for at in 0..good.len() {
        let mut bytes = good.clone();
        bytes[at] ^= 0x40;
        let read = decode(&bytes);
        assert!(read.is_err() || read.unwrap().records.len() < 2, "byte {at}");
    }
}

#[test]
fn hostile_bytes_do_not_panic() {
    let mut rng = Rng::new(5);
    let (journal, note) =
        (sample(4), encode_base_entry([1; 16], &[Base { digest: [2; 16], number: 3 }]));
    for _ in 0..20_000 {
        for good in [&journal, &note] {
            let mut bytes = good.clone();
            for _ in 0..=rng.below(3) {
                let at = usize::try_from(rng.below(bytes.len() as u64)).unwrap();
                bytes[at] = rng.next_u64().to_le_bytes()[0];
            }
            bytes.truncate(usize::try_from(rng.below(bytes.len() as u64 + 1)).unwrap());
            let _ = (decode(&bytes), decode_base_entry(&bytes));
        }
    }
}

#[test]
fn a_base_entry_round_trips_and_a_damaged_one_is_rejected() {
    let bases = [Base { digest: [1; 16], number: 4 }, Base { digest: [2; 16], number: 9 }];
    let bytes = encode_base_entry([7; 16], &bases);
    assert_eq!(decode_base_entry(&bytes), Ok(([7; 16], bases.to_vec())));
    for at in 0..bytes.len() {
        let mut bad = bytes.clone();
        bad[at] ^= 1;
        assert!(decode_base_entry(&bad).is_err(), "byte {at}");
    }
}

#[test]
fn the_base_entry_of_the_journal_is_selected() {
    let of = |id, number| encode_base_entry([id; 16], &[Base { digest: [2; 16], number }]);
    let notes = [of(1, 3), of(7, 4)].concat();
    let number = |bytes, id| find_base_entry(bytes, &[id; 16]).map(|bases| bases[0].number);
    assert_eq!([1, 7, 8].map(|id| number(&notes, id)), [Some(3), Some(4), None]);
    assert_eq!(number(&notes[..notes.len() - 1], 7), None, "cut short");
}

#[test]
fn a_base_entry_keeps_the_newest_bases() {
    let bases: Vec<Base> = (0..40).map(|number| Base { digest: [1; 16], number }).collect();
    let (_, read) = decode_base_entry(&encode_base_entry([7; 16], &bases)).unwrap();
    assert_eq!(read, bases[24..]);
}

#[test]
fn the_corpus_is_read_and_written_again() {
    let journal = include_bytes!("../../../../../../tests/fuzz/corpus/cib_journal/journal");
    let torn = include_bytes!("../../../../../../tests/fuzz/corpus/cib_journal/torn");
    let note = include_bytes!("../../../../../../tests/fuzz/corpus/cib_journal/note");
    let read = decode(journal).unwrap();
    let (mut again, mut last) = encode_header(&read.header);
    for record in &read.records {
        last = encode_record(&mut again, read.header.id, last, &encode_body(record));
    }
    assert_eq!(again, journal);
    assert_eq!(decode(torn).unwrap().records, read.records[..1]);
    let (id, bases) = decode_base_entry(note).unwrap();
    assert_eq!(encode_base_entry(id, &bases), note);
}
