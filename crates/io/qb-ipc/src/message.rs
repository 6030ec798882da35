//! The layouts of the message headers, the handshake and the control file, with pure decoders.
//!
//! Header fields are aligned to eight bytes. All integers are in native byte order, which is
//! little-endian on every supported machine. A header's `size` is the length of the whole message.

use sansio::wire::{Malformed, Reader, Writer};

pub const REQUEST_HEADER_SIZE: usize = 16;
pub const RESPONSE_HEADER_SIZE: usize = 24;
pub const CONNECTION_REQUEST_SIZE: usize = 24;
pub const CONNECTION_RESPONSE_SIZE: usize = 12328;
/// The size of the control file of a SOCKET connection.
pub const CONTROL_SIZE: usize = 24;

/// The ID of both handshake messages (`QB_IPC_MSG_AUTHENTICATE`).
pub(crate) const ID_AUTHENTICATE: i32 = -1;
/// The ID with which old clients announce a disconnect (`QB_IPC_MSG_DISCONNECT`).
pub(crate) const ID_DISCONNECT: i32 = -3;
const NAME_SIZE: usize = 4096;
/// The `size` fields in the headers of the handshake messages.
const REQUEST_SIZE_FIELD: i32 = 24;
const RESPONSE_SIZE_FIELD: i32 = 12328;

/// libqb's `qb_ipc_request_header`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RequestHeader {
    /// The message ID. Negative IDs are reserved for libqb.
    pub id: i32,
    /// The length of the whole message in bytes, as the sender claims it.
    pub size: i32,
}

/// libqb's `qb_ipc_response_header`, which precedes responses and events.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ResponseHeader {
    pub id: i32,
    /// The length of the whole message in bytes, as the sender claims it.
    pub size: i32,
    /// An error code that the application defines.
    pub error: i32,
}

/// The first message of the handshake, from the client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ConnectionRequest {
    /// The requested maximum length of a message in bytes, including its header.
    pub max_msg_size: u32,
}

/// The second message of the handshake, from the server.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ConnectionResponse {
    /// 0, or a negative error number. After an error, the other fields are meaningless.
    pub error: i32,
    /// The connection type: 0 for SOCKET, 1 for SHM.
    pub kind: i32,
    /// The maximum length of a message on each channel in bytes, including its header.
    pub max_msg_size: u32,
    /// The server's identifier of the connection.
    pub cookie: u64,
    /// SHM: the name of the request ring buffer. SOCKET: the path of the control file.
    pub request: String,
    /// SHM: the name of the response ring buffer. SOCKET: the prefix of the four socket names.
    pub response: String,
    /// SHM: the name of the event ring buffer. SOCKET: empty.
    pub event: String,
}

/// One channel's record in the control file.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Control {
    /// Messages sent and not yet received.
    pub sent: i32,
    /// The flow control level, 0 to 2. Only that of the request channel is used.
    pub flow_control: i32,
}

/// Decodes a request's header. Only the length of `bytes` is checked.
pub fn decode_request_header(bytes: &[u8]) -> Result<RequestHeader, Malformed> {
    let mut r = Reader::new(bytes);
    Ok(RequestHeader { id: field(&mut r, "a message id")?, size: field(&mut r, "a size")? })
}

/// Decodes the header of a response or event. Only the length of `bytes` is checked.
pub fn decode_response_header(bytes: &[u8]) -> Result<ResponseHeader, Malformed> {
    let mut r = Reader::new(bytes);
    let id = field(&mut r, "a message id")?;
    let size = field(&mut r, "a size")?;
    Ok(ResponseHeader { id, size, error: field(&mut r, "an error")? })
}

/// Splits a received request into its ID and body. The size in the header must cover the header,
/// and must not exceed `max` or the received length. Any bytes beyond it are ignored.
pub fn decode_request(bytes: &[u8], max: usize) -> Result<(i32, &[u8]), Malformed> {
    let header = decode_request_header(bytes)?;
    let end = checked_size(header.size, REQUEST_HEADER_SIZE, bytes.len().min(max))?;
    Ok((header.id, &bytes[REQUEST_HEADER_SIZE..end]))
}

/// Splits a received response or event, with the same checks as [`decode_request`].
pub fn decode_response(bytes: &[u8], max: usize) -> Result<(ResponseHeader, &[u8]), Malformed> {
    let header = decode_response_header(bytes)?;
    let end = checked_size(header.size, RESPONSE_HEADER_SIZE, bytes.len().min(max))?;
    Ok((header, &bytes[RESPONSE_HEADER_SIZE..end]))
}

/// Decodes a connection request, which must fill `bytes` exactly.
pub fn decode_connection_request(bytes: &[u8]) -> Result<ConnectionRequest, Malformed> {
    let mut r = Reader::new(bytes);
    expect(&mut r, ID_AUTHENTICATE, "the id of a connection request")?;
    expect(&mut r, REQUEST_SIZE_FIELD, "the size of a connection request")?;
    let max_msg_size = r.u32("the maximum message size")?;
    r.take(4, "padding")?;
    r.end()?;
    Ok(ConnectionRequest { max_msg_size })
}

