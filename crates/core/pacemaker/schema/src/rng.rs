//! Generates RELAX NG files for clients [SCHEMA-2].
//!
//! Each file is a self-contained grammar, because crmsh looks up definitions by name and libxml2
//! then has only one file to compile.

use std::fmt::Write;

use crate::Version;
use crate::datatype::Datatype;
use crate::description::{Pattern, ValueSet, definitions};
use crate::version::{OTHER_SCHEMA_NAMES, VERSIONS};

const NAMESPACE: &str = "http://relaxng.org/ns/structure/1.0";
const DATATYPES: &str = "http://www.w3.org/2001/XMLSchema-datatypes";
/// The name of the definition that matches any content.
const ANYTHING: &str = "anything";

/// The content of a version's file, such as `pacemaker-3.9.rng`.
pub fn rng(version: Version) -> String {
    let definitions = definitions(version);
    let mut writer = Writer::begin();
    writer.open("start", &[]);
    writer.empty("ref", &[("name", "cib")]);
    writer.close("start");
    // Clients take the first element with a given name, so the root's definition comes first.
    for (name, pattern) in definitions.iter().filter(|(name, _)| *name == "cib") {
        writer.definition(name, pattern);
    }
    for (name, pattern) in definitions.iter().filter(|(name, _)| *name != "cib") {
        writer.definition(name, pattern);
    }
    writer.anything();
    writer.end()
}

/// The content of `versions.rng`: the CIB's version attributes, with the names of all schemas.
pub fn versions_rng() -> String {
    let versions = &definitions(Version::V3_10)["versions"];
    let mut writer = Writer::begin();
    writer.open("start", &[]);
    writer.pattern(versions);
    writer.close("start");
    writer.end()
}

/// The name and content of each file in the schema directory: one for each version, `pacemaker.rng`
/// for the newest of Pacemaker 2, and `versions.rng`.
pub fn files() -> Vec<(String, String)> {
    let mut files: Vec<_> =
        VERSIONS.iter().map(|v| (format!("{}.rng", v.name()), rng(*v))).collect();
    files.push(("pacemaker.rng".into(), rng(Version::V3_10)));
    files.push(("versions.rng".into(), versions_rng()));
    files
}

struct Writer {
    text: String,
    depth: usize,
}

impl Writer {
    fn begin() -> Self {
        let mut writer =
            Self { text: "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n".into(), depth: 0 };
        writer.open("grammar", &[("xmlns", NAMESPACE), ("datatypeLibrary", DATATYPES)]);
        writer
    }

    fn end(mut self) -> String {
        self.close("grammar");
        self.text
    }

    fn open(&mut self, tag: &str, attributes: &[(&str, &str)]) {
        self.tag(tag, attributes, ">");
        self.depth += 1;
    }

    fn empty(&mut self, tag: &str, attributes: &[(&str, &str)]) {
        self.tag(tag, attributes, "/>");
    }

    fn tag(&mut self, tag: &str, attributes: &[(&str, &str)], end: &str) {
        self.indent();
        self.text.push('<');
        self.text.push_str(tag);
        for (name, value) in attributes {
            let _ = write!(self.text, " {name}=\"{value}\"");
        }
        self.text.push_str(end);
        self.text.push('\n');
    }

    fn close(&mut self, tag: &str) {
        self.depth -= 1;
        self.indent();
        let _ = writeln!(self.text, "</{tag}>");
    }

    fn indent(&mut self) {
        self.text.extend(std::iter::repeat_n("  ", self.depth));
    }

    fn definition(&mut self, name: &str, pattern: &Pattern) {
        self.open("define", &[("name", name)]);
        self.pattern(pattern);
        self.close("define");
    }

