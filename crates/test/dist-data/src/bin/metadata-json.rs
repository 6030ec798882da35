//! `metadata-json FILE`: prints the OCF metadata in a file as JSON.
//!
//! `cargo xtask dist` runs this program instead of linking `agents`, so that xtask still
//! builds when the product does not.

use std::error::Error;
use std::path::Path;
use std::process::ExitCode;
use std::{env, fs};

use agents::{Action, Metadata, Parameter, ParsedMetadata, Standard};
use serde_json::{Value, json};

fn main() -> ExitCode {
    let args: Vec<_> = env::args_os().skip(1).collect();
    let [file] = args.as_slice() else {
        eprintln!("usage: metadata-json FILE");
        return ExitCode::from(2);
    };
    match convert_file(Path::new(file)) {
        Ok(metadata) => {
            println!("{metadata}");
            ExitCode::SUCCESS
        }
        Err(error) => {
            eprintln!("metadata-json: {}: {error}", file.display());
            ExitCode::FAILURE
        }
    }
}

fn convert_file(file: &Path) -> Result<Value, Box<dyn Error>> {
    convert(&fs::read_to_string(file)?)
}

/// The reader repairs malformed metadata, but the metadata that we ship must not need that.
fn convert(xml: &str) -> Result<Value, Box<dyn Error>> {
    let ParsedMetadata { metadata, warnings: complaints } = Metadata::parse(Standard::Ocf, xml)?;
    if !complaints.is_empty() {
        return Err(complaints.join("; ").into());
    }
    let parameters: Vec<Value> = metadata.parameters.iter().map(parameter).collect();
    let actions: Vec<Value> = metadata.actions.iter().map(action).collect();
    Ok(json!({
        "shortdesc": metadata.shortdesc,
        "longdesc": metadata.longdesc,
        "parameters": parameters,
        "actions": actions,
    }))
}

fn parameter(parameter: &Parameter) -> Value {
    json!({
        "name": parameter.name,
        "shortdesc": parameter.shortdesc,
        "longdesc": parameter.longdesc,
        "type": parameter.kind,
        "options": parameter.options,
        "default": parameter.default,
        "required": parameter.required,
        "reloadable": parameter.reloadable,
        "deprecated": parameter.deprecated,
    })
}

fn action(action: &Action) -> Value {
    json!({
        "name": action.name,
        "timeout": action.timeout,
        "interval": action.interval,
        "role": action.role,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const XML: &str = "<resource-agent name='web'><version>1.1</version>\
        <shortdesc>A &amp; B</shortdesc><parameters><parameter name='port' required='1'>\
        <content type='integer' default='80'/></parameter></parameters>\
        <actions><action name='start' timeout='20s'/></actions></resource-agent>";

    #[test]
    fn parameters_and_actions_are_converted() {
        let metadata = convert(XML).unwrap();
        assert_eq!(metadata["shortdesc"], "A & B");
        assert_eq!(metadata["parameters"][0]["default"], "80");
        assert_eq!(metadata["parameters"][0]["required"].as_bool(), Some(true));
        assert_eq!(metadata["actions"][0]["timeout"], "20s");
    }

    #[test]
    fn metadata_that_needs_repair_is_rejected() {
        assert!(convert(XML.trim_end_matches("</resource-agent>")).is_err());
    }
}
