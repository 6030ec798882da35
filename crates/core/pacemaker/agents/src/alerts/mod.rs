//! Alerts: programs that the administrator configures to be run on cluster events.
//!
//! [`unpack()`] reads the alerts, their recipients and their filters from the CIB. The controller
//! reports node, fencing and resource events, and the attribute manager reports attribute events.
//! Each calls [`alert_invocations`] and sends the results to the executor, which adds its node's
//! sequence number and runs the agents in parallel.
//!
//! The caller supplies the time of the event.
//!
//! ```
//! use agents::alerts::{Event, Timestamp, alert_invocations, unpack};
//! use pcmk_types::time::Time;
//! use ha_xml::Document;
//! use rules::{Findings, RuleInput};
//!
//! let alerts = Document::parse(br#"<alerts><alert id="log" path="/etc/log.sh">
//!   <recipient id="r" value="/var/log/alerts"/></alert></alerts>"#).unwrap();
//! let now = Time::from_epoch(1_700_000_000);
//! let list = unpack(alerts.root(), &RuleInput::at(now), &mut Findings::default());
//! let event = Event::Node { node: "n1", id: 1, state: "lost" };
//! let timestamp = Timestamp { time: now, microseconds: 5, zone: "UTC" };
//! let runs = alert_invocations(&list, &event, &timestamp);
//! assert_eq!(runs[0].path, "/etc/log.sh");
//! let value = |name: &str| runs[0].variables.iter().find(|(n, _)| n == name).map(|(_, v)| &**v);
//! assert_eq!(value("CRM_alert_desc"), Some("lost"));
//! assert_eq!(value("CRM_alert_recipient"), Some("/var/log/alerts"));
//! assert_eq!(value("CRM_alert_timestamp"), Some("22:13:20.000005"));
//! ```
//!
//! Sources: the chapter on alerts of "Pacemaker Explained", `lib/pengine` and `lib/lrmd` of
//! Pacemaker 2.1.9 for undocumented details, and the environment that Debian's 2.1.5 gives to alert
//! agents.

mod event;
mod timestamp;
mod unpack;

pub use event::{AlertInvocation, Event, ResourceResult, alert_invocations};
pub use timestamp::{Timestamp, ZoneName, format_timestamp, zone_abbreviation};
pub use unpack::{
    Alert, AttributeFilter, DEFAULT_FORMAT, DEFAULT_TIMEOUT_MS, EventFilter, unpack, validity,
};
