//! Checks the incidents that `systole timeline` would report against what has really happened.

mod causes;
mod draw;
mod history;
mod oracle;

pub(super) use causes::NAMED;
pub(super) use draw::case;
pub(super) use history::{Fact, History};
pub(super) use oracle::check;
