//! Why a change is refused.

use std::fmt;

/// What of a change is not permitted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Act {
    /// A new element, comment or text.
    Create,
    /// An element or comment that is gone.
    Delete,
    /// Another value of this attribute, or the attribute at all, or no more.
    Change {
        /// Its name.
        attribute: String,
    },
    /// An attribute by which the element comes under a permission that denies.
    Hide {
        /// Its name.
        attribute: String,
    },
    /// Another place among its siblings.
    Move,
    /// Nothing is, as the permissions cannot be worked out: too many, or too
    /// costly on this document.
    Anything,
}

/// A change that is refused, and by what.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Denied {
    /// Whose change.
    pub user: String,
    /// What was not permitted.
    pub act: Act,
    /// On what, as a path of the document before (of the one after for what is
    /// new).
    pub path: String,
    /// The permission that denies, by its id and the role's; none when there is
    /// no permission that allows.
    pub rule: Option<String>,
}

impl fmt::Display for Denied {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { user, act, path, rule } = self;
        write!(f, "user {user:?} may not ")?;
        match act {
            Act::Create => write!(f, "create {path}")?,
            Act::Delete => write!(f, "delete {path}")?,
            Act::Change { attribute } => write!(f, "change {attribute} of {path}")?,
            Act::Hide { attribute } => write!(f, "change {attribute} of {path} to this value")?,
            Act::Move => write!(f, "move {path}")?,
            Act::Anything => write!(f, "change the CIB")?,
        }
        match rule {
            Some(rule) => write!(f, ": {rule}"),
            None => f.write_str(": no ACL permission allows it"),
        }
    }
}

impl std::error::Error for Denied {}
