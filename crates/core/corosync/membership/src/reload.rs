//! Reading the configuration again: asked for by a node or by SIGHUP, read by
//! the driver off the loop, judged and applied here.

use cmap::Value;
use corosync_conf::reload::{Change, RefusedReload, keep_sockets, plan};
use ring_service::Status;
use sansio::edge::{Conn, Level, Output};
use sansio::{Core, Now};

use crate::{Membership, Reading, says};

/// What a tool waits for: 1 while a reload is under way.
const IN_PROGRESS: [&str; 2] =
    ["config.totemconfig_reload_in_progress", "config.reload_in_progress"];
/// How the last reload ended, as clients are told; none has been before it is there.
const STATUS: &str = "config.reload_status";

impl Membership {
    /// Asks for a reading. What is asked for while one is under way may be
    /// newer than what it sees, and is done after it.
    pub(crate) fn reload(&mut self, asker: Option<Conn>) {
        self.expect_key_change();
        if self.reloading.is_some() {
            self.reload_again.get_or_insert_default().extend(asker);
            return;
        }
        self.reloading = Some(asker.into_iter().collect());
        self.out.push_back(Output::ReadConfig);
    }

    pub(crate) fn config_read(&mut self, now: Now, read: Result<Vec<u8>, String>) {
        let Some(askers) = self.reloading.take() else { return };
        IN_PROGRESS.iter().for_each(|key| self.map.set(key, Value::U8(1)));
        let status = match self.apply(now, read) {
            Ok(()) => Status::Ok,
            Err(why) => {
                self.log("CFG", Level::Error, why);
                Status::InvalidParam
            }
        };
        self.map.set(STATUS, Value::I32(status.code()));
        IN_PROGRESS.iter().for_each(|key| self.map.set(key, Value::U8(0)));
        for asker in askers {
            self.services.handle(now, services::Input::Reloaded { asker, status });
        }
        if let Some(askers) = self.reload_again.take() {
            self.reloading = Some(askers);
            self.out.push_back(Output::ReadConfig);
        } else {
            self.resume_key_change(now);
        }
    }

    /// All or nothing: everything that can be refused is, before anything changes.
    fn apply(&mut self, now: Now, read: Result<Vec<u8>, String>) -> Result<(), String> {
        let unread = |why: String| format!("Unable to reload config file: {why}");
        let reading = Reading::decode(&read.map_err(unread)?);
        let reading = reading.map_err(|why| unread(why.to_string()))?;
        let read = reading.config_beside(&self.config.totem);
        let (mut config, transport) = read.map_err(|refused| refused.at_reload())?;
        let plan = plan(&self.config, &self.map.running(), &config, reading.keys_differ);
        let plan = plan.map_err(|refused| self.explain(refused))?;
        keep_sockets(&self.config, &mut config);
        for line in plan.ignored.into_iter().chain(transport) {
            self.log("CFG", Level::Notice, line);
        }
        for warning in &config.warnings {
            if !self.config.warnings.contains(warning) {
                self.log("CFG", Level::Warning, warning);
            }
        }
        let (joined, left) = (says::of_first_link(&config, &plan.joined), plan.left);
        let left = says::of_first_link(&self.config, &left);
        if plan.changes_protection {
            self.begin_key_change(now);
        }
        self.change_map(now, plan.changes);
        self.adopt(now, config);
        self.say_members("removing", &left);
        self.say_members("adding new", &joined);
        self.recount(now);
        self.set_logs();
        Ok(())
    }

    /// What the daemon itself makes of the new values comes when all are there.
    fn change_map(&mut self, now: Now, changes: Vec<Change>) {
        self.is_applying = true;
        for change in changes {
            match change {
                Change::Delete(key) => {
                    // It may be gone by now: tools change the map, too.
                    let _ = self.map.store.delete(&key);
                }
                Change::Set(key, value) => self.map.set(&key, value),
            }
        }
        let notices = self.map.service.notices(&mut self.map.store);
        self.map_wants(now, notices);
        self.is_applying = false;
    }

    fn explain(&mut self, refused: RefusedReload) -> String {
        match refused {
            RefusedReload::RestartNeeded { reason }
            | RefusedReload::LocalNodeChanged { reason } => {
                format!("Unable to reload config file: {reason}")
            }
            RefusedReload::LinkChanged { details, reason } => {
                for line in details {
                    self.log("CFG", Level::Error, line);
                }
                format!("Cannot configure new interface definitions: {reason}")
            }
        }
    }
}
