//! The output of `--version` and `--features`.

use std::process::ExitCode;

use ha_xml::{Document, EditError, Form};
use pcmk_daemon::initial_feature_set;
use pcmk_types::build_defaults;

use crate::arguments::{Format, OutputOptions};

/// The version of the schema for the XML output of tools.
const API_VERSION: &str = "2.25";
/// The build features, under upstream's names, and whether this build has them.
const FEATURES: &[(&str, bool)] = &[
    ("cibsecrets", true),
    ("corosync-ge-2", true),
    ("default-concurrent-fencing", build_defaults::CONCURRENT_FENCING),
    ("default-resource-stickiness", build_defaults::RESOURCE_STICKINESS.is_some()),
    ("default-sbd-sync", build_defaults::SBD_SYNC),
    ("monotonic", true),
    ("ncurses", true),
    ("systemd", true),
];

const EXIT_CANNOT_CREATE: u8 = 73;

pub(crate) fn show_version(output: &OutputOptions) -> ExitCode {
    emit(output, &pcmk_daemon::version())
}

fn build() -> String {
    format!("Systole {}", cli_help::RELEASE)
}

pub(crate) fn show_features(output: &OutputOptions) -> ExitCode {
    match output.format {
        Format::Xml => emit(output, &xml(&output.request).unwrap_or_default()),
        Format::Text | Format::None => emit(output, &text()),
    }
}

/// Writes the text to the output file or to stdout. With the format `none`, an output file is
/// created but stays empty, as upstream's does.
fn emit(output: &OutputOptions, text: &str) -> ExitCode {
    let text = if output.format == Format::None { "" } else { text };
    let Some(file) = &output.file else {
        print!("{text}");
        return ExitCode::SUCCESS;
    };
    match std::fs::write(file, text) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("pacemakerd: cannot write {file}: {error}");
            ExitCode::from(EXIT_CANNOT_CREATE)
        }
    }
}

fn features() -> impl Iterator<Item = &'static str> {
    FEATURES.iter().filter_map(|(name, is_present)| is_present.then_some(*name))
}

fn text() -> String {
    let features = features().collect::<Vec<_>>().join(" ");
    let feature_set = initial_feature_set();
    let version = feature_set.release();
    format!("Pacemaker {version} (Build: {})\n Supporting v{feature_set}: {features}\n", build())
}

fn xml(request: &str) -> Result<String, EditError> {
    // The request is arbitrary text from the command line, so it must be escaped.
    let mut start_tag = Document::new("pacemaker-result")?;
    let root = start_tag.root().id();
    start_tag.set_attr(root, "api-version", API_VERSION)?;
    start_tag.set_attr(root, "request", request)?;
    let start_tag = start_tag.to_text(Form::default());
    let start_tag = start_tag.strip_suffix("/>").unwrap_or(&start_tag);
    let line = |feature: &str| format!("      <feature>{feature}</feature>\n");
    let features: String = features().map(line).collect();
    let (build, feature_set) = (build(), initial_feature_set());
    let version = feature_set.release();
    Ok(format!(
        "{start_tag}>\n  <pacemakerd version=\"{version}\" build=\"{build}\" feature_set=\"{feature_set}\">\n    \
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
