//! Targets for binary messages, stored records and short values. Each returns whether a parser
//! accepted the input.

use std::sync::Arc;

use agents::alerts::{Timestamp, format_timestamp};
use cli_help::{Getopt, Opt};
use event_journal::Event;
use ha_xml::Document;
use inspect::failover;
use inspect::incidents::{self, Entry, Fact};
use messaging::ipc::{Codec, HeaderFormat, MultipartCodec};
use pcmk_proto::xml::XmlBuilder;
use pcmk_types::time::{DateFormat, Duration, Period, Time, TimeFormat};
use pcmk_types::version::compare_versions;
use pcmk_types::{FeatureSet, interval, key, score, secret};
use sansio::edge::{Channel, Frame};

use super::daemons::{IdleHost, match_each};
use super::{CLOCK, dbus_message, env_file, install_record};

/// Decodes the first D-Bus message of a stream.
pub(super) fn dbus(bytes: &[u8]) -> bool {
    let len = bytes.first_chunk().and_then(|header| dbus_message::message_len(header).ok());
    dbus_message::Message::decode(len.and_then(|len| bytes.get(..len)).unwrap_or(bytes)).is_ok()
}

/// Reassembles a multipart IPC message. Each frame is preceded by one byte for its length.
pub(super) fn ipc_parts(mut bytes: &[u8]) -> bool {
    let mut codecs =
        [HeaderFormat::Classic, HeaderFormat::Multipart].map(MultipartCodec::expecting);
    let mut is_accepted = false;
    while let Some((len, rest)) = bytes.split_first()
        && let Some((body, rest)) = rest.split_at_checked((*len).into())
    {
        for codec in &mut codecs {
            let frame = Frame { channel: Channel::Request, id: 1, error: 0, body: body.to_vec() };
            if let Ok(Some(whole)) = codec.join(frame) {
                is_accepted |= Codec::default().read(&whole).is_ok();
            }
        }
        bytes = rest;
    }
    is_accepted
}

/// Reads an event journal or a log, and groups its events into incidents. Each line is also tried
/// as an event's JSON, because mutations rarely keep a checksum valid.
pub(super) fn journal_and_logs(bytes: &[u8]) -> bool {
    let text = String::from_utf8_lossy(bytes);
    let mut records = event_journal::read(bytes).records;
    // `systole timeline` limits the times to this range before it groups the events.
    records.retain(|it| (0..=1 << 52).contains(&it.time_ms));
    let mut time_ms = CLOCK.epoch_s * 1000;
    for event in text.lines().filter_map(Event::from_json) {
        time_ms += 500;
        let read = event_journal::read(event_journal::frame(time_ms, &event.to_json()).as_bytes());
        assert_eq!(read.records, [event_journal::Record { time_ms, event }]);
        records.extend(read.records);
    }
    let mut entries: Vec<Entry> = records
        .into_iter()
        .map(|it| Entry { time_ms: it.time_ms, node: "n1".into(), fact: Fact::Event(it.event) })
        .collect();
    let logged = failover::parse_log(&text);
    for entry in &logged {
        time_ms += 500;
        entries.extend(incidents::from_log(time_ms, &entry.logged_by, entry.event.clone()));
    }
    let is_accepted = !entries.is_empty();
    _ = failover::last_failover(logged).map(|timeline| timeline.to_string());
    _ = incidents::incidents(entries, time_ms, false);
    is_accepted
}

