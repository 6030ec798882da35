//! `cibadmin`: queries and changes of the CIB.
//!
//! Options, messages and exit statuses are those of Pacemaker 2.1.5. `--output-as` is that of
//! Pacemaker 3.0.2.

mod access;
mod options;

use std::time::Duration;

use ha_xml::xpath::XPath;
use ha_xml::{Document, Escaping, Form, NodeRef, digest, patchset};
use pcmk_proto::cib::{Call, CallOptions, Reply};
use pcmk_types::FeatureSet;
use pcmk_types::codes::{ExitCode, LegacyCode, ReturnCode};

use crate::attributes::ENXIO;
use crate::cib_source::CibSource;
use crate::common;
use crate::output::{Format, Output};
use crate::print::print_error;
use crate::schemas::{self, Verdict};
use ha_xml::Element;
use options::{Asked, OutputOptions, Request};

pub(crate) fn run(called: &str, args: &[String]) -> ExitCode {
    let mut wanted = OutputOptions::default();
    let asked = match options::read(called, args, &mut wanted) {
        Ok(asked) => asked,
        Err(code) => return code,
    };
    let request = common::request(called, args);
    let mut output = match Output::open(wanted.format.as_deref(), wanted.to.as_deref(), request) {
        Ok(output) => output,
        Err(why) => {
            print_error(&format!("cibadmin: {why}\n"));
            return ExitCode::ERROR;
        }
    };
    output.use_newest_api();
    let (Ok(code) | Err(code)) = act(&mut output, &asked, &wanted);
    output.finish(code)
}

/// Acts on a command line; an error is a status that the tool has ended with.
fn act(out: &mut Output, asked: &Asked, wanted: &OutputOptions) -> Result<ExitCode, ExitCode> {
    let request = match asked {
        Asked::Version { extended: false } => {
            common::report_version(out);
            return Ok(ExitCode::OK);
        }
        Asked::Version { extended: true } => {
            out.text(&format!("Pacemaker {} (Build: {}):\n", common::release(), common::BUILD));
            return Ok(ExitCode::OK);
        }
        Asked::Empty(schema) => {
            let empty = schemas::empty_cib(1, schema.as_deref());
            let empty = empty.map_err(|why| fail(out, ExitCode::SOFTWARE, &why.to_string()))?;
            out.embedded("output", &empty.to_text(Form::FORMATTED));
            return Ok(ExitCode::OK);
        }
        Asked::Request(request) => request,
    };
    if request.dangerous && !request.force {
        let what = "cibadmin: The supplied command is considered dangerous. To prevent \
                    accidental destruction of the cluster, the --force flag is required in order \
                    to proceed.";
        return Err(fail(out, ExitCode::UNSAFE, what));
    }
    if request.input.is_none() && request.needs_input() && wanted.follows_3_0_2() {
        let why = "cibadmin: This command needs input: use --xml-file, --xml-text or --xml-pipe";
        return Err(fail(out, ExitCode::USAGE, why));
    }
    let input = request.input.as_ref().map(|origin| {
        origin.read().map_err(|why| {
            let code = if wanted.follows_3_0_2() { ExitCode::DATAERR } else { ExitCode::CONFIG };
            out.error(&format!("Couldn't parse input from {}.", request.input_name()));
            fail(out, code, &format!("cibadmin: {why}"))
        })
    });
    let input = input.transpose()?;
    match request.operation {
        "md5-sum" | "md5-sum-versioned" => digest_of(out, request.operation, input.as_ref()),
        _ => on_cib(out, request, input),
    }
}

fn fail(out: &mut Output, code: ExitCode, why: &str) -> ExitCode {
    out.error(why);
    code
}

/// `--md5-sum`, `--md5-sum-versioned`: the number alone on standard output.
fn digest_of(out: &mut Output, kind: &str, input: Option<&Document>) -> Result<ExitCode, ExitCode> {
    let missing = "Please supply XML to process with -X, -x or -p";
    let input = input.ok_or_else(|| fail(out, ExitCode::USAGE, missing))?.root();
    // Pacemaker 3 has only one digest format, even for a fragment without a feature set.
    let assumed =
        || Some(crate::cib_source::feature_set("cibadmin")).filter(|it| it.has_tools_of_3_0_0());
    let level = input
        .attr("crm_feature_set")
        .map(str::to_owned)
        .or_else(|| assumed().map(|it| it.to_string()));
    let level = level.as_deref();
    let feature_set = FeatureSet::parse_or_zero(level);
    let escaping = Escaping::of(feature_set);
    let (label, digest) = if kind == "md5-sum" {
        let label = (!feature_set.has_tools_of_3_0_2()).then(|| "Digest: ".to_owned());
        (label, digest::v1(input, escaping))
    } else {
        let label = format!("Versioned ({}) digest: ", level.unwrap_or("(null)"));
        let label = (!feature_set.has_tools_of_3_0_0()).then_some(label);
        (label, patchset::digest_for(input, level, escaping))
    };
    if let Some(label) = label.filter(|_| out.format() == Format::Text) {
        print_error(&label);
    }
    out.line(&digest);
    out.element(Element::new("md5-sum").with("digest", digest));
    Ok(ExitCode::OK)
}

