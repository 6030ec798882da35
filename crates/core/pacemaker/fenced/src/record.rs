//! Flight recording of the fencer's inputs, without the parameters of devices and resources.
//!
//! The passwords of fence devices are set in the CIB, so they appear in many inputs. The fencer
//! cannot know which parameters are secret, so it replaces all values by numbers, except those that
//! it interprets itself. A replay therefore does not compare the parameters that agents receive, or
//! the replies that list them.

use agents::fence::DeviceDefinition;
use ha_xml::{Document, Form, NodeId, NodeRef};
use messaging::ipc::Codec;
use pcmk_types::FeatureSet;
use sansio::edge::{self, Frame, Input, Output, Spawn};
use sansio::wire::{Malformed, Reader, Writer};
use sansio::{Core, Elided, Record, RecordError, Recorded, Secrets, setup};

use super::Fencer;
use crate::engine::{CibNodes, FencingConfig, LevelTarget, TopologyLevel};
use crate::read_config::{ReadConfigError, ReadConfigJob};

/// The longest text in a recording. A longer one indicates a damaged file.
const MAX_TEXT_BYTES: usize = 1 << 30;
/// Re-encodes redacted frames without a size limit.
const CODEC: Codec = Codec { buffer: u32::MAX as usize };

type Outcome = Result<FencingConfig, ReadConfigError>;

impl Recorded for Fencer {
    fn redact(input: &<Self as Core>::Input, secrets: &mut Secrets) -> Record {
        match input {
            Input::Frame { conn, frame } => match redact_frame(frame, secrets) {
                Ok(frame) => {
                    edge::record(&Input::<Outcome>::Frame { conn: *conn, frame }, encode_outcome)
                }
                Err(elided) => Record { kind: "frame", body: Vec::new(), elided: Some(elided) },
            },
            Input::JobDone { id, outcome } => {
                let mut outcome = outcome.clone();
                for device in outcome.iter_mut().flat_map(|config| &mut config.devices) {
                    for (name, value) in &mut device.params {
                        *value = placeholder(name, value, secrets).unwrap_or_else(|| value.clone());
                    }
                }
                edge::record(&Input::JobDone { id: *id, outcome }, encode_outcome)
            }
            other => edge::record(other, encode_outcome),
        }
    }

    fn restore(
        kind: &str,
        body: &[u8],
        elided: Option<Elided>,
    ) -> Result<Input<Outcome>, RecordError> {
        if elided.is_some() {
            return Err(RecordError::Elided);
        }
        edge::restore(kind, body, |bytes| Ok(decode_outcome(bytes)?))
    }

    /// Omits the parts of an output that contain placeholders in a replay. A digest of a password
    /// would also let a reader of the recording guess it.
    fn summarize(&self, output: &Self::Output) -> Option<String> {
        match output {
            Output::Job { id, job } => {
                let ReadConfigJob { node_name, now, utc_offset_s, sbd_timeout_ms, .. } = job;
                Some(format!("{:?}", (id, node_name, now, utc_offset_s, sbd_timeout_ms)))
            }
            Output::Spawn(spawn) => {
                let env = setup::without_inherited_values(&spawn.env, &spawn.env);
                let stdin = public_lines(&spawn.stdin);
                Some(format!("{:?}", Spawn { env, stdin, ..spawn.clone() }))
            }
            Output::Frame { conn, frame } if lists_parameters(frame) => {
                Some(format!("{:?}", (conn, frame.channel, frame.id, frame.error)))
            }
            _ => None,
        }
    }
}

/// The placeholder for a parameter's value, or `None` if the value is recorded unchanged.
fn placeholder(name: &str, value: &str, secrets: &mut Secrets) -> Option<String> {
    // The marker of a CIB secret (`lrm://`) is kept, because the fencer's decisions depend on it.
    let is_kept = is_public(name) || value == agents::standard::SECRET;
    (!is_kept).then(|| format!("secret-{}", secrets.number(value.as_bytes())))
}

