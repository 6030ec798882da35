//! The content of a saved input: the formatted CIB, compressed with bzip2.

use ha_xml::{Document, Form, NodeRef};

use crate::Blocks;
use crate::request::request_cib;

/// The largest bzip2 block size that is used, in units of [`BLOCK_UNIT_BYTES`]. This and the work
/// factor are upstream's values.
const MAX_BLOCK_SIZE: u32 = 5;
const BLOCK_UNIT_BYTES: usize = 100_000;
const WORK_FACTOR: u32 = 30;
/// A CIB with more XML nodes is compressed after the reply. Compression takes several times as long
/// as the calculation, which for a smaller CIB is still only milliseconds.
const MAX_SMALL_NODES: usize = 500;
/// A shorter input is compressed as a whole, which gives a smaller file.
const MIN_SPLIT_BYTES: usize = 500_000;

/// Produces the content of an input's file from the CIB and the time of the calculation.
pub type InputEncoder = fn(Document, i64, &mut Blocks) -> Vec<u8>;

/// A job that compresses a large input.
#[derive(Clone, Debug)]
pub struct Compression {
    pub(crate) request: Document,
    /// The time of the calculation, in seconds since the epoch.
    pub(crate) date: i64,
    pub(crate) encode: InputEncoder,
    /// The blocks of the previous large input.
    pub(crate) blocks: Blocks,
}

impl PartialEq for Compression {
    fn eq(&self, other: &Self) -> bool {
        self.date == other.date && self.request.same_as(&other.request)
    }
}

impl Compression {
    pub(crate) fn run(&self) -> (Vec<u8>, Blocks) {
        let mut blocks = self.blocks.clone();
        let cib = request_cib(self.request.root()).map(Document::sharing_node);
        (cib.map(|cib| (self.encode)(cib, self.date, &mut blocks)).unwrap_or_default(), blocks)
    }
}

pub(crate) fn is_small(cib: NodeRef<'_>) -> bool {
    cib.descendants().nth(MAX_SMALL_NODES).is_none()
}

pub(crate) fn file_content(mut cib: Document, date: i64, blocks: &mut Blocks) -> Vec<u8> {
    let root = cib.root().id();
    // This cannot fail for a CIB within the size limits.
    let _ = cib.set_attr(root, "execution-date", &date.to_string());
    let text = cib.to_text(Form::FORMATTED).into_bytes();
    if text.len() < MIN_SPLIT_BYTES { compressed(&text) } else { blocks.compress(&text) }
}

/// The smallest block size that holds the whole text. libbzip2 initializes the memory of a full
/// block, which takes longer than scheduling a small cluster. Its run-length encoding can enlarge
/// the text by a quarter before the block is sorted.
fn block_size(len: usize) -> u32 {
    // libbzip2 also leaves the last few bytes of a block unused.
    let steps = (len + len / 4 + 64) / BLOCK_UNIT_BYTES + 1;
    u32::try_from(steps).map_or(MAX_BLOCK_SIZE, |steps| steps.min(MAX_BLOCK_SIZE))
}

pub(crate) fn compressed(text: &[u8]) -> Vec<u8> {
    const STEP: usize = 64 * 1024;
    let mut out = Vec::with_capacity(text.len() / 8 + STEP);
    let block = bzip2::Compression::new(block_size(text.len()));
    let mut stream = bzip2::Compress::new(block, WORK_FACTOR);
    let mut done = 0;
    loop {
        let before = stream.total_in();
        let status = stream.compress_vec(&text[done..], &mut out, bzip2::Action::Finish);
        done += usize::try_from(stream.total_in() - before).unwrap_or(usize::MAX);
        match status {
            Ok(bzip2::Status::StreamEnd) => return out,
            Ok(_) => out.reserve(STEP),
            Err(error) => unreachable!("bzip2 refuses to finish a stream: {error}"),
        }
    }
}