    fn pattern(&mut self, pattern: &Pattern) {
        match pattern {
            Pattern::Empty => self.empty("empty", &[]),
            Pattern::Anything => self.empty("ref", &[("name", ANYTHING)]),
            Pattern::Ref(name) => self.empty("ref", &[("name", name)]),
            Pattern::Attribute(name, values) => self.attribute(name, values),
            Pattern::Element(name, inner) => {
                self.open("element", &[("name", name)]);
                self.pattern(inner);
                self.close("element");
            }
            Pattern::Sequence(parts) => self.container("group", parts),
            Pattern::Interleave(parts) => self.container("interleave", parts),
            Pattern::Choice(parts) => self.container("choice", parts),
            Pattern::Optional(inner) => self.container("optional", std::slice::from_ref(inner)),
            Pattern::ZeroOrMore(inner) => self.container("zeroOrMore", std::slice::from_ref(inner)),
            Pattern::OneOrMore(inner) => self.container("oneOrMore", std::slice::from_ref(inner)),
        }
    }

    fn container(&mut self, tag: &str, parts: &[impl std::borrow::Borrow<Pattern>]) {
        self.open(tag, &[]);
        for part in parts {
            self.pattern(part.borrow());
        }
        self.close(tag);
    }

    fn attribute(&mut self, name: &str, values: &ValueSet) {
        self.open("attribute", &[("name", name)]);
        match values {
            ValueSet::Text => self.empty("text", &[]),
            ValueSet::Not(words) => {
                self.open("data", &[("type", "string")]);
                self.open("except", &[]);
                self.choice(words, &[]);
                self.close("except");
                self.close("data");
            }
            ValueSet::OneOf(words, datatypes) => self.choice(words, datatypes),
        }
        self.close("attribute");
    }

    fn choice(&mut self, words: &[String], datatypes: &[Datatype]) {
        let is_single = words.len() + datatypes.len() == 1;
        if !is_single {
            self.open("choice", &[]);
        }
        for datatype in datatypes {
            self.datatype(*datatype);
        }
        for word in words {
            self.value(word);
        }
        if !is_single {
            self.close("choice");
        }
    }

    fn value(&mut self, word: &str) {
        self.indent();
        let _ = writeln!(self.text, "<value>{word}</value>");
    }

    fn datatype(&mut self, datatype: Datatype) {
        match datatype {
            Datatype::Id => self.empty("data", &[("type", "ID")]),
            Datatype::IdRef => self.empty("data", &[("type", "IDREF")]),
            Datatype::Boolean => self.empty("data", &[("type", "boolean")]),
            Datatype::Integer => self.empty("data", &[("type", "integer")]),
            Datatype::Count => self.empty("data", &[("type", "nonNegativeInteger")]),
            Datatype::Positive => self.empty("data", &[("type", "positiveInteger")]),
            Datatype::FencingLevel => {
                self.restricted("positiveInteger", "maxInclusive", "9");
            }
            Datatype::DeviceList => self.string_pattern("[A-Za-z0-9._\\-]+(,[A-Za-z0-9._\\-]+)*"),
            Datatype::DigitsAndDashes => self.string_pattern("[0-9\\-]+"),
            Datatype::SchemaName => {
                let names = OTHER_SCHEMA_NAMES.iter().map(ToString::to_string);
                let names: Vec<_> = names.chain(VERSIONS.iter().map(|v| v.name())).collect();
                self.choice(&names, &[]);
            }
        }
    }

    fn string_pattern(&mut self, pattern: &str) {
        self.restricted("string", "pattern", pattern);
    }

    fn restricted(&mut self, datatype: &str, facet: &str, value: &str) {
        self.open("data", &[("type", datatype)]);
        self.indent();
        let _ = writeln!(self.text, "<param name=\"{facet}\">{value}</param>");
        self.close("data");
    }

    fn anything(&mut self) {
        self.open("define", &[("name", ANYTHING)]);
        self.open("zeroOrMore", &[]);
        self.open("choice", &[]);
        self.open("attribute", &[]);
        self.empty("anyName", &[]);
        self.empty("text", &[]);
        self.close("attribute");
        self.empty("text", &[]);
        self.open("element", &[]);
        self.empty("anyName", &[]);
        self.empty("ref", &[("name", ANYTHING)]);
        self.close("element");
        self.close("choice");
        self.close("zeroOrMore");
        self.close("define");
    }
}
