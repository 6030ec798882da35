//! What an update changes, on every node alike.

use std::time::Duration;

use sansio::Now;
use sansio::edge::Level;

use crate::Attrs;
use crate::access::is_restricted;
use crate::table::{Attribute, dampening_ms};
use crate::update::{Task, Update};

/// More attributes than that are nobody's work.
const MOST: usize = 100_000;
impl Attrs {
    /// Whether a peer remembers another value of this node than this node has.
    pub(crate) fn contradicts(&mut self, from: &str, update: &Update) -> bool {
        let Some(host) = update.host.as_deref().filter(|host| self.is_own(host)) else {
            return false;
        };
        let own = self.table.value(&update.name, host);
        if same(own, update.value.as_deref()) || self.is_restoring() {
            return false;
        }
        let (name, own) = (&update.name, own.unwrap_or("(unset)"));
        let theirs = update.value.as_deref().unwrap_or("(unset)");
        let text = format!(
            "{name}[{host}]: local value '{own}' takes priority over '{theirs}' from {from}"
        );
        self.log(Level::Notice, text);
        // It is told to all with the value that is right, if only that there is none.
        if self.has_attribute(from, update)
            && let Some(attribute) = self.table.attributes.get_mut(name)
        {
            attribute.value_of(host).seen = true;
        }
        true
    }

    pub(crate) fn update(&mut self, now: Now, from: &str, update: &Update) {
        if self.is_own(from) {
            self.note_own_update(&update.name);
        }
        if !self.has_attribute(from, update) {
            return;
        }
        if update.task != Task::Value && !self.set_dampening(now, from, update) {
            return;
        }
        if update.task == Task::Delay {
            return;
        }
        let hosts = match &update.host {
            Some(host) => vec![host.clone()],
            None => {
                let values =
                    self.table.get(&update.name).into_iter().flat_map(|a| a.values.values());
                values.map(|value| value.host.clone()).collect()
            }
        };
        for host in hosts {
            self.set_value(now, from, update, &host);
        }
    }

    /// Makes the attribute where there is none.
    fn has_attribute(&mut self, from: &str, update: &Update) -> bool {
        let name = &update.name;
        if self.table.get(name).is_some() {
            return true;
        }
        let refused = if update.task == Task::Delay {
            "the attribute does not exist".to_owned()
        } else if self.table.attributes.len() >= MOST {
            format!("the limit of {MOST} attribute names is reached")
        } else {
            match Attribute::of(update) {
                Ok(attribute) => {
                    self.table.attributes.insert(name.clone(), attribute);
                    let delay = update.dampening.as_deref().filter(|_| update.task == Task::Value);
                    if let Some(delay) = delay.filter(|delay| dampening_ms(delay).is_none()) {
                        let text = format!("Ignoring invalid delay {delay} for attribute {name}");
                        self.log(Level::Warning, text);
                    }
                    return true;
                }
                Err(why) => why,
            }
        };
        self.log(
            Level::Warning,
            format!("Could not update attribute {name} for {from}: {refused}"),
        );
        false
    }

    /// A changed dampening writes at once: else whoever changes it again and again
    /// would keep values from the CIB.
    fn set_dampening(&mut self, now: Now, from: &str, update: &Update) -> bool {
        let name = &update.name;
        let Some(dampening) = update.dampening.as_deref().and_then(dampening_ms) else {
            let wrong = update.dampening.as_deref().unwrap_or("(none)");
            let text =
                format!("Could not update attribute {name} for {from}: invalid delay '{wrong}'");
            self.log(Level::Warning, text);
            return false;
        };
        let Some(attribute) = self.table.attributes.get_mut(name) else { return false };
        if attribute.dampening_ms != dampening {
            attribute.dampening_ms = dampening;
            self.delays.stop(name);
            let given = update.dampening.as_deref().unwrap_or_default();
            let text = match dampening {
                0 => format!("Update attribute {name} to remove delay"),
                _ => format!("Update attribute {name} delay to {dampening}ms ({given})"),
            };
            self.log(Level::Info, text);
            self.write_or_elect(now, name);
        }
        true
    }

    fn set_value(&mut self, now: Now, from: &str, update: &Update, host: &str) {
        if update.remote {
            self.cluster.with_peers(|peers| peers.remote(host));
        }
        let Some(attribute) = self.table.attributes.get_mut(&update.name) else { return };
        let dampening = Duration::from_millis(attribute.dampening_ms);
        let value = attribute.value_of(host);
        value.seen = true;
        value.remote |= update.remote;
        let learnt = value.node == 0 && !value.remote && update.node > 0 && update.host.is_some();
        if learnt {
            value.node = update.node;
        }
        let was = value.current.clone();
        let user = update.user.clone().filter(|user| is_restricted(user));
        // The CIB may have refused this value in a restricted user's name, so it is written again
        // when a privileged user sets it too.
        let is_endorsed = value.user.is_some() && user.is_none();
        if same(was.as_deref(), update.value.as_deref()) && !is_endorsed {
            attribute.forced |= update.forced && !dampening.is_zero();
        } else {
            value.current.clone_from(&update.value);
            value.user = user;
            value.absent = false;
            self.tell_change(from, update, host, was.as_deref(), dampening);
            if dampening.is_zero() {
                self.write_or_elect(now, &update.name);
            } else {
                self.delays.start(&update.name, now.mono + dampening);
            }
        }
        if learnt {
            self.write_homeless(now);
        }
    }

    fn tell_change(
        &mut self,
        from: &str,
        update: &Update,
        host: &str,
        was: Option<&str>,
        dampening: Duration,
    ) {
        let delay = match u64::try_from(dampening.as_millis()).unwrap_or(u64::MAX) {
            0 => "no".to_owned(),
            ms => pcmk_types::interval::readable_interval(ms),
        };
        let set_type = self.table.get(&update.name).map(|a| a.set_type).unwrap_or_default().name();
        let [was, value] = [was, update.value.as_deref()]
            .map(|it| it.map_or("(unset)", |it| pcmk_types::secret::shown(Some(&update.name), it)));
        let text = format!(
            "Setting {}[{host}] in {set_type}: {was} -> {value} | from {from} with {delay} write delay",
            update.name,
        );
        self.log(Level::Notice, text);
    }
}

/// Values are the same whatever their case.
fn same(one: Option<&str>, other: Option<&str>) -> bool {
    match (one, other) {
        (Some(one), Some(other)) => one.eq_ignore_ascii_case(other),
        (one, other) => one == other,
    }
}