fn on_cib(
    out: &mut Output,
    request: &Request,
    mut input: Option<Document>,
) -> Result<ExitCode, ExitCode> {
    // The user of --show-access is looked at, not looked through.
    let (user, looked_at) = match (request.access, &request.input) {
        (Some(_), None) => (None, Some(access::user(out, request)?)),
        _ => (request.user.as_deref(), request.user.as_deref()),
    };
    let mut cib = CibSource::open("cibadmin").map_err(|code| {
        fail(out, ExitCode::OK, &format!("Could not connect to the CIB: {}", code.text()));
        let code = code.modern().exit();
        fail(out, code, "Init failed, could not perform requested operations")
    })?;
    cib.set_timeout(Duration::from_secs(request.timeout_s.into()));
    if request.operation == "cib_replace" {
        complete(input.as_mut()).map_err(|why| fail(out, ExitCode::SOFTWARE, &why.to_string()))?;
    }
    let call = Call {
        host: request.host.as_deref(),
        section: request.section.as_deref(),
        data: input.as_ref().map(Document::root),
        options: request.options,
        user,
        ..Call::new(request.operation)
    };
    let reply = cib.call(call);
    if reply.code.0 < 0 && request.options.contains(CallOptions::XPATH) {
        explain_xpath(out, request, reply.code.modern(), cib.is_live());
    }
    let mut code = if cib.answers_later(request.options) {
        tell_event(out, request, &reply)
    } else {
        let code = tell_result(out, request, &reply, &mut cib, call);
        match (request.access, reply.output()) {
            (Some(how), Some(output)) => access::show(out, how, looked_at, output)?,
            (None, Some(output)) => print_output(out, request, output),
            (_, None) => {}
        }
        code
    };
    if let Err(why) = cib.finish() {
        code = if code == ExitCode::OK { why.modern().exit() } else { code };
    }
    Ok(code)
}

/// Prints what is wrong with the XPath of a failed request. The CIB manager sends
/// only a code, and "no match" is also the code for an invalid expression.
fn explain_xpath(out: &mut Output, request: &Request, code: ReturnCode, is_live: bool) {
    const EINVAL: ReturnCode = ReturnCode(22);
    let removes = matches!(request.operation, "cib_delete" | "cib_replace");
    let why = match XPath::parse(request.section.as_deref().unwrap_or_default()) {
        Err(error) if is_live || code == ENXIO => format!("invalid XPath: {error}"),
        Ok(xpath) if is_live && removes && code == EINVAL && !xpath.selects_only_elements() => {
            "only elements can be deleted or replaced, not attributes, text or comments".to_owned()
        }
        Ok(_) | Err(_) => return,
    };
    out.error(&format!("cibadmin: {why}"));
}

/// A whole CIB that replaces the other has a status, if an empty one.
fn complete(input: Option<&mut Document>) -> Result<(), ha_xml::EditError> {
    match input {
        Some(input) if input.root().is("cib") && input.root().child("status").is_none() => {
            let root = input.root().id();
            input.add_element(root, "status").map(drop)
        }
        _ => Ok(()),
    }
}

/// What libcib's tools say of an answer that came as an event.
fn tell_event(out: &mut Output, request: &Request, reply: &Reply) -> ExitCode {
    let code = reply.code.modern();
    if code == ReturnCode::SCHEMA_UNCHANGED {
        return tell_unchanged(out);
    }
    if code != ReturnCode::OK {
        out.error(&format!("Call {} failed: {}", request.operation, code.text()));
    }
    if let Some(output) = reply.output() {
        print_output(out, request, output);
    }
    code.exit()
}

/// What they say of one that came at once.
fn tell_result(
    out: &mut Output,
    request: &Request,
    reply: &Reply,
    cib: &mut CibSource,
    call: Call<'_>,
) -> ExitCode {
    let code = reply.code.modern();
    let upgrades = request.operation == "cib_upgrade";
    if reply.code.0 >= 0 {
        return ExitCode::OK;
    }
    if code == ReturnCode::SCHEMA_UNCHANGED && upgrades {
        return tell_unchanged(out);
    }
    let what = if out.is_xml() { "cibadmin: CIB API call" } else { "Call" };
    out.error(&format!("{what} failed: {}", code.text()));
    if code == ReturnCode::SCHEMA_VALIDATION && upgrades {
        let query = Call { data: None, section: None, ..call };
        tell_upgrade(out, cib.call(Call { operation: "cib_query", ..query }));
    } else if code == ReturnCode::SCHEMA_VALIDATION
        && let Some(refused) = reply.output()
        && let Verdict::Invalid(violations) = schemas::judge(&Document::from_node(refused))
    {
        violations.iter().for_each(|violation| out.error(&violation.to_string()));
    }
    code.exit()
}

fn tell_unchanged(out: &mut Output) -> ExitCode {
    out.info(&format!("Upgrade unnecessary: {}", ReturnCode::SCHEMA_UNCHANGED.text()));
    ExitCode::OK
}

/// Why a CIB cannot be upgraded.
fn tell_upgrade(out: &mut Output, reply: Reply) {
    let (code, cib) = (reply.code, reply.into_output());
    let Some(mut cib) = cib.filter(|_| code == LegacyCode(0)) else { return };
    let newest = schemas::newest_for(cib.root());
    if let Err(why) = schema::upgrade(&mut cib, newest) {
        out.error(&format!("cibadmin: {why}"));
    }
}

/// With `--node-path` the ids of what was found, else the XML.
fn print_output(out: &mut Output, request: &Request, output: NodeRef<'_>) {
    if out.is_xml() || !request.options.contains(CallOptions::XPATH_ADDRESS) {
        return out.embedded("output", &output.to_text(Form::FORMATTED));
    }
    if output.name().eq_ignore_ascii_case("xpath-query") {
        output.elements().for_each(|found| print_output(out, request, found));
    } else if let Some(id) = output.xml_id() {
        out.line(id);
    }
}
