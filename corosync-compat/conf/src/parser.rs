//! Turns the statements of the files into cmap keys.
//!
//! As with upstream, an unknown section is parsed like the section that contains it [CONF-2].

mod error;
mod sections;
#[cfg(test)]
mod tests;

use services::cmap::{Type, Value, name};

use self::error::SyntaxError;
use self::sections::{Entry, InterfaceSection, LoggerSection};
use crate::characters::{self, UnusualCharacters};
use crate::document::Document;
use crate::error::{ConfigError, ErrorKind};
use crate::files::{Files, SourceFile};
use crate::grammar::{self, Statement, StatementKind};
use crate::host::Host;
use crate::options::{self, OptionSpec, Section, ValueType};
use crate::{legacy, number};

/// System calls such as `chown` interpret this ID as "unchanged", so no user or group can have it.
const INVALID_ID: u32 = u32::MAX;

/// Parses the files. The names of users and groups are looked up in `host`.
pub fn parse(files: &Files, host: &Host) -> Result<Document, ConfigError> {
    let mut parser = Parser::new(&files.main, host);
    parser.parse_main_file(&files.main)?;
    for file in &files.uidgid {
        parser.parse_uidgid_file(file)?;
    }
    for file in &files.service {
        parser.parse_service_file(file)?;
    }
    Ok(parser.document)
}

/// The innermost known section, which decides how a line is interpreted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Context {
    /// The top level, or a section whose values are all stored as text.
    Plain,
    Known(Section),
    LoggerSubsys,
    LoggingDaemon,
}

impl Context {
    fn of(path: &str, outer: Self) -> Self {
        Self::Known(match path {
            "totem" => Section::Totem,
            "totem.interface" => Section::Interface,
            "totem.interface.member" => Section::Member,
            "uidgid" => Section::Uidgid,
            "quorum" => Section::Quorum,
            "quorum.device" => Section::Device,
            "nodelist.node" => Section::Node,
            "system" => Section::System,
            "resources" => Section::Resources,
            "resources.system"
            | "resources.system.memory_used"
            | "resources.process"
            | "resources.process.memory_used" => Section::PolledResource,
            "logging.logger_subsys" => return Self::LoggerSubsys,
            "logging.logging_daemon" => return Self::LoggingDaemon,
            "nodelist" => return Self::Plain,
            _ => return outer,
        })
    }
}

struct Parser<'a> {
    host: &'a Host,
    document: Document,
    /// The context of each open section, the innermost last.
    open: Vec<Context>,
    line: u32,
    /// The position in the nodelist of the `node` section that is being parsed.
    node_position: u32,
    interface: InterfaceSection,
    logger: LoggerSection,
    /// Whether interfaces are numbered by `ringnumber`, as in 1.x and 2.x.
    uses_ring_numbers: bool,
}

impl<'a> Parser<'a> {
    fn new(main: &SourceFile, host: &'a Host) -> Self {
        Self {
            host,
            document: Document { file: main.name.clone(), ..Document::default() },
            open: Vec::new(),
            line: 0,
            node_position: 0,
            interface: InterfaceSection::default(),
            logger: LoggerSection::default(),
            uses_ring_numbers: false,
        }
    }

    fn parse_main_file(&mut self, file: &SourceFile) -> Result<(), ConfigError> {
        let clean = characters::clean(file);
        self.document.warnings = clean.warnings;
        self.document.unusual_characters = clean.remaining;
        let (statements, bad_line) = grammar::statements(&clean.bytes);
        let has_section = |section: &str| {
            let mut kinds = statements.iter().map(|statement| &statement.kind);
            kinds.any(|kind| matches!(kind, StatementKind::Open { path } if path == section))
        };
        self.document.has_nodelist = has_section("nodelist.node");
        self.document.has_quorum_section = has_section("quorum");
        self.document.services = legacy::plugin_services(&statements);
        self.document.has_corosync_2_rings = legacy::has_corosync_2_rings(&statements);
        self.uses_ring_numbers = !self.document.has_nodelist || self.document.has_corosync_2_rings;
        for statement in statements {
            self.line = statement.line;
            self.statement(statement).map_err(|error| self.main_file_error(self.line, &error))?;
        }
        bad_line.map_or(Ok(()), |bad| Err(self.main_file_error(bad.line, &bad.error.into())))
    }

    fn main_file_error(&self, line: u32, error: &SyntaxError) -> ConfigError {
        let located = self.document.error_at_line(ErrorKind::Syntax, Some(line), error.to_string());
        ConfigError { hint: located.hint.or(error.hint().map(str::to_owned)), ..located }
    }

    fn statement(&mut self, statement: Statement) -> Result<(), SyntaxError> {
        let context = self.open.last().copied().unwrap_or(Context::Plain);
        match statement.kind {
            StatementKind::Open { path } => {
                self.open.push(Context::of(&path, context));
                self.begin_section(&path);
                Ok(())
            }
            StatementKind::Close { .. } => {
                self.open.pop();
                self.end_section(context)
            }
            StatementKind::Item { path, key, value } => self.item(context, &path, &key, &value),
        }
    }

