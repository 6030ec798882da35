mod name;

pub use name::{NAME_LEN, NAME_MAX, Name};
