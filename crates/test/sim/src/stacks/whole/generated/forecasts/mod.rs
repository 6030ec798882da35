//! Checks what `systole plan` and `systole check` would predict against what the cluster then does.

mod evidence;
mod prediction;

pub(super) use evidence::collect;
pub(super) use prediction::{COMPARED, Disturbance, Prediction};
