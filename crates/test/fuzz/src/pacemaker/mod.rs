//! The targets for Pacemaker's daemons, documents and tools.
//!
//! Each target's function returns what it decoded or what the daemon sent, so that the tests can
//! check that the seeds get past the parser.

mod corosync;
mod daemons;
mod documents;
mod driver;
mod formats;
mod script;
mod servers;
#[cfg(test)]
mod tests;
mod tools;

// These parsers are private to their crates and use nothing else from them.
#[allow(dead_code, reason = "only the decoder is fuzzed")]
#[path = "../../../../io/sysbus/src/message.rs"]
mod dbus_message;
#[path = "../../../../bin/pacemaker-remoted/src/env_file.rs"]
mod env_file;
#[allow(dead_code, reason = "only the text format is fuzzed")]
#[path = "../../../../bin/systole/src/record.rs"]
mod install_record;
#[allow(dead_code, reason = "only the decoder is fuzzed")]
#[path = "../../../../bin/pcmk-tools/src/commands/crm_mon/console/keys.rs"]
mod keys;
#[path = "../../../../io/pcmk-client/src/cib/reply_text.rs"]
mod reply_text;
#[path = "../../../../bin/systole/src/inspect/syntax.rs"]
mod syntax;
#[path = "../../../../bin/pcmk-tools/src/arguments.rs"]
mod tool_arguments;

use pcmk_types::time::LocalClock;

use crate::Target;

const CLOCK: LocalClock = LocalClock { epoch_s: 1_700_000_000, utc_offset_s: 3600 };

pub(crate) const TARGETS: &[Target] = &[
    ("agent_metadata", |bytes| _ = documents::agent_metadata(bytes)),
    ("attrd", |bytes| _ = daemons::attribute_manager(bytes)),
    ("controld", |bytes| _ = daemons::controller(bytes)),
    ("dbus", |bytes| _ = formats::dbus(bytes)),
    ("event_journal", |bytes| _ = formats::journal_and_logs(bytes)),
    ("execd", |bytes| _ = daemons::executor(bytes)),
    ("fenced", |bytes| _ = daemons::fencer(bytes)),
    ("ipc_parts", |bytes| _ = formats::ipc_parts(bytes)),
    ("pacemakerd", |bytes| _ = daemons::pacemakerd(bytes)),
    ("peer_query", |bytes| _ = daemons::peer_query(bytes)),
    ("remote_cib", |bytes| _ = daemons::cib_manager(bytes)),
    ("remoted", |bytes| _ = daemons::remote_executor(bytes)),
    ("replies", |bytes| _ = tools::replies(bytes)),
    ("rules", |bytes| _ = documents::rules_and_alerts(bytes)),
    ("scheduler_input", |bytes| _ = documents::scheduler_input(bytes)),
    ("schedulerd", |bytes| _ = daemons::scheduler_daemon(bytes)),
    ("stored_records", |bytes| _ = formats::stored_records(bytes)),
    ("tool_input", |bytes| _ = tools::user_input(bytes)),
    ("transition_graph", |bytes| _ = documents::transition_graph(bytes)),
    ("values", |bytes| _ = formats::values(bytes)),
];
