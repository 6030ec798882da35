//! Finds out which IPC header the upstream daemons on this machine would expect [IPC-5].
//!
//! The client sends the first message, and no request is valid with both headers. Systole's daemons
//! accept both, so a client uses the header of the installed libcrmcommon.

use std::path::Path;
use std::sync::OnceLock;

use messaging::ipc::HeaderFormat;

/// The soname of libcrmcommon in all releases of Pacemaker 3.0.
const SONAME: &str = "libcrmcommon.so.68";

/// The header for connections that this process opens. `SYSTOLE_IPC_HEADER` overrides it.
pub fn header_format() -> HeaderFormat {
    static HEADER: OnceLock<HeaderFormat> = OnceLock::new();
    *HEADER.get_or_init(|| match std::env::var("SYSTOLE_IPC_HEADER").as_deref() {
        Ok("classic") => HeaderFormat::Classic,
        Ok("multipart") => HeaderFormat::Multipart,
        _ => installed_library().map_or(HeaderFormat::Classic, |file| format_of_library(&file)),
    })
}

/// The name of the file that the soname's symbolic link points to.
fn installed_library() -> Option<String> {
    let multiarch = format!("/usr/lib/{}-linux-gnu", std::env::consts::ARCH);
    let directories = ["/usr/local/lib", "/usr/lib64", &multiarch, "/usr/lib"];
    let target = directories.iter().find_map(|it| Path::new(it).join(SONAME).read_link().ok())?;
    Some(target.file_name()?.to_string_lossy().into_owned())
}

/// The header that a libcrmcommon with this file name expects. The number after the soname is 0 in
/// Pacemaker 3.0.0, the last release with the classic header.
fn format_of_library(file: &str) -> HeaderFormat {
    if file.starts_with(&format!("{SONAME}.0.")) {
        HeaderFormat::Classic
    } else {
        HeaderFormat::Multipart
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_header_changed_in_pacemaker_3_0_1() {
        assert_eq!(format_of_library("libcrmcommon.so.68.0.0"), HeaderFormat::Classic);
        assert_eq!(format_of_library("libcrmcommon.so.68.1.0"), HeaderFormat::Multipart);
        assert_eq!(format_of_library("libcrmcommon.so.68.2.1"), HeaderFormat::Multipart);
    }
}