/// Whether the fencer itself reads or sets a parameter, which therefore is not a secret.
fn is_public(name: &str) -> bool {
    ["pcmk_", "CRM_meta_"].iter().any(|prefix| name.starts_with(prefix))
        || matches!(name, "action" | "crm_feature_set" | "nodeid" | "nodename")
}

/// The lines of an agent's standard input that a replay reproduces.
fn public_lines(stdin: &[u8]) -> Vec<u8> {
    let is_kept = |line: &&str| line.split_once('=').is_some_and(|(name, _)| is_public(name));
    String::from_utf8_lossy(stdin).split_inclusive('\n').filter(is_kept).collect::<String>().into()
}

/// Whether a reply lists the parameters of a device.
fn lists_parameters(frame: &Frame) -> bool {
    const START: &[u8] = b"<attributes ";
    frame.body.windows(START.len()).any(|bytes| bytes == START)
}

/// Whether a frame that is not XML comes from Corosync. Some of Corosync's replies and
/// notifications seem to have a Pacemaker header, but have a zero where Pacemaker's daemons put the
/// version.
fn is_from_corosync(frame: &Frame) -> bool {
    const VERSION_AT: usize = 12;
    frame.channel != edge::Channel::Request && frame.body.get(VERSION_AT) == Some(&0)
}

/// Replaces the possible secrets in a Pacemaker message. A frame from Corosync is returned
/// unchanged. A Pacemaker message that cannot be parsed is omitted, because it may contain secrets.
fn redact_frame(frame: &Frame, secrets: &mut Secrets) -> Result<Frame, Elided> {
    let Ok(text) = CODEC.read(frame) else { return Ok(frame.clone()) };
    // The hash is omitted too, because a short password could be guessed from it.
    let elided = Elided { len: frame.body.len() as u64, hash: 0 };
    let Ok(mut doc) = Document::parse(&text.text) else {
        return if is_from_corosync(frame) { Ok(frame.clone()) } else { Err(elided) };
    };
    let mut found = Vec::new();
    find_secrets(doc.root(), false, secrets, &mut found);
    if found.is_empty() {
        return Ok(frame.clone());
    }
    for (node, name, value) in found {
        doc.set_attr(node, &name, &value).map_err(|_| elided)?;
    }
    let text = (doc.to_text(Form::UNFORMATTED), text.flags);
    let (text, flags) = (text.0.as_bytes(), text.1);
    let clean = match frame.channel {
        edge::Channel::Request => CODEC.request(frame.id, flags, text),
        edge::Channel::Response => CODEC.response(frame.id, flags, text),
        edge::Channel::Event => CODEC.event(frame.id, flags, text),
    };
    clean.map(|clean| Frame { error: frame.error, ..clean }).map_err(|_| elided)
}

/// Collects the element, attribute name and placeholder of each possible secret: resource
/// parameters in a CIB or a patch, and the parameters in a device registration.
fn find_secrets(
    node: NodeRef<'_>,
    in_resources: bool,
    secrets: &mut Secrets,
    found: &mut Vec<(NodeId, String, String)>,
) {
    let path = node.attr("path").unwrap_or_default();
    let is_in_resources = in_resources || node.is("resources") || path.contains("/resources");
    let name = node.attr("name").unwrap_or_default();
    for attr in node.attrs() {
        let parameter = match (node.name(), attr.name) {
            ("nvpair", "value") if is_in_resources => name,
            // The patch does not name the parameter whose value it changes.
            ("change-attr", "value") if is_in_resources => "",
            ("param", "value") => name,
            ("attributes", parameter) => parameter,
            _ => continue,
        };
        if let Some(value) = placeholder(parameter, attr.value, secrets) {
            found.push((node.id(), attr.name.to_owned(), value));
        }
    }
    for child in node.elements() {
        find_secrets(child, is_in_resources, secrets, found);
    }
}