    fn begin_section(&mut self, path: &str) {
        match path {
            "totem.interface" => self.interface = InterfaceSection::default(),
            "logging.logger_subsys" | "logging.logging_daemon" => {
                self.logger = LoggerSection::default();
            }
            "nodelist" => self.node_position = 0,
            _ => {}
        }
    }

    fn end_section(&mut self, context: Context) -> Result<(), SyntaxError> {
        let entries = match context {
            Context::Known(Section::Interface) => self.end_interface(),
            Context::LoggerSubsys => self.logger.end_logger_subsys()?,
            Context::LoggingDaemon => self.logger.end_logging_daemon()?,
            Context::Known(Section::Node) => {
                self.node_position += 1;
                Vec::new()
            }
            _ => Vec::new(),
        };
        entries.into_iter().try_for_each(|(key, value, line)| self.store(key, value, line))
    }

    /// Returns the keys of an `interface` section. Udp and udpu have only one link, so the section
    /// of a redundant ring in a 1.x or 2.x file is dropped, and a warning reports that later.
    fn end_interface(&mut self) -> Vec<Entry> {
        let ring = self.interface.ring_number();
        if self.uses_ring_numbers && ring > 0 {
            self.drop_ring(ring);
            self.interface = InterfaceSection::default();
            return Vec::new();
        }
        let link = self.interface.link_number();
        if ring != link {
            // Upstream peers run the file like this, so the section cannot be dropped.
            let (file, line) = (&self.document.file, self.line);
            self.document.warnings.push(format!(
                "{file}:{line}: Corosync 3 ignores 'ringnumber: {ring}', so the interface section \
                 that ends here sets the options of link {link}, such as its port"
            ));
        }
        self.interface.take_entries()
    }

    fn drop_ring(&mut self, ring: u8) {
        if !self.document.dropped_rings.contains(&ring) {
            self.document.dropped_rings.push(ring);
        }
    }

    /// Handles a `key: value` line. `path` is the key with the sections that contain it.
    fn item(
        &mut self,
        context: Context,
        path: &str,
        key: &str,
        value: &[u8],
    ) -> Result<(), SyntaxError> {
        match context {
            Context::LoggerSubsys | Context::LoggingDaemon => {
                if options::find(Section::Logging, key).is_none() && key != "name" {
                    self.note_unknown(path);
                }
                self.logger.add(key, value, self.line, context == Context::LoggingDaemon);
                Ok(())
            }
            Context::Known(Section::Interface) => self.interface_item(path, key, value),
            Context::Known(Section::Member) if key == options::MEMBERADDR.name => {
                self.interface.add_member(value, self.line);
                Ok(())
            }
            Context::Known(Section::Member) => Err(SyntaxError::NotMemberaddr),
            Context::Known(Section::Node) => self.node_item(key, value),
            Context::Known(Section::Uidgid) => self.uidgid_item(key, value),
            // The options of `resources` have their types at any depth.
            Context::Known(section @ (Section::Resources | Section::PolledResource)) => {
                self.store_item(options::find(section, key), path, value)
            }
            Context::Known(section) => self.store_item(section.option_at(path), path, value),
            Context::Plain => self.store_item(None, path, value),
        }
    }

    fn interface_item(&mut self, path: &str, key: &str, value: &[u8]) -> Result<(), SyntaxError> {
        let option = Section::Interface.option_at(path).filter(|option| option.name == key);
        match option {
            // Upstream does not know `ringnumber`, and so stores it like any unknown key.
            Some(option) if option.name == options::RINGNUMBER.name => {
                self.interface.set_ring_number(value);
                self.store_item(None, path, value)
            }
            Some(option) => {
                self.interface.add(option, parse_value(option, path, value)?, self.line);
                Ok(())
            }
            None => self.store_item(None, path, value),
        }
    }

    fn node_item(&mut self, key: &str, value: &[u8]) -> Result<(), SyntaxError> {
        if let Some(ring) = legacy::redundant_ring(key)
            && self.document.has_corosync_2_rings
        {
            self.drop_ring(ring);
            return Ok(());
        }
        let path = format!("nodelist.node.{}.{key}", self.node_position);
        self.store_item(options::find(Section::Node, key), &path, value)
    }

