//! The sections whose keys can be stored only at their end, because a link number or a subsystem
//! name anywhere in the section becomes part of every key.

use services::cmap::Value;

use super::error::SyntaxError;
use crate::options::{self, OptionSpec, ValueType};

/// A key, its value, and the line that set it.
pub(super) type Entry = (String, Value, u32);

/// The options of the `interface` section that is being parsed.
#[derive(Default)]
pub(super) struct InterfaceSection {
    link: u8,
    ring: Option<u8>,
    options: Vec<(&'static OptionSpec, Value, u32)>,
    members: Vec<(Value, u32)>,
}

impl InterfaceSection {
    pub(super) fn add(&mut self, option: &'static OptionSpec, value: Value, line: u32) {
        if option.name == options::LINKNUMBER.name {
            self.link = value.as_u8().unwrap_or(0);
        } else {
            self.options.push((option, value, line));
        }
    }

    /// Sets `ringnumber`. A value that is not a number counts as not set.
    pub(super) fn set_ring_number(&mut self, text: &[u8]) {
        self.ring = std::str::from_utf8(text).ok().and_then(|text| text.parse().ok());
    }

    pub(super) fn add_member(&mut self, address: &[u8], line: u32) {
        self.members.push((Value::text(address), line));
    }

    pub(super) fn link_number(&self) -> u8 {
        self.link
    }

    /// `ringnumber`, or else the link number.
    pub(super) fn ring_number(&self) -> u8 {
        self.ring.unwrap_or(self.link)
    }

    /// The keys to store at the end of the section, or at the end of an unknown subsection. In the
    /// second case the numeric options remain, and are stored again at the next end.
    pub(super) fn take_entries(&mut self) -> Vec<Entry> {
        let link = self.link;
        let options = self.options.iter().cloned();
        let mut entries: Vec<Entry> = options
            .map(|(option, value, line)| (option.key_at(link.into()), value, line))
            .collect();
        self.options.retain(|(option, ..)| matches!(option.value_type, ValueType::Integer(_)));
        // Upstream numbers the members from the last to the first.
        for (number, (value, line)) in self.members.drain(..).rev().enumerate() {
            entries.push((format!("totem.interface.{link}.member.{number}"), value, line));
        }
        entries
    }
}

/// The options of the `logger_subsys` or `logging_daemon` section that is being parsed.
#[derive(Default)]
pub(super) struct LoggerSection {
    /// The values of `subsys` and `name`, each with its line.
    subsys: Option<(Vec<u8>, u32)>,
    daemon: Option<(Vec<u8>, u32)>,
    items: Vec<Entry>,
}

impl LoggerSection {
    pub(super) fn add(&mut self, key: &str, value: &[u8], line: u32, is_daemon_section: bool) {
        match key {
            "subsys" => self.subsys = Some((value.to_vec(), line)),
            "name" if is_daemon_section => self.daemon = Some((value.to_vec(), line)),
            _ => self.items.push((key.to_owned(), Value::text(value), line)),
        }
    }

    pub(super) fn end_logger_subsys(&mut self) -> Result<Vec<Entry>, SyntaxError> {
        let (subsys, line) = self.subsys.clone().ok_or(SyntaxError::MissingSubsys)?;
        let prefix = format!("logging.logger_subsys.{}", String::from_utf8_lossy(&subsys));
        let mut entries = self.take_items(&prefix);
        entries.push((format!("{prefix}.subsys"), Value::text(subsys), line));
        Ok(entries)
    }

    /// Returns the keys of a `logging_daemon` section. The options for the daemon `corosync` get
    /// the keys that they would have directly in `logging` or `logger_subsys`.
    pub(super) fn end_logging_daemon(&mut self) -> Result<Vec<Entry>, SyntaxError> {
        let (daemon, line) = self.daemon.clone().ok_or(SyntaxError::MissingDaemonName)?;
        let name = String::from_utf8_lossy(&daemon).into_owned();
        let is_corosync = name == "corosync";
        let subsys = self.subsys.clone();
        let with_subsys = |prefix: &str| match &subsys {
            Some((subsys, _)) => format!("{prefix}.{}", String::from_utf8_lossy(subsys)),
            None => prefix.to_owned(),
        };
        let prefix = match (is_corosync, &subsys) {
            (true, None) => "logging".to_owned(),
            (true, Some(_)) => with_subsys("logging.logger_subsys"),
            (false, _) => with_subsys(&format!("logging.logging_daemon.{name}")),
        };
        let mut entries = self.take_items(&prefix);
        if let Some((subsys, line)) = &subsys {
            entries.push((format!("{prefix}.subsys"), Value::text(subsys), *line));
        }
        if !is_corosync {
            entries.push((format!("{prefix}.name"), Value::text(&daemon), line));
        }
        Ok(entries)
    }

    /// Returns the items with `prefix` on their keys, in reverse order, because the first value of
    /// a repeated key wins in these sections. Everywhere else the last one does.
    fn take_items(&mut self, prefix: &str) -> Vec<Entry> {
        let items = self.items.drain(..).rev();
        items.map(|(key, value, line)| (format!("{prefix}.{key}"), value, line)).collect()
    }
}