fn encode_outcome(outcome: &Outcome) -> Vec<u8> {
    let mut w = Writer::new();
    match outcome {
        Ok(config) => write_config(w.u8(1), config),
        Err(error) => {
            w.u8(0).text(&error.to_string());
        }
    }
    w.finish()
}

fn decode_outcome(bytes: &[u8]) -> Result<Outcome, Malformed> {
    let mut r = Reader::new(bytes);
    match r.u8("a result flag")? {
        0 => Ok(Err(ReadConfigError::Reported {
            message: r.text(MAX_TEXT_BYTES, "a reason")?.to_owned(),
        })),
        _ => read_config(&mut r).map(Ok),
    }
}

fn write_count(w: &mut Writer, len: usize) {
    w.u32(u32::try_from(len).unwrap_or(u32::MAX));
}

fn write_texts<'a>(w: &mut Writer, texts: impl ExactSizeIterator<Item = &'a String>) {
    write_count(w, texts.len());
    texts.for_each(|text| {
        w.text(text);
    });
}

fn write_pairs<'a>(w: &mut Writer, pairs: impl ExactSizeIterator<Item = (&'a String, &'a String)>) {
    write_count(w, pairs.len());
    pairs.for_each(|(name, value)| {
        w.text(name).text(value);
    });
}

fn write_optional(w: &mut Writer, text: Option<&String>) {
    write_texts(w, text.into_iter());
}

fn write_config(w: &mut Writer, config: &FencingConfig) {
    let FencingConfig {
        devices,
        levels,
        watchdog_ms,
        nodes,
        ignored_devices,
        feature_set,
        expires_at,
    } = config;
    write_count(w, devices.len());
    for device in devices {
        w.text(&device.id).text(&device.agent).u8(device.provides_unfencing.into());
        write_optional(w, device.namespace.as_ref());
        write_pairs(w, device.params.iter());
    }
    write_count(w, levels.len());
    for level in levels {
        // The number of texts encodes the kind of target.
        let target: &[&String] = match &level.target {
            None => &[],
            Some(LevelTarget::Name(name)) => &[name],
            Some(LevelTarget::Attribute(name, value)) => &[name, value],
            Some(LevelTarget::Pattern(pattern)) => &[pattern, pattern, pattern],
        };
        write_texts(w, target.iter().copied());
        w.i32(level.index);
        write_optional(w, level.id.as_ref());
        write_texts(w, level.devices.iter());
    }
    w.u64(*watchdog_ms);
    write_count(w, nodes.names.len());
    for (number, name) in &nodes.names {
        w.u32(*number).text(name);
    }
    write_count(w, nodes.attributes.len());
    for (name, attributes) in &nodes.attributes {
        w.text(name);
        write_pairs(w, attributes.iter().map(|(name, value)| (name, value)));
    }
    write_texts(w, ignored_devices.iter());
    if *feature_set != FeatureSet::DEFAULT || expires_at.is_some() {
        w.text(&feature_set.to_string());
    }
    if let Some(at) = expires_at {
        w.u64(at.cast_unsigned());
    }
}

fn text(r: &mut Reader<'_>) -> Result<String, Malformed> {
    r.text(MAX_TEXT_BYTES, "a text").map(str::to_owned)
}

