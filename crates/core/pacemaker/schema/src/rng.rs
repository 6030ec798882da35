//! The language of a version as a RELAX NG file, for clients that read it.
//!
//! One grammar, without references to other files: crmsh walks it by name, and
//! libxml2 compiles it once.

use std::fmt::Write;

use crate::Version;
use crate::datatype::Datatype;
use crate::description::{Pattern, Values, language};
use crate::version::{OTHER_NAMES, VERSIONS};

const NAMESPACE: &str = "http://relaxng.org/ns/structure/1.0";
const DATATYPES: &str = "http://www.w3.org/2001/XMLSchema-datatypes";
/// The definition of what may stand anywhere.
const ANYTHING: &str = "anything";

/// The file for one version, as `pacemaker-3.9.rng`.
pub fn rng(version: Version) -> String {
    let language = language(version);
    let mut writer = Writer::begin();
    writer.open("start", &[]);
    writer.empty("ref", &[("name", "cib")]);
    writer.close("start");
    // Clients look for the first element of a name: begin with the document.
    for (name, pattern) in language.iter().filter(|(name, _)| *name == "cib") {
        writer.definition(name, pattern);
    }
    for (name, pattern) in language.iter().filter(|(name, _)| *name != "cib") {
        writer.definition(name, pattern);
    }
    writer.anything();
    writer.end()
}

/// The file `versions.rng`: the attributes of a document that carry its
/// version, with the names of all schemas.
pub fn versions_rng() -> String {
    let versions = &language(Version::V3_10)["versions"];
    let mut writer = Writer::begin();
    writer.open("start", &[]);
    writer.pattern(versions);
    writer.close("start");
    writer.end()
}

/// All files that belong below the schema directory, by name: one for each
/// version, `pacemaker.rng` for the newest of Pacemaker 2, and `versions.rng`.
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
            Pattern::Sequence(parts) => self.all("group", parts),
            Pattern::Interleave(parts) => self.all("interleave", parts),
            Pattern::Choice(parts) => self.all("choice", parts),
            Pattern::Optional(inner) => self.all("optional", std::slice::from_ref(inner)),
            Pattern::Any(inner) => self.all("zeroOrMore", std::slice::from_ref(inner)),
            Pattern::AtLeastOne(inner) => self.all("oneOrMore", std::slice::from_ref(inner)),
        }
    }

    fn all(&mut self, tag: &str, parts: &[impl std::borrow::Borrow<Pattern>]) {
        self.open(tag, &[]);
        for part in parts {
            self.pattern(part.borrow());
        }
        self.close(tag);
    }

    fn attribute(&mut self, name: &str, values: &Values) {
        self.open("attribute", &[("name", name)]);
        match values {
            Values::Text => self.empty("text", &[]),
            Values::Not(words) => {
                self.open("data", &[("type", "string")]);
                self.open("except", &[]);
                self.choice(words, &[]);
                self.close("except");
                self.close("data");
            }
            Values::OneOf(words, datatypes) => self.choice(words, datatypes),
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
            Datatype::DeviceList => self.matching("[A-Za-z0-9._\\-]+(,[A-Za-z0-9._\\-]+)*"),
            Datatype::DigitsAndDashes => self.matching("[0-9\\-]+"),
            Datatype::SchemaName => {
                let names = OTHER_NAMES.iter().map(ToString::to_string);
                let names: Vec<_> = names.chain(VERSIONS.iter().map(|v| v.name())).collect();
                self.choice(&names, &[]);
            }
        }
    }

    fn matching(&mut self, pattern: &str) {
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
