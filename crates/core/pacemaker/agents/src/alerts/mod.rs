//! Alerts: programs of the administrator that are told of what happens in the
//! cluster.
//!
//! The configuration says which program is told of what, and for which recipients
//! ([`unpack()`]). Whoever has something to tell, the controller of nodes, fencing
//! and resources, the attribute manager of attributes, asks for the orders that
//! follow from it ([`orders`]) and hands them to the executor, which adds the
//! sequence number of its node and runs the programs side by side.
//!
//! Nothing is read here, no clock either: the moment is the caller's.
//!
//! ```
//! use agents::alerts::{Event, Moment, orders, unpack};
//! use pcmk_types::time::Time;
//! use ha_xml::Document;
//! use rules::{Findings, RuleInput};
//!
//! let alerts = Document::parse(br#"<alerts><alert id="log" path="/etc/log.sh">
//!   <recipient id="r" value="/var/log/alerts"/></alert></alerts>"#).unwrap();
//! let now = Time::from_epoch(1_700_000_000);
//! let list = unpack(alerts.root(), &RuleInput::at(now), &mut Findings::default());
//! let event = Event::Node { node: "n1", id: 1, state: "lost" };
//! let told = orders(&list, &event, &Moment { time: now, microseconds: 5, zone: "UTC" });
//! assert_eq!(told[0].path, "/etc/log.sh");
//! let value = |name: &str| told[0].variables.iter().find(|(n, _)| n == name).map(|(_, v)| &**v);
//! assert_eq!(value("CRM_alert_desc"), Some("lost"));
//! assert_eq!(value("CRM_alert_recipient"), Some("/var/log/alerts"));
//! assert_eq!(value("CRM_alert_timestamp"), Some("22:13:20.000005"));
//! ```
//!
//! Sources: the chapter on alerts of "Pacemaker Explained", `lib/pengine` and
//! `lib/lrmd` of Pacemaker 2.1.9 where it is silent, and the environment that
//! Debian's 2.1.5 gives to alert agents.

mod event;
mod timestamp;
mod unpack;

pub use event::{Event, Order, ResourceResult, orders};
pub use timestamp::{Moment, ZoneName, format, zone};
pub use unpack::{Alert, Attributes, DEFAULT_FORMAT, DEFAULT_TIMEOUT_MS, Selection, unpack};