/// Reads a claim, an install record, an environment file, or a daemon's setup in a recording, and
/// masks the secrets in it as for a report.
pub(super) fn stored_records(bytes: &[u8]) -> bool {
    let text = String::from_utf8_lossy(bytes);
    _ = secret::Masker::new(|name: &str| name == "key").mask(bytes);
    let installed = install_record::Record::parse(&text);
    // The format has no escape for a carriage return at the end of a path.
    if let Ok(record) = &installed
        && !text.contains('\r')
    {
        assert_eq!(install_record::Record::parse(&record.text()), installed);
    }
    [
        installed.is_ok(),
        claim(bytes).is_some(),
        env_file::parse(&text).flatten().count() > 0,
        attrd::Config::decode(bytes, Arc::new(IdleHost), Arc::new(match_each)).is_ok(),
        based::Config::decode(bytes).is_ok(),
        controld::Config::decode(bytes).is_ok(),
        execd::Config::decode(bytes).is_ok(),
        execd::remoted::Config::decode(bytes).is_ok(),
        fenced::Config::decode(bytes, |_, _| None).is_ok(),
        schedulerd::Config::decode(bytes).is_ok(),
        supervisor::Config::decode(bytes).is_ok(),
        cib_store::BaseText::decode(bytes).is_ok(),
    ]
    .contains(&true)
}

pub(super) fn claim(bytes: &[u8]) -> Option<claims::Claim> {
    let document = Document::parse(bytes).ok()?;
    _ = claims::xml::read_page(document.root(), &mut claims::Ledger::default());
    let (rsc, claim) = claims::xml::read(document.root())?;
    let mut xml = XmlBuilder::new(claims::xml::ELEMENT);
    let root = xml.root();
    claims::xml::write(&mut xml, root, &rsc, &claim);
    let stored = Document::parse(&xml.to_bytes()).expect("a stored claim is well-formed");
    let (_, again) = claims::xml::read(stored.root()).expect("a stored claim is readable");
    assert_eq!(again.role, claim.role);
    Some(claim)
}

/// Parses the first line as each kind of short value. The rest is the second operand of comparisons
/// and date arithmetic.
pub(super) fn values(bytes: &[u8]) -> bool {
    const OPTIONS: &[Opt] = &[
        Opt::new("node", 'N', "").takes("NAME"),
        Opt::new("quiet", 'q', ""),
        Opt::long_only("no-wait", ""),
    ];
    let text = String::from_utf8_lossy(bytes);
    let (first, second) = text.split_once('\n').unwrap_or((&*text, ""));
    assert_eq!(compare_versions(first, second), compare_versions(second, first).reverse());
    let parsed_score = score::parse_score(first);
    if let Some(value) = parsed_score {
        assert_eq!(score::parse_score(&score::readable_score(value)), parsed_score);
    }
    _ = (key::clone_zero(first), interval::stonith_watchdog_ms(first, 5000));
    _ = (agents::fence::parse_host_list(&text), agents::fence::parse_targets(&text));
    _ = (based::login_check::decode(&text), secret::redact(Some(first), second));
    _ = match_each(first, &[second]);
    let arguments = bytes.split(|byte| *byte == b' ').map(<[u8]>::to_vec).collect();
    [
        parsed_score.is_some(),
        times(first, second),
        interval::interval_ms(first).map(interval::readable_interval).is_some(),
        key::parse_op_key(first).is_some(),
        key::parse_transition_key(first).is_some(),
        key::parse_transition_magic(first).is_some(),
        pcmk_types::boolean::parse_boolean(first).is_some(),
        FeatureSet::parse_supported(first).is_ok(),
        first.parse::<schema::Version>().is_ok(),
        !agents::fence::parse_host_map(first).is_empty(),
        Getopt::new(&[OPTIONS], arguments).map_while(Result::ok).count() > 0,
    ]
    .contains(&true)
}

fn times(first: &str, second: &str) -> bool {
    let Ok(time) = Time::parse(first, CLOCK) else { return Period::parse(first, CLOCK).is_ok() };
    let duration = Duration::parse(second).unwrap_or_default();
    _ = (duration.format(), duration.interval_s());
    for time in [time, time.plus(duration), time.minus(duration)] {
        for form in [DateFormat::Calendar, DateFormat::Ordinal, DateFormat::Week, DateFormat::Epoch]
        {
            _ = [TimeFormat::UTC, TimeFormat::LOCAL].map(|style| time.format(style.form(form)));
        }
    }
    _ = format_timestamp(second, &Timestamp { time, microseconds: 123_456, zone: "CET" });
    true
}
