//! The error for a change that the ACLs do not allow.

use std::fmt;

/// The part of a change that was denied.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DeniedAction {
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
    Everything,
}

/// A change that the ACLs do not allow.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AccessDenied {
    pub user: String,
    pub action: DeniedAction,
    /// The path of the affected node in the old document, or in the new one if the node was
    /// created.
    pub path: String,
    /// The `deny` permission that applies, identified by its ID and its role's ID, or the limit
    /// that was exceeded. `None` means that no permission allows the action.
    pub rule: Option<String>,
}

impl fmt::Display for AccessDenied {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { user, action, path, rule } = self;
        write!(f, "user {user:?} may not ")?;
        match action {
            DeniedAction::Create => write!(f, "create {path}")?,
            DeniedAction::Delete => write!(f, "delete {path}")?,
            DeniedAction::Change { attribute } => write!(f, "change {attribute} of {path}")?,
            DeniedAction::Hide { attribute } => {
                write!(f, "change {attribute} of {path} to this value")?;
            }
            DeniedAction::Move => write!(f, "move {path}")?,
            DeniedAction::Everything => write!(f, "change the CIB")?,
        }
        match rule {
            Some(rule) => write!(f, ": {rule}"),
            None => f.write_str(": no ACL permission allows it"),
        }
    }
}

impl std::error::Error for AccessDenied {}
