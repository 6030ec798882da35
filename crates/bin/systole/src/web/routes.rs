//! Answers HTTP requests from what the collectors have stored.

use std::net::IpAddr;
use std::sync::Arc;

use bytes::Bytes;
use http_body_util::Full;
use hyper::header::{self, HeaderValue};
use hyper::http::uri::Authority;
use hyper::{Method, Request, Response, StatusCode};
use inspect::dashboard::{Dashboard, MetricsFormat, TransitionRecord};
use inspect::diagnosis::Answer;
use pcmk_types::key::clone_strip;
use serde_json::json;

use super::collect::{Collectors, monotonic_ms};
use crate::inspect::timeline::Described;

const SCRIPT: &str = "text/javascript; charset=utf-8";
const ASSETS: [(&str, &str, &str); 9] = [
    ("/", "text/html; charset=utf-8", include_str!("../../page/index.html")),
    ("/style.css", "text/css; charset=utf-8", include_str!("../../page/style.css")),
    ("/app.js", SCRIPT, include_str!("../../page/app.js")),
    ("/charts.js", SCRIPT, include_str!("../../page/charts.js")),
    ("/dom.js", SCRIPT, include_str!("../../page/dom.js")),
    ("/findings.js", SCRIPT, include_str!("../../page/findings.js")),
    ("/incidents.js", SCRIPT, include_str!("../../page/incidents.js")),
    ("/reasons.js", SCRIPT, include_str!("../../page/reasons.js")),
    ("/resources.js", SCRIPT, include_str!("../../page/resources.js")),
];
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src data:; \
                      base-uri 'none'; form-action 'none'; frame-ancestors 'none'";
const ANSWERS_MAX: usize = 50;

type Reply = Response<Full<Bytes>>;

pub(super) struct Site {
    pub(super) collectors: Arc<Collectors>,
    pub(super) allowed_hosts: Vec<String>,
}

impl Site {
    /// Answers one request. `local` is the address that the client has connected to.
    pub(super) fn respond<B>(&self, local: IpAddr, request: &Request<B>) -> Reply {
        if !self.is_for_us(local, request) {
            return refusal(
                StatusCode::FORBIDDEN,
                "This Host header is not allowed. Start the server with --allow-host NAME.",
            );
        }
        if ![Method::GET, Method::HEAD].contains(request.method()) {
            return refusal(StatusCode::METHOD_NOT_ALLOWED, "This server is read-only.");
        }
        if let Some((_, content_type, content)) =
            ASSETS.iter().find(|(path, ..)| *path == request.uri().path())
        {
            return reply(content_type, *content);
        }
        let (dashboard, now_ms) = (self.collectors.dashboard(), monotonic_ms());
        match request.uri().path() {
            "/metrics" => {
                let accept =
                    request.headers().get(header::ACCEPT).and_then(|value| value.to_str().ok());
                let (format, content_type) =
                    match accept.is_some_and(|it| it.contains("application/openmetrics-text")) {
                        true => (
                            MetricsFormat::OpenMetrics,
                            "application/openmetrics-text; version=1.0.0; charset=utf-8",
                        ),
                        false => {
                            (MetricsFormat::Prometheus, "text/plain; version=0.0.4; charset=utf-8")
                        }
                    };
                reply(content_type, dashboard.metrics(now_ms).to_text(format))
            }
            "/api/status" => json_reply(&dashboard.status(now_ms)),
            "/api/timeline" => json_reply(&dashboard.timeline(now_ms)),
            "/api/incidents" => json_reply(&incidents(&dashboard, now_ms)),
            "/api/transitions" => json_reply(&transitions(&dashboard, now_ms).collect::<Vec<_>>()),
            "/api/why" => self.why(&dashboard, now_ms, request.uri().query().unwrap_or_default()),
            _ => refusal(StatusCode::NOT_FOUND, "There is no such page."),
        }
    }

