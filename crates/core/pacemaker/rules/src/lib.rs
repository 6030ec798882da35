//! Evaluation of CIB rules, and of the attribute sets that they control.
//!
//! A rule restricts part of the configuration to certain times, nodes, resources or operations.
//! Evaluation is a pure function of a [`RuleInput`] and reads no clock. Besides its result, it
//! reports [`Findings`]: configuration problems, and when the result may next change.
//!
//! `docs/spec/rules.md` has the requirements. The behaviour and the messages are those of Pacemaker
//! 2.1.9.
//!
//! ```
//! use pcmk_types::time::{LocalClock, Time};
//! use ha_xml::Document;
//! use rules::{AttributeSets, Findings, RuleInput};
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
//!     let now = Time::parse(text, LocalClock::default()).unwrap();
//!     let mut values: BTreeMap<&str, &str> = BTreeMap::new();
//!     AttributeSets::new("meta_attributes").unpack(cib.root(), &RuleInput::at(now), &mut findings, &mut values);
//!     values["resource-stickiness"]
//! };
//! assert_eq!(stickiness("2024-02-28 09:00:00Z"), "100");
//! assert_eq!(stickiness("2024-02-28 18:00:00Z"), "0");
//! ```

mod agent;
mod attribute;
mod date;
mod date_check;
mod date_spec;
mod evaluate;
mod findings;
mod input;
mod patterns;
mod reference;
mod sets;
mod value;

pub use date_check::{DateCheckError, check_date_rule};
pub use evaluate::{
    LIMIT_EXCEEDED_REASON, date_expression, evaluate, evaluate_all, evaluate_to_code,
};
pub use findings::{ConfigIssue, Findings, Severity};
pub use input::{PatternMatch, RuleInput, ValueLookup};
pub use patterns::{CaptureGroups, PatternError, RegexMatcher};
pub use reference::resolve;
pub use sets::{AttributeSets, AttributeTable};
