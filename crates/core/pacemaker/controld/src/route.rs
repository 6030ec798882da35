//! Decides where a controller message goes.

use crate::message::system;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Route {
    /// This controller handles it.
    Here,
    /// It has action results for the transition of this DC.
    Transition,
    /// It is for the local executor or a local client.
    Local,
    /// It is forwarded to one node or to all.
    Peers,
    /// It is for a DC, which this node is not.
    Drop,
}

/// What decides the route of a message.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Envelope<'a> {
    pub(crate) to: &'a str,
    pub(crate) from: &'a str,
    pub(crate) task: &'a str,
    /// The destination node.
    pub(crate) host: Option<&'a str>,
    pub(crate) local_name: &'a str,
    /// A local client or this controller has sent it.
    pub(crate) is_local_origin: bool,
    pub(crate) is_dc: bool,
    /// See [`crate::message::is_cib_only`].
    pub(crate) is_cib_only: bool,
}

pub(crate) fn route(envelope: &Envelope<'_>) -> Route {
    let is = |name: &str| envelope.to.eq_ignore_ascii_case(name);
    let for_dc = is(system::DC) || is(system::DCIB);
    let for_controller = is(system::CONTROLLER);
    if for_dc || is(system::TRANSITIONER) {
        let by_daemon = [system::SCHEDULER, system::TRANSITIONER].contains(&envelope.from);
        return match (envelope.is_dc, for_dc) {
            (true, true) => Route::Here,
            (true, false) => Route::Transition,
            (false, _) if envelope.is_local_origin && !by_daemon => Route::Peers,
            (false, _) => Route::Drop,
        };
    }
    let is_here = match envelope.host {
        Some(host) => {
            let deletes = for_controller && envelope.task == "lrm_delete";
            host.eq_ignore_ascii_case(envelope.local_name) || (deletes && envelope.is_cib_only)
        }
        None if for_controller => {
            !envelope.is_local_origin || ["node-info", "list-nodes"].contains(&envelope.task)
        }
        None => true,
    };
    match is_here {
        true if for_controller || is(system::CIB) => Route::Here,
        true => Route::Local,
        false => Route::Peers,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(to: &str, from: &str, host: &str, is_local_origin: bool, is_dc: bool) -> Route {
        let host = Some(host).filter(|host| !host.is_empty());
        let (task, local_name, is_cib_only) = ("ping", "n1", false);
        route(&Envelope { to, from, task, host, local_name, is_local_origin, is_dc, is_cib_only })
    }

    #[test]
    fn messages_are_routed_by_subsystem_host_and_role() {
        assert_eq!(of("dc", "client", "", true, true), Route::Here);
        assert_eq!(of("dc", "client", "", true, false), Route::Peers);
        assert_eq!(of("dc", "client", "", false, false), Route::Drop);
        assert_eq!(of("tengine", "lrmd", "", true, true), Route::Transition);
        assert_eq!(of("tengine", "lrmd", "", true, false), Route::Peers);
        assert_eq!(of("crmd", "client", "N1", true, false), Route::Here);
        assert_eq!(of("crmd", "client", "n2", true, false), Route::Peers);
        assert_eq!(of("crmd", "client", "", true, false), Route::Peers);
        assert_eq!(of("crmd", "crmd", "", false, false), Route::Here);
        assert_eq!(of("lrmd", "tengine", "n1", false, false), Route::Local);
        assert_eq!(of("5ad5-client", "crmd", "", false, false), Route::Local);
    }
}