    /// Whether the request's host is a local address or an allowed name. Other names are refused,
    /// because a web site can point its own name at this server (DNS rebinding). The port is not
    /// compared, because a tunnel changes it.
    fn is_for_us<B>(&self, local: IpAddr, request: &Request<B>) -> bool {
        let is_ours = |authority: &Authority| {
            let host = authority.host().trim_matches(['[', ']']);
            let is_local =
                host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback() || ip == local.to_canonical());
            let mut names = self.allowed_hosts.iter().map(String::as_str).chain(["localhost"]);
            !authority.as_str().contains('@')
                && (is_local || names.any(|name| name.eq_ignore_ascii_case(host)))
        };
        let headers: Vec<&HeaderValue> = request.headers().get_all(header::HOST).iter().collect();
        let [host] = headers[..] else { return false };
        Authority::try_from(host.as_bytes()).is_ok_and(|host| is_ours(&host))
            && request.uri().authority().is_none_or(is_ours)
    }

    fn why(&self, dashboard: &Dashboard, now_ms: u64, query: &str) -> Reply {
        let name = form_urlencoded::parse(query.as_bytes())
            .find(|(key, _)| key == "name")
            .unwrap_or_default()
            .1;
        let (status, diagnosis) = (dashboard.status(now_ms), self.collectors.diagnosis());
        let Some(diagnosis) = status.cluster.and(diagnosis.as_ref()) else {
            return refusal(StatusCode::SERVICE_UNAVAILABLE, &status.message);
        };
        let subjects = diagnosis.subjects(&name);
        let fencing = dashboard.fencing.current(now_ms).ok().map(Vec::as_slice);
        let explain = |subject: &_| diagnosis.explain_with(*subject, fencing);
        let answers: Vec<Answer> = subjects.iter().take(ANSWERS_MAX).map(explain).collect();
        if answers.is_empty() {
            return refusal(StatusCode::NOT_FOUND, "There is no resource or node of this name.");
        }
        let is_wanted = |past: &&Answer| {
            answers.iter().any(|it| clone_strip(&it.subject) == clone_strip(&past.subject))
        };
        let past = transitions(dashboard, now_ms).filter_map(|transition| {
            let answers: Vec<&Answer> = transition.answers.iter().filter(is_wanted).collect();
            (!answers.is_empty())
                .then(|| json!({ "time_ms": transition.time_ms, "answers": answers }))
        });
        let (past, omitted) = (past.take(3).collect::<Vec<_>>(), subjects.len() - answers.len());
        json_reply(
            &json!({ "warnings": diagnosis.warnings(), "answers": answers, "omitted": omitted, "transitions": past }),
        )
    }
}

/// The incidents with their summaries, newest first.
fn incidents(dashboard: &Dashboard, now_ms: u64) -> Option<serde_json::Value> {
    let sample = dashboard.incidents(now_ms)?;
    let incidents: Vec<Described> =
        sample.incidents.into_iter().rev().map(Described::from).collect();
    Some(
        json!({ "time_ms": sample.time_ms, "incomplete": sample.is_incomplete, "incidents": incidents }),
    )
}

/// The recorded transitions, newest first. There are none while the CIB cannot be read.
fn transitions(dashboard: &Dashboard, now_ms: u64) -> impl Iterator<Item = &TransitionRecord> {
    let history = dashboard.history.as_ref().filter(|_| dashboard.cib.current(now_ms).is_ok());
    history.into_iter().flat_map(|history| history.transitions.iter().rev())
}

fn json_reply(value: &impl serde::Serialize) -> Reply {
    match serde_json::to_string(value) {
        // Escaping the bracket keeps the JSON harmless in a client that embeds it in HTML.
        Ok(text) => reply("application/json", text.replace('<', "\\u003c")),
        Err(reason) => refusal(StatusCode::INTERNAL_SERVER_ERROR, &reason.to_string()),
    }
}

fn refusal(status: StatusCode, reason: &str) -> Reply {
    let mut reply = reply("text/plain; charset=utf-8", format!("{reason}\n"));
    *reply.status_mut() = status;
    reply
}

fn reply(content_type: &'static str, body: impl Into<Bytes>) -> Reply {
    let mut reply = Response::new(Full::new(body.into()));
    let headers = [
        (header::CONTENT_TYPE, content_type),
        (header::CONTENT_SECURITY_POLICY, POLICY),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
        (header::CACHE_CONTROL, "no-store"),
        (header::ALLOW, "GET, HEAD"),
    ];
    reply
        .headers_mut()
        .extend(headers.map(|(name, value)| (name, HeaderValue::from_static(value))));
    reply
}
