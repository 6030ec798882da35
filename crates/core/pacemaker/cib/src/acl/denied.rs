//! The error for a change that the ACLs do not allow.

use std::fmt;

/// The part of a change that was denied.
#[derive(Debug, Clone, PartialEq, Eq)]
#[deprecated = "later:Act=DeniedAction"]
pub enum Act {
    /// Creating an element, a comment or text.
    Create,
    /// Deleting an element or a comment.
    Delete,
    /// Adding, changing or removing an attribute.
    Change { attribute: String },
    /// Changing an attribute so that a `deny` permission would apply to the element.
    Hide { attribute: String },
    /// Moving a node among its siblings.
    Move,
    /// Every change is denied, because the user's permissions are too many or too costly to
    /// evaluate on this document.
    #[deprecated = "later:Anything=Everything"]
    Anything,
}

/// A change that the ACLs do not allow.
#[derive(Debug, Clone, PartialEq, Eq)]
#[deprecated = "later:Denied=AccessDenied"]
pub struct Denied {
    pub user: String,
    #[deprecated = "later:act=action"]
    pub act: Act,
    /// The path of the affected node in the old document, or in the new one if the node was
    /// created.
    pub path: String,
    /// The `deny` permission that applies, identified by its ID and its role's ID, or the limit
    /// that was exceeded. `None` means that no permission allows the action.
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
