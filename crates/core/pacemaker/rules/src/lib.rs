//! Rules of the configuration, and the sets of names and values that stand
//! under them.
//!
//! A rule says when, where and for what something of the configuration counts.
//! Here it is judged over plain facts ([`Facts`]): nothing is looked up, no
//! clock is read. What the judging brings up beside its result is handed back
//! ([`Findings`]): when the result may change, and what is wrong with the
//! configuration. `docs/spec/rules.md` has the requirements; behaviour and
//! texts are those of Pacemaker 2.1.9.
//!
//! ```
//! use pcmk_types::time::{Here, Time};
//! use ha_xml::Document;
//! use rules::{Facts, Findings, Sets};
//! use std::collections::BTreeMap;
//!
//! let cib = Document::parse(br##"<primitive id="web">
//!   <meta_attributes id="by-day" score="10">
//!     <rule id="r"><date_expression id="e" operation="date_spec">
//!       <date_spec id="s" hours="8-17"/></date_expression></rule>
//!     <nvpair id="a" name="resource-stickiness" value="100"/>
//!   </meta_attributes>
//!   <meta_attributes id="always"><nvpair id="b" name="resource-stickiness" value="0"/></meta_attributes>
//! </primitive>"##).unwrap();
//! let mut findings = Findings::default();
//! let mut stickiness = |text| {
//!     let now = Time::parse(text, Here::default()).unwrap();
//!     let mut values: BTreeMap<&str, &str> = BTreeMap::new();
//!     Sets::new("meta_attributes").unpack(cib.root(), &Facts::at(now), &mut findings, &mut values);
//!     values["resource-stickiness"]
//! };
//! assert_eq!(stickiness("2024-02-28 09:00:00Z"), "100");
//! assert_eq!(stickiness("2024-02-28 18:00:00Z"), "0");
//! ```

mod agent;
mod attribute;
mod check;
mod date;
mod facts;
mod findings;
mod judge;
mod patterns;
mod reference;
mod sets;
mod value;

pub use check::{Refused, in_effect};
pub use facts::{Facts, Match, Values};
pub use findings::{Complaint, Findings, Severity};
pub use judge::{OVER_LIMIT, date_expression, evaluate, evaluate_all, judge};
pub use patterns::{Groups, Patterns};
pub use reference::resolve;
pub use sets::{Sets, Table};
