//! The core of `ipc-probe serve`.

use std::collections::VecDeque;

use messaging::ipc::{Clients, Codec, Flags, IpcMessage};
use pcmk_client::ipc::{ClusterUser, SystemUsers};
use sansio::edge::{self, Conn, Daemon, Input, Output};
use sansio::{Core, Elided, Mono, NoJob, Now, Record, RecordError, Recorded, Secrets};

/// Prints every request, and answers it with the same data.
pub(crate) struct FakeCibServer {
    answer: String,
    clients: Clients,
    users: SystemUsers,
    out: VecDeque<Output<NoJob>>,
}

impl FakeCibServer {
    pub(crate) fn new(answer: &str, seed: u64) -> Self {
        let codec: Codec = pcmk_client::ipc::codec();
        let user = ClusterUser::find().ok().map(|user| user.uid);
        let clients = Clients::new(codec, user, seed);
        let out = VecDeque::from([Output::Ready]);
        Self { answer: answer.trim_end().to_string(), clients, users: SystemUsers::default(), out }
    }

    fn request(&mut self, conn: Conn, request: &IpcMessage) {
        let text = String::from_utf8_lossy(&request.text).into_owned();
        let client = self.clients.get(conn).cloned();
        let user = client.as_ref().map_or("?", |client| client.user.as_str());
        println!("{} {:#x} {user} {text}", request.id, request.flags.0);
        let id = client.map_or(String::new(), |client| client.id);
        let answer = if text.contains("cib_op=\"register\"") {
            format!("<reg cib_op=\"register\" cib_clientid=\"{id}\"/>")
        } else {
            let call = text.split("cib_callid=\"").nth(1).and_then(|rest| rest.split('"').next());
            format!(
                "<cib-reply t=\"cib\" cib_op=\"cib_query\" cib_callid=\"{}\" cib_rc=\"0\">\
                 <cib_calldata>{}</cib_calldata></cib-reply>",
                call.unwrap_or("0"),
                self.answer
            )
        };
        // A client that does not wait for a response gets the reply as an event.
        let frame = if request.flags.contains(Flags::CLIENT_RESPONSE) {
            self.clients.response(conn, request.id, request.flags, answer.as_bytes())
        } else {
            self.clients.event(Flags::NONE, answer.as_bytes())
        };
        match frame {
            Ok(frame) => self.out.push_back(Output::Frame { conn, frame }),
            Err(why) => eprintln!("ipc-probe: {why}"),
        }
    }
}

impl Core for FakeCibServer {
    type Input = Input<NoJob>;
    type Output = Output<NoJob>;

    fn handle(&mut self, _: Now, input: Input<NoJob>) {
        match input {
            Input::Accepted { conn, service, peer } => {
                let client = self.clients.accepted(conn, &service, peer, &self.users);
                println!("accepted {} {}", client.user, client.privileged);
            }
            Input::Frame { conn, frame } => match self.clients.request(conn, &frame) {
                Ok(request) => self.request(conn, &request),
                Err(why) => println!("refused {why}"),
            },
            Input::Closed { conn, .. } => {
                self.clients.closed(conn);
                println!("closed");
            }
            Input::Stop => self.out.push_back(Output::Exit { code: 0 }),
            _ => {}
        }
    }

    fn handle_timeout(&mut self, _: Now) {}

    fn poll_output(&mut self) -> Option<Output<NoJob>> {
        self.out.pop_front()
    }

    fn poll_timeout(&self) -> Option<Mono> {
        None
    }
}

impl Recorded for FakeCibServer {
    fn redact(input: &Input<NoJob>, _: &mut Secrets) -> Record {
        edge::record(input, |never| match *never {})
    }

    fn restore(
        kind: &str,
        body: &[u8],
        elided: Option<Elided>,
    ) -> Result<Input<NoJob>, RecordError> {
        edge::restore_without_jobs(kind, body, elided)
    }
}

impl Daemon for FakeCibServer {
    type Jobs = NoJob;
}
