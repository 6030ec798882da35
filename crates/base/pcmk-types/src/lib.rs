//! The values that Pacemaker's daemons and tools share, each defined once.
//!
//! Nodes evaluate the same CIB independently, so every parser accepts exactly what its
//! counterpart in Pacemaker 2.1.9 accepts, trailing characters included.
//!
//! ```
//! use pcmk_types::score::{INFINITY, add_scores, parse_score};
//! use pcmk_types::{FeatureSet, options};
//!
//! assert_eq!(parse_score("+INFINITY"), Some(INFINITY));
//! assert_eq!(add_scores(INFINITY, -INFINITY), -INFINITY);
//! assert!(!FeatureSet::parse("3.16.1").has_transactions());
//! assert_eq!(options::cluster::DC_DEADTIME.interval_ms(None), 20_000);
//! ```

pub mod boolean;
pub mod build_defaults;
pub mod codes;
mod exec_status;
mod feature_set;
pub mod interval;
pub mod key;
pub mod number;
pub mod ocf;
pub mod options;
pub mod remote_frame;
pub mod score;
pub mod secret;
mod task;
pub mod time;
pub mod version;

pub use exec_status::ExecStatus;
pub use feature_set::{FeatureSet, UnsupportedFeatureSet};
pub use task::{OtherTask, Task};
