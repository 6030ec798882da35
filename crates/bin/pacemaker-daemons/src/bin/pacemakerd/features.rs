//! What this build is and can do, as scripts ask for it.

use std::process::ExitCode;

use ha_xml::{Document, EditError, Form};
use pcmk_daemon::initial_feature_set;

use crate::arguments::{Format, Output};

/// Of the XML of tools.
const API_VERSION: &str = "2.25";
/// By their names in the reference.
const FEATURES: &[&str] = &["cibsecrets", "corosync-ge-2", "monotonic", "ncurses", "systemd"];

const CANNOT_CREATE: u8 = 73;

/// Prints what `--version` asks for.
pub(crate) fn show_version(output: &Output) -> ExitCode {
    emit(output, &format!("Pacemaker {} ({})\n", initial_feature_set().release(), build()))
}

fn build() -> String {
    format!("Systole {}", env!("CARGO_PKG_VERSION"))
}

/// Prints what `--features` asks for.
pub(crate) fn show(output: &Output) -> ExitCode {
    match output.format {
        Format::Xml => emit(output, &xml(&output.request).unwrap_or_default()),
        Format::Text | Format::None => emit(output, &text()),
    }
}

/// With the format `none`, an output file is created but stays empty, as upstream's does.
fn emit(output: &Output, text: &str) -> ExitCode {
    let text = if output.format == Format::None { "" } else { text };
    let Some(file) = &output.file else {
        print!("{text}");
        return ExitCode::SUCCESS;
    };
    match std::fs::write(file, text) {
        Ok(()) => ExitCode::SUCCESS,
        Err(why) => {
            eprintln!("pacemakerd: cannot write {file}: {why}");
            ExitCode::from(CANNOT_CREATE)
        }
    }
}

fn text() -> String {
    let features = FEATURES.join(" ");
    let feature_set = initial_feature_set();
    let version = feature_set.release();
    format!("Pacemaker {version} (Build: {})\n Supporting v{feature_set}: {features}\n", build())
}

fn xml(request: &str) -> Result<String, EditError> {
    // Whoever calls chooses the words of the request: they are escaped.
    let mut head = Document::new("pacemaker-result")?;
    let root = head.root().id();
    head.set_attr(root, "api-version", API_VERSION)?;
    head.set_attr(root, "request", request)?;
    let head = head.to_text(Form::default());
    let head = head.strip_suffix("/>").unwrap_or(&head);
    let line = |feature: &&str| format!("      <feature>{feature}</feature>\n");
    let features: String = FEATURES.iter().map(line).collect();
    let (build, feature_set) = (build(), initial_feature_set());
    let version = feature_set.release();
    Ok(format!(
        "{head}>\n  <pacemakerd version=\"{version}\" build=\"{build}\" feature_set=\"{feature_set}\">\n    \
         <features>\n{features}    </features>\n  </pacemakerd>\n  \
         <status code=\"0\" message=\"OK\"/>\n</pacemaker-result>\n"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_forms_name_version_and_features() {
        let text = text();
        assert!(text.starts_with("Pacemaker 2.1.9 (Build: "), "{text}");
        assert!(text.contains("\n Supporting v3.19.6: cibsecrets "), "{text}");
        let xml = xml("pacemakerd -F <&").unwrap();
        assert!(Document::parse(xml.as_bytes()).is_ok(), "{xml}");
        assert!(xml.contains("<feature>systemd</feature>"), "{xml}");
        assert!(xml.contains("<status code=\"0\" message=\"OK\"/>"), "{xml}");
    }
}