/// Decodes a connection response. If `error` is zero, the connection type must be valid and the
/// names must be NUL-terminated.
pub fn decode_connection_response(bytes: &[u8]) -> Result<ConnectionResponse, Malformed> {
    let mut r = Reader::new(bytes);
    expect(&mut r, ID_AUTHENTICATE, "the id of a connection response")?;
    expect(&mut r, RESPONSE_SIZE_FIELD, "the size of a connection response")?;
    let mut response =
        ConnectionResponse { error: field(&mut r, "an error")?, ..ConnectionResponse::default() };
    response.kind = r.i32("a connection type")?;
    response.max_msg_size = r.u32("the maximum message size")?;
    response.cookie = r.u64("a cookie")?;
    if response.error != 0 {
        r.take(3 * NAME_SIZE, "three names")?;
        r.end()?;
        return Ok(response);
    }
    if !(0..=1).contains(&response.kind) {
        return Err(r.refuse("connection type 0 or 1"));
    }
    response.request = name(&mut r)?;
    response.response = name(&mut r)?;
    response.event = name(&mut r)?;
    r.end()?;
    Ok(response)
}

/// Decodes the control file's records for requests, responses and events.
pub fn decode_control(bytes: &[u8]) -> Result<[Control; 3], Malformed> {
    let mut r = Reader::new(bytes);
    let mut records = [Control::default(); 3];
    for record in &mut records {
        record.sent = r.i32("a count")?;
        record.flow_control = r.i32("a flow control level")?;
    }
    r.end()?;
    Ok(records)
}

/// The header of a request with a body of `body_len` bytes.
pub(crate) fn request_header(id: i32, body_len: usize) -> [u8; REQUEST_HEADER_SIZE] {
    let mut bytes = [0; REQUEST_HEADER_SIZE];
    bytes[..4].copy_from_slice(&id.to_ne_bytes());
    bytes[8..12].copy_from_slice(&total_size(REQUEST_HEADER_SIZE, body_len).to_ne_bytes());
    bytes
}

/// The header of a response or event with a body of `body_len` bytes.
pub(crate) fn response_header(id: i32, error: i32, body_len: usize) -> [u8; RESPONSE_HEADER_SIZE] {
    let mut bytes = [0; RESPONSE_HEADER_SIZE];
    bytes[..4].copy_from_slice(&id.to_ne_bytes());
    bytes[8..12].copy_from_slice(&total_size(RESPONSE_HEADER_SIZE, body_len).to_ne_bytes());
    bytes[16..20].copy_from_slice(&error.to_ne_bytes());
    bytes
}

pub(crate) fn encode_connection_request(request: ConnectionRequest) -> Vec<u8> {
    let mut w = Writer::new();
    w.i32(ID_AUTHENTICATE).i32(0).i32(REQUEST_SIZE_FIELD).i32(0);
    w.u32(request.max_msg_size).u32(0);
    w.finish()
}

/// Encodes a connection response. Names are truncated to fit their fields.
pub(crate) fn encode_connection_response(response: &ConnectionResponse) -> Vec<u8> {
    let mut w = Writer::new();
    w.i32(ID_AUTHENTICATE).i32(0).i32(RESPONSE_SIZE_FIELD).i32(0);
    w.i32(response.error).i32(0);
    w.i32(response.kind).u32(response.max_msg_size).u64(response.cookie);
    for name in [&response.request, &response.response, &response.event] {
        let mut field = [0; NAME_SIZE];
        let len = name.len().min(NAME_SIZE - 1);
        field[..len].copy_from_slice(&name.as_bytes()[..len]);
        w.raw(&field);
    }
    w.finish()
}

/// The NUL-terminated string in a fixed-length field.
pub(crate) fn text_field(field: &[u8]) -> Option<&str> {
    let end = field.iter().position(|b| *b == 0)?;
    std::str::from_utf8(&field[..end]).ok()
}

fn name(r: &mut Reader<'_>) -> Result<String, Malformed> {
    let field = r.take(NAME_SIZE, "a name")?;
    text_field(field).map(str::to_string).ok_or(r.refuse("a NUL-terminated name"))
}

/// Reads a 32-bit field and the padding that aligns the next one to eight bytes.
fn field(r: &mut Reader<'_>, wanted: &'static str) -> Result<i32, Malformed> {
    let value = r.i32(wanted)?;
    r.take(4, "padding")?;
    Ok(value)
}

fn expect(r: &mut Reader<'_>, value: i32, wanted: &'static str) -> Result<(), Malformed> {
    if field(r, wanted)? == value { Ok(()) } else { Err(r.refuse(wanted)) }
}

fn checked_size(claimed: i32, min: usize, max: usize) -> Result<usize, Malformed> {
    match usize::try_from(claimed) {
        Ok(size) if (min..=max).contains(&size) => Ok(size),
        _ => Err(Malformed { at: 8, wanted: "a size that fits the message" }),
    }
}

fn total_size(header: usize, body_len: usize) -> i32 {
    i32::try_from(header + body_len).expect("senders check the length against the channel's bound")
}

#[cfg(test)]
mod tests;
