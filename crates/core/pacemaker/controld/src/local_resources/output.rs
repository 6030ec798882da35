//! What is wanted of others.

use std::fmt;

use ha_xml::{Document, Form};
use pcmk_types::Task;
use sansio::edge::{Level, Spawn};

use crate::local_resources::connection::ConnectionRequest;

/// An element with all that is in it, compared by its text.
#[derive(Clone)]
pub struct Xml(pub Document);

impl fmt::Display for Xml {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0.to_text(Form::UNFORMATTED))
    }
}

impl fmt::Debug for Xml {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self}")
    }
}

impl PartialEq for Xml {
    fn eq(&self, other: &Self) -> bool {
        self.to_string() == other.to_string()
    }
}

/// What the owner does next.
#[derive(Clone, Debug, PartialEq)]
pub enum Output {
    /// Send this to the executor as request `id`, with the flag that a response
    /// is wanted; the response comes back by
    /// [`response`](crate::local_resources::LocalResources::response).
    Ask {
        /// Number of the request on this connection, from 1.
        id: i32,
        /// Its text.
        text: Vec<u8>,
    },
    /// Ask an agent what it is; answered by
    /// [`described`](crate::local_resources::LocalResources::described).
    Describe(Describe),
    /// Act on the connection to a remote node.
    Connection {
        /// The connection resource, whose ID is the node's name.
        rsc: String,
        /// What to do.
        request: ConnectionRequest,
    },
    /// Alert agents run on the cluster node: pass this to its
    /// [`run_alert`](crate::local_resources::LocalResources::run_alert).
    Alert(agents::alerts::Order),
    /// Ask the CIB daemon; answered by
    /// [`cib_answered`](crate::local_resources::LocalResources::cib_answered).
    Cib(CibRequest),
    /// Send a message to whoever asked for something.
    Tell(Answer),
    /// Resources were cleaned up by somebody other than the scheduler, which has
    /// to look again: set the cluster option `last-lrm-refresh` to the present
    /// (seconds since 1970).
    Refresh,
    /// Have the attribute manager forget failures.
    ClearFailures {
        /// The name of the node.
        node: String,
        /// The resource.
        rsc: String,
        /// Of this action alone.
        action: Option<Task>,
        /// In milliseconds; counts where there is an action.
        interval_ms: u32,
        /// The node is a remote one.
        is_remote: bool,
    },
    /// The controller itself has failed (`I_FAIL`): the executor of this node
    /// does not do what it is asked.
    Failed {
        /// Why, for the log.
        why: String,
    },
    /// Say something to the administrator.
    Log {
        /// How important it is.
        level: Level,
        /// What happened.
        text: String,
    },
}

/// A question to an agent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Describe {
    /// The number of the question; that of the child process within the request
    /// is the owner's to set.
    pub id: u64,
    /// What to run. Where the first is not there, the next is tried.
    pub programs: Vec<Spawn>,
}

/// A request to the CIB daemon.
#[derive(Clone, Debug, PartialEq)]
pub struct CibRequest {
    /// Number of the request, from 1; the answer names it.
    pub id: u64,
    /// What to do.
    pub call: CibCall,
    /// On whose behalf, where that is not the controller: the access control
    /// lists count.
    pub user: Option<String>,
    /// Change this node's copy alone, as there is no primary (`cib_scope_local`).
    pub is_local: bool,
    /// Only see whether it would be done (`cib_dryrun`).
    pub is_dry_run: bool,
}

/// What the CIB daemon is asked to do.
#[derive(Clone, Debug, PartialEq)]
pub enum CibCall {
    /// `cib_modify` with this content of `<status>`.
    Modify(Xml),
    /// `cib_delete` in `<status>` of the element that has these attributes.
    Delete(Xml),
    /// `cib_delete` of what an expression finds (`cib_xpath`).
    DeletePath {
        /// The expression.
        xpath: String,
        /// All that it finds, not the first alone (`cib_multiple`).
        multiple: bool,
    },
}

/// A message of the controller to whoever asked: `crm_task` is `invoke_lrm`, and
/// it comes from the system `lrmd`.
#[derive(Clone, Debug, PartialEq)]
pub struct Answer {
    /// The node; none: the DC for the system `tengine`, else this node.
    pub host: Option<String>,
    /// The system: `tengine`, or the client of a controller.
    pub system: String,
    /// A `<node_state>` with the result as a history entry; none says that all is
    /// done.
    pub data: Option<Xml>,
}
