//! The files that make up a configuration. The caller reads them from disk.

/// A file's name and contents.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SourceFile {
    /// The name by which messages refer to the file.
    pub name: String,
    pub bytes: Vec<u8>,
}

/// corosync.conf and the files in the directories beside it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Files {
    /// corosync.conf.
    pub main: SourceFile,
    /// The regular files in `uidgid.d`.
    pub uidgid: Vec<SourceFile>,
    /// The regular files in `service.d`, which upstream reads only in version 1.x.
    pub service: Vec<SourceFile>,
}

impl Files {
    /// A configuration that consists of corosync.conf alone.
    pub fn main(name: impl Into<String>, bytes: impl Into<Vec<u8>>) -> Self {
        let main = SourceFile { name: name.into(), bytes: bytes.into() };
        Self { main, uidgid: Vec::new(), service: Vec::new() }
    }
}