    /// Stores `uidgid.config.uid.N` or `uidgid.config.gid.N` for a name or a number.
    fn uidgid_item(&mut self, key: &str, value: &[u8]) -> Result<(), SyntaxError> {
        let (ids, key, kind, database) = match key {
            "uid" => (&self.host.users, options::UID.name, "user", "/etc/passwd"),
            "gid" => (&self.host.groups, options::GID.name, "group", "/etc/group"),
            _ => return Err(SyntaxError::NotUidOrGid),
        };
        let name = String::from_utf8_lossy(value).into_owned();
        let number = number::parse(value, Type::U32).and_then(|number| number.as_u32());
        if number == Some(INVALID_ID) {
            return Err(SyntaxError::InvalidId { key, name, kind });
        }
        let Some(id) = number.or_else(|| ids.get(&name).copied()) else {
            return Err(SyntaxError::UnknownAccount { name, kind, database });
        };
        self.store(format!("uidgid.config.{key}.{id}"), Value::U8(1), self.line)
    }

    /// Stores a value with the type of its option, or as text if it has none in this context.
    fn store_item(
        &mut self,
        option: Option<&OptionSpec>,
        path: &str,
        value: &[u8],
    ) -> Result<(), SyntaxError> {
        let value = match option {
            Some(option) => parse_value(option, path, value)?,
            None => {
                if !options::is_known(path) {
                    self.note_unknown(path);
                }
                Value::text(value)
            }
        };
        self.store(path.to_owned(), value, self.line)
    }

    fn store(&mut self, key: String, value: Value, line: u32) -> Result<(), SyntaxError> {
        if !name::is_valid(&key) {
            return Err(SyntaxError::InvalidKey(key));
        }
        self.document.keys.set(key, value, Some(line));
        Ok(())
    }

    fn note_unknown(&mut self, path: &str) {
        self.document.unknown.push((path.to_owned(), self.line));
    }

    fn parse_service_file(&mut self, file: &SourceFile) -> Result<(), ConfigError> {
        let clean = characters::clean(file);
        self.document.warnings.extend(clean.warnings);
        match grammar::statements(&clean.bytes) {
            (statements, None) => {
                self.document.services.extend(legacy::plugin_services(&statements));
            }
            // Corosync 3 starts with this configuration, because it never reads service.d.
            (_, Some(bad)) if self.document.has_nodelist => {
                let warning = format!("ignoring {}: line {}: {}", file.name, bad.line, bad.error);
                self.document.warnings.push(warning);
            }
            (_, Some(bad)) => {
                return Err(other_file_error(file, &clean.remaining, bad.line, &bad.error.into()));
            }
        }
        Ok(())
    }

    fn parse_uidgid_file(&mut self, file: &SourceFile) -> Result<(), ConfigError> {
        let clean = characters::clean(file);
        self.document.warnings.extend(clean.warnings);
        let (statements, bad_line) = grammar::statements(&clean.bytes);
        let locate = |line, error| other_file_error(file, &clean.remaining, line, &error);
        for Statement { line, kind } in statements {
            self.line = line;
            self.uidgid_statement(&kind).map_err(|error| locate(line, error))?;
        }
        bad_line.map_or(Ok(()), |bad| Err(locate(bad.line, bad.error.into())))
    }

    fn uidgid_statement(&mut self, kind: &StatementKind) -> Result<(), SyntaxError> {
        match kind {
            StatementKind::Open { path } if path != "uidgid" => Err(SyntaxError::NotUidgidSection),
            StatementKind::Item { path, key, value }
                if path.strip_suffix(key.as_str()) == Some("uidgid.") =>
            {
                self.uidgid_item(key, value)
            }
            StatementKind::Item { .. } => Err(SyntaxError::NotUidOrGid),
            StatementKind::Open { .. } | StatementKind::Close { .. } => Ok(()),
        }
    }
}

/// Converts a value to the type that the option table gives it.
fn parse_value(option: &OptionSpec, path: &str, text: &[u8]) -> Result<Value, SyntaxError> {
    match option.value_type {
        ValueType::Integer(integer) => number::parse(text, integer).ok_or_else(|| {
            let (min, max) = number::range(integer);
            let text = String::from_utf8_lossy(text).into_owned();
            SyntaxError::InvalidInteger { key: path.to_owned(), min, max, text }
        }),
        ValueType::Dscp => {
            number::parse_dscp(text).map(Value::U8).ok_or(SyntaxError::InvalidKeyword(
                "Invalid ip_dscp. Should be a number from 0 to 63, cs0 to cs7, af11 to af43, or ef",
            ))
        }
        ValueType::Keyword { allowed, error }
            if !allowed.iter().any(|it| it.as_bytes() == text) =>
        {
            Err(SyntaxError::InvalidKeyword(error))
        }
        ValueType::Keyword { .. } | ValueType::Text | ValueType::YesNo => Ok(Value::text(text)),
    }
}

/// Locates an error in a file of `uidgid.d` or `service.d`.
fn other_file_error(
    file: &SourceFile,
    unusual: &UnusualCharacters,
    line: u32,
    error: &SyntaxError,
) -> ConfigError {
    let (file, line, reason) = (file.name.clone(), Some(line), error.to_string());
    ConfigError { kind: ErrorKind::Syntax, file, line, reason, hint: unusual.hint(line) }
}
