//! `systole check --migration`: collects the evidence on a node that may run either stack.

use std::path::{Path, PathBuf};
use std::time::Duration;

use inspect::audit::{MigrationEvidence, MigrationReport, Replay};
use pcmk_client::local_agents::{self, ProgramInvocation};
use pcmk_types::FeatureSet;
use sansio::edge::ChildEvent;

use crate::arguments::Args;
use crate::inspect::{InspectError, cib, facts, peers, questions, saved_inputs, settings};

const STORED_CIB: &str = "/var/lib/pacemaker/cib/cib.xml";
const SIMULATOR: &str = "/usr/sbin/crm_simulate";
const SIMULATION_TIMEOUT: Duration = Duration::from_secs(120);
/// How long the saved inputs are replayed without `--timeout`.
const REPLAY_TIME: Duration = Duration::from_secs(60);

pub(super) fn check(args: &Args) -> Result<MigrationReport, InspectError> {
    let file = cib::chosen_file(args);
    let mut evidence = MigrationEvidence {
        corosync_major: upstream_version("/usr/sbin/corosync", "-v", "version '")
            .and_then(|version| version.split('.').next()?.parse().ok()),
        installed_feature_set: upstream_version(
            "/usr/sbin/pacemakerd",
            "--features",
            "Supporting v",
        )
        .map(|version| FeatureSet::parse(&version)),
        ..MigrationEvidence::default()
    };
    let (conf, inputs) = if file.is_some() || !args.corosync_confs.is_empty() {
        evidence.cib = file.as_deref().map(cib::read_unconverted).transpose()?;
        (args.corosync_confs.first().cloned(), Vec::from_iter(file))
    } else {
        (Some(settings::corosync_conf_path()), add_this_node(&mut evidence)?)
    };
    match conf {
        Some(path) => {
            // A file that cannot be read is no finding about its content.
            settings::text(&path)?;
            let parsed = settings::corosync_conf(&path).map_err(|error| error.to_string());
            evidence.corosync = Some(parsed.map(|it| facts::corosync(&it, peers::random())));
        }
        None => evidence.not_checked.push("corosync.conf: add --corosync-conf".into()),
    }
    replay(&mut evidence, &inputs, args.timeout.unwrap_or(REPLAY_TIME))?;
    Ok(evidence.check())
}

/// Adds this node's CIB and environment file, and returns its saved inputs, the newest first.
fn add_this_node(evidence: &mut MigrationEvidence) -> Result<Vec<PathBuf>, InspectError> {
    questions::require_privilege()?;
    evidence.not_checked.push("the files of the other nodes: run this check on each node".into());
    let live = cib::live();
    if live.is_err() && Path::new(STORED_CIB).try_exists().is_ok_and(|exists| !exists) {
        evidence.not_checked.push("Pacemaker: this node has no CIB".into());
        return Ok(Vec::new());
    }
    evidence.cib = Some(live.or_else(|_| cib::read_xml(STORED_CIB.as_ref()))?);
    if let Some(path) = settings::environment_path("pacemaker") {
        let variables = settings::environment(&path)?;
        let pairs = Vec::from_iter(variables.iter().map(|(name, value)| (&**name, &**value)));
        let environment = pcmk_daemon::Environment::from_pairs(&pairs);
        evidence.ignored_variables = pcmk_daemon::ignored_settings(&environment);
    }
    let inputs = saved_inputs::newest_first(Path::new(schedulerd::INPUT_DIR))?;
    Ok(inputs.into_iter().map(|(_, file)| file).collect())
}

/// The version that follows `label` in a program's output, unless the program is Systole's.
fn upstream_version(program: &str, option: &str, label: &str) -> Option<String> {
    let output = facts::output_of(program, &[option]).filter(|it| !it.contains("Systole"))?;
    let rest = output.split_once(label)?.1;
    Some(rest.chars().take_while(|it| it.is_ascii_digit() || *it == '.').collect())
}

fn replay(
    evidence: &mut MigrationEvidence,
    inputs: &[PathBuf],
    limit: Duration,
) -> Result<(), InspectError> {
    let MigrationEvidence { replay, not_checked, .. } = evidence;
    if inputs.is_empty() {
        not_checked.push("the scheduler's decisions: there is no saved input, as on a node that was never the DC".into());
        return Ok(());
    }
    if upstream_version(SIMULATOR, "--version", "Pacemaker ").is_none() {
        not_checked
            .push("the scheduler's decisions: upstream's crm_simulate is not installed".into());
        return Ok(());
    }
    // crm_simulate writes copies of the input, which has passwords.
    let scratch = tempfile::Builder::new()
        .permissions(std::os::unix::fs::PermissionsExt::from_mode(0o700))
        .tempdir()
        .map_err(|error| InspectError::file(&std::env::temp_dir(), error))?;
    let (began, mut errors) = (std::time::Instant::now(), Vec::new());
    for (done, file) in inputs.iter().enumerate() {
        if began.elapsed() > limit {
            let rest = inputs.len() - done;
            not_checked.push(format!("the {rest} oldest inputs: a larger --timeout includes them"));
            break;
        }
        errors.extend(compare(replay, file, scratch.path()).err());
    }
    not_checked.extend(errors.first().map(|first| match errors.len() {
        1 => format!("the input {first}"),
        count => format!("{count} inputs, such as {first}"),
    }));
    Ok(())
}

fn compare(replay: &mut Replay, file: &Path, scratch: &Path) -> Result<(), InspectError> {
    let input = cib::read(file)?;
    let options = cib::unpack_options(cib::execution_date(&input));
    let (name, graph) = (file.display().to_string(), scratch.join("graph.xml"));
    let arguments =
        ["--quiet", "--run", "--xml-file", &name, "--save-graph", &graph.to_string_lossy()];
    let invocation = ProgramInvocation {
        program: SIMULATOR.into(),
        args: arguments.map(str::to_owned).into(),
        env: vec![("CIB_shadow_dir".into(), scratch.display().to_string())],
        input: String::new(),
        timeout: SIMULATION_TIMEOUT,
    };
    if !matches!(local_agents::run(&invocation), ChildEvent::Exited { code: 0, .. }) {
        return Err(InspectError::file(file, "the installed crm_simulate fails on it"));
    }
    let planned = cib::read_xml(&graph)?;
    std::fs::remove_file(&graph).map_err(|error| InspectError::file(&graph, error))?;
    replay.add(&name, &input, options, &planned).map_err(|error| InspectError::file(file, error))
}

pub(super) fn lines(migration: &MigrationReport) -> Vec<String> {
    let MigrationReport { inputs_compared, inputs_differing, .. } = migration;
    let mut lines = super::text::lines(&migration.report);
    lines.extend((*inputs_compared > 0).then(|| {
        format!("Scheduler inputs compared: {inputs_compared}. With a different decision: {inputs_differing}.")
    }));
    let verdict = match (migration.can_switch, migration.can_roll_back) {
        (true, Some(true)) => "This cluster can switch to Systole node by node, and can roll back.",
        (true, Some(false)) => {
            "This cluster can switch to Systole node by node, but cannot roll back."
        }
        (true, None) => "Nothing that was checked prevents a switch or a rollback.",
        (false, _) => "This cluster cannot switch to Systole node by node as it is.",
    };
    lines.push(verdict.to_owned());
    lines
}
