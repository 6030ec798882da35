//! Integration tests of `pcmk-client`.

mod cib;
mod cib_files;
