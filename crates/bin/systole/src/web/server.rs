//! Accepts HTTP connections, and limits what one client can hold.

use std::collections::VecDeque;
use std::convert::Infallible;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinHandle;

use super::routes::Site;

const CONNECTIONS_MAX: usize = 128;
/// A connection carries one request, and has this long to send it and read the response.
const CONNECTION_TIME: Duration = Duration::from_secs(15);
const HEADER_MAX: usize = 16 << 10;

pub(super) async fn serve(listener: std::net::TcpListener, site: Arc<Site>) -> io::Result<()> {
    listener.set_nonblocking(true)?;
    let listener = TcpListener::from_std(listener)?;
    let mut open: VecDeque<JoinHandle<()>> = VecDeque::new();
    loop {
        let Ok((stream, _)) = listener.accept().await else {
            // The process is out of descriptors or memory, or the client has gone.
            tokio::time::sleep(Duration::from_millis(50)).await;
            continue;
        };
        open.retain(|task| !task.is_finished());
        // Refusing the newest connection would let idle ones lock everyone else out.
        open.drain(..usize::from(open.len() >= CONNECTIONS_MAX)).for_each(|oldest| oldest.abort());
        open.push_back(tokio::spawn(respond(stream, Arc::clone(&site))));
        tokio::task::yield_now().await;
    }
}

async fn respond(stream: TcpStream, site: Arc<Site>) {
    let Ok(local) = stream.local_addr() else { return };
    let service = service_fn(move |request| {
        std::future::ready(Ok::<_, Infallible>(site.respond(local.ip(), &request)))
    });
    let mut builder = http1::Builder::new();
    builder.keep_alive(false).half_close(true).max_buf_size(HEADER_MAX);
    // A failed connection concerns only its client, and logging it would let clients fill the log.
    let _ = tokio::time::timeout(
        CONNECTION_TIME,
        builder.serve_connection(TokioIo::new(stream), service),
    )
    .await;
}