/// Reads a count, followed by that many items.
fn read_list<T, C: FromIterator<T>>(
    r: &mut Reader<'_>,
    mut read_item: impl FnMut(&mut Reader<'_>) -> Result<T, Malformed>,
) -> Result<C, Malformed> {
    let count = r.u32("a count")?;
    (0..count).map(|_| read_item(r)).collect()
}

fn read_pair(r: &mut Reader<'_>) -> Result<(String, String), Malformed> {
    Ok((text(r)?, text(r)?))
}

fn read_optional(r: &mut Reader<'_>) -> Result<Option<String>, Malformed> {
    read_list::<_, Vec<String>>(r, text).map(|texts| texts.into_iter().next())
}

fn read_config(r: &mut Reader<'_>) -> Result<FencingConfig, Malformed> {
    let devices = read_list(r, |r| {
        let (id, agent, provides_unfencing) = (text(r)?, text(r)?, r.u8("a flag")? != 0);
        let (namespace, params) = (read_optional(r)?, read_list(r, read_pair)?);
        Ok(DeviceDefinition { id, agent, namespace, params, provides_unfencing })
    })?;
    let levels = read_list(r, |r| {
        let target = match &read_list::<_, Vec<String>>(r, text)?[..] {
            [name] => Some(LevelTarget::Name(name.clone())),
            [name, value] => Some(LevelTarget::Attribute(name.clone(), value.clone())),
            [pattern, ..] => Some(LevelTarget::Pattern(pattern.clone())),
            [] => None,
        };
        let (index, id) = (r.i32("a level")?, read_optional(r)?);
        Ok(TopologyLevel { target, index, id, devices: read_list(r, text)? })
    })?;
    let watchdog_ms = r.u64("a timeout")?;
    let names = read_list(r, |r| Ok((r.u32("a node")?, text(r)?)))?;
    let attributes = read_list(r, |r| Ok((text(r)?, read_list(r, read_pair)?)))?;
    let ignored_devices = read_list(r, text)?;
    // The default is not written, so that recordings of the first format read the same.
    let feature_set =
        if r.remaining() > 0 { FeatureSet::parse(&text(r)?) } else { FeatureSet::DEFAULT };
    let expires_at = if r.remaining() > 0 { Some(r.u64("a time")?.cast_signed()) } else { None };
    r.end()?;
    let nodes = CibNodes { names, attributes };
    Ok(FencingConfig {
        devices,
        levels,
        watchdog_ms,
        nodes,
        ignored_devices,
        feature_set,
        expires_at,
    })
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use sansio::JobId;
    use sansio::edge::{Channel, Conn};

    use super::*;

    const SECRET: &str = "hush-8f3b9d";

    fn round_trip(input: &Input<Outcome>) -> Input<Outcome> {
        let record = Fencer::redact(input, &mut Secrets::default());
        let contains = |bytes: &[u8]| bytes.windows(SECRET.len()).any(|b| b == SECRET.as_bytes());
        assert!(!contains(&record.body), "{:?}", String::from_utf8_lossy(&record.body));
        Fencer::restore(record.kind, &record.body, record.elided).expect("whole")
    }

    fn recorded_text(text: &str) -> String {
        // The filler makes the message long enough to be compressed.
        let text = text.replace("</a>", &format!("{}</a>", "<filler/>".repeat(20_000)));
        let frame =
            Codec::default().event(3, messaging::ipc::Flags::NONE, text.as_bytes()).expect("fits");
        let Input::Frame { conn: Conn(7), frame } =
            round_trip(&Input::Frame { conn: Conn(7), frame })
        else {
            panic!("another input")
        };
        assert_eq!((frame.channel, frame.id), (Channel::Event, 3));
        let text = CODEC.read(&frame).expect("readable").text;
        String::from_utf8(text).expect("text").replace("<filler/>", "")
    }

    #[test]
    fn parameters_are_numbers_in_a_recording() {
        for (message, recorded) in [
            (
                "<a><resources><primitive id='f'><instance_attributes><nvpair name='passwd' value='S'/>\
                 <nvpair name='pcmk_host_list' value='n1'/></instance_attributes></primitive></resources>\
                 <nodes><nvpair name='rack' value='7'/></nodes></a>",
                "<a><resources><primitive id=\"f\"><instance_attributes><nvpair name=\"passwd\" \
                 value=\"secret-1\"/><nvpair name=\"pcmk_host_list\" value=\"n1\"/></instance_attributes>\
                 </primitive></resources><nodes><nvpair name=\"rack\" value=\"7\"/></nodes></a>",
            ),
            (
                "<a><change path='/cib/configuration/resources/x'><change-list>\
                 <change-attr name='value' operation='set' value='S'/></change-list><change-result>\
                 <nvpair name='passwd' value='S'/></change-result></change></a>",
                "<a><change path=\"/cib/configuration/resources/x\"><change-list>\
                 <change-attr name=\"value\" operation=\"set\" value=\"secret-1\"/></change-list>\
                 <change-result><nvpair name=\"passwd\" value=\"secret-1\"/></change-result></change></a>",
            ),
            (
                "<a><st_device_id id='f'><attributes passwd='S' pcmk_host_list='n1'/></st_device_id></a>",
                "<a><st_device_id id=\"f\"><attributes passwd=\"secret-1\" pcmk_host_list=\"n1\"/>\
                 </st_device_id></a>",
            ),
        ] {
            assert_eq!(recorded_text(&message.replace("'S'", &format!("'{SECRET}'"))), recorded);
        }
    }

    #[test]
    fn an_unparsable_message_is_omitted() {
        let text = format!("<attributes passwd='{SECRET}'");
        let frame =
            Codec::default().event(1, messaging::ipc::Flags::NONE, text.as_bytes()).expect("short");
        let input = Input::Frame { conn: Conn(1), frame };
        let record = Fencer::redact(&input, &mut Secrets::default());
        assert!(record.body.is_empty() && record.elided.is_some_and(|elided| elided.hash == 0));
    }

    #[test]
    fn frames_without_parameters_are_recorded_unchanged() {
        // Corosync's reply for a key of its map: the value's length and type, then the value.
        let body = [&4_u64.to_le_bytes()[..], &11_u64.to_le_bytes(), b"lab\0"].concat();
        let of_corosync = Frame { channel: Channel::Response, id: 2, error: 1, body };
        let message =
            Codec::default().event(1, messaging::ipc::Flags::NONE, b"<a b='c' />").unwrap();
        for frame in [of_corosync, message] {
            let input = Input::Frame { conn: Conn(1), frame };
            assert_eq!(round_trip(&input), input);
        }
    }

    #[test]
    fn only_the_action_and_the_target_of_an_agent_are_compared() {
        let stdin = format!("action=off\nnodename=n2\npasswd={SECRET}\nkey=a\n{SECRET}\n");
        assert_eq!(public_lines(stdin.as_bytes()), b"action=off\nnodename=n2\n");
    }

    #[test]
    fn a_configuration_survives_a_round_trip() {
        let text = |text: &str| text.to_owned();
        let device = |passwd: &str| DeviceDefinition {
            id: text("f"),
            agent: text("fence_x"),
            namespace: Some(text("internal")),
            params: [("passwd", passwd), ("pcmk_host_list", "n1")]
                .map(|(name, value)| (text(name), text(value)))
                .into(),
            provides_unfencing: true,
        };
        let level = |whom| TopologyLevel {
            target: whom,
            index: 2,
            id: Some(text("l")),
            devices: vec![text("f")],
        };
        let config = |passwd| FencingConfig {
            devices: vec![device(passwd)],
            levels: vec![
                level(None),
                level(Some(LevelTarget::Name(text("n1")))),
                level(Some(LevelTarget::Pattern(text("n.*")))),
                level(Some(LevelTarget::Attribute(text("rack"), text("7")))),
            ],
            watchdog_ms: 10_000,
            feature_set: FeatureSet::HIGHEST,
            expires_at: Some(1_800_000_000),
            nodes: CibNodes {
                names: BTreeMap::from([(1, text("n1"))]),
                attributes: BTreeMap::from([(text("n1"), vec![(text("rack"), text("7"))])]),
            },
            ignored_devices: vec![text("why")],
        };
        let done = |outcome| Input::JobDone { id: JobId(5), outcome };
        assert_eq!(round_trip(&done(Ok(config(SECRET)))), done(Ok(config("secret-1"))));
        let error = || ReadConfigError::Reported { message: text("no") };
        assert_eq!(round_trip(&done(Err(error()))), done(Err(error())));
    }
}
