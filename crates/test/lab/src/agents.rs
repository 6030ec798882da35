//! Wrappers around OCF agents that journal the operations that the cluster runs.
//!
//! A wrapper replaces the agent at its usual path and calls a copy of the original, which keeps its
//! file name. Calls that neither start nor stop anything are passed through.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use crate::vm::libvirt::MARKER;
use crate::{NODE_PROGRAM, NODE_SHARE};

/// A directory in the share with a file for each node whose stops do nothing and report success.
pub(crate) const IGNORE_STOPS_DIR: &str = "deaf";

/// The directory in a node that holds the original agents.
const ORIGINALS_DIR: &str = "/usr/lib/systole-lab/agents";

/// The path of an agent `ocf:provider:type` in a node.
pub fn path(agent: &str) -> Result<PathBuf, String> {
    let (provider, kind) = parse_agent_name(agent)?;
    Ok(Path::new("/usr/lib/ocf/resource.d").join(provider).join(kind))
}

/// Installs the wrapper and the original into `layer`. The original is Systole's agent if the layer
/// has one, and otherwise that of the system below `base`.
pub(crate) fn install(agent: &str, base: &Path, layer: &Path) -> Result<(), String> {
    let (provider, kind) = parse_agent_name(agent)?;
    let path = path(agent)?;
    let inside = |root: &Path, path: &Path| root.join(path.strip_prefix("/").unwrap_or(path));
    let original = Path::new(ORIGINALS_DIR).join(provider).join(kind);
    let candidates = [inside(layer, &path), inside(base, &path)];
    let from = candidates.iter().find(|candidate| candidate.is_file());
    let from = from
        .ok_or_else(|| format!("there is no agent {agent}: {} does not exist", path.display()))?;
    let copy = inside(layer, &original);
    let wrapper = inside(layer, &path);
    let failed = |e: std::io::Error| format!("cannot wrap {agent}: {e}");
    for file in [&copy, &wrapper] {
        fs::create_dir_all(file.parent().unwrap_or(layer)).map_err(failed)?;
    }
    fs::copy(from, &copy).map_err(failed)?;
    copy_functions(from, &copy).map_err(failed)?;
    fs::write(&wrapper, wrapper_script(&original)).map_err(failed)?;
    fs::set_permissions(&wrapper, fs::Permissions::from_mode(0o755)).map_err(failed)
}

/// Wraps an agent on this machine, unless it is wrapped already.
pub(crate) fn wrap_in_place(agent: &str) -> Result<(), String> {
    let text = fs::read_to_string(path(agent)?).unwrap_or_default();
    if text.contains(ORIGINALS_DIR) {
        Ok(())
    } else {
        install(agent, Path::new("/"), Path::new("/"))
    }
}

/// Copies the dotfiles next to an agent, which hold the shell functions that it sources.
fn copy_functions(from: &Path, copy: &Path) -> std::io::Result<()> {
    let (Some(from), Some(to)) = (from.parent(), copy.parent()) else { return Ok(()) };
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let is_hidden = entry.file_name().as_encoded_bytes().starts_with(b".");
        if is_hidden && entry.file_type()?.is_file() {
            fs::copy(entry.path(), to.join(entry.file_name()))?;
        }
    }
    Ok(())
}

fn parse_agent_name(agent: &str) -> Result<(&str, &str), String> {
    let parts: Vec<&str> = agent.split(':').collect();
    let plain = |part: &str| !part.is_empty() && !part.contains('/') && part != "..";
    match parts[..] {
        ["ocf", provider, kind] if plain(provider) && plain(kind) => Ok((provider, kind)),
        _ => Err(format!("\"{agent}\" is not ocf:PROVIDER:TYPE")),
    }
}

/// Returns the wrapper's shell script.
///
/// A promotion is journalled as the start of `ID@promoted`, because the promoted role must be
/// active only once, whichever instance has it. Instances of an anonymous clone are
/// interchangeable, so they are named after their node. If a start or stop is killed, the next
/// monitor journals the state that it left. A successful stop also ends a promoted role that no
/// demotion has ended.
fn wrapper_script(original: &Path) -> String {
    format!(
        r#"#!/bin/sh
# Journals starts and stops for the lab, then does what {original} does.
unfinished=/run/lab-unfinished.$OCF_RESOURCE_INSTANCE
promoted=/run/lab-promoted.$OCF_RESOURCE_INSTANCE
case "$1" in
monitor) event= role=; [ -s "$unfinished" ] || exec {original} "$@" ;;
start) event=start role= ;;
stop) event=stop role= ;;
promote) event=start role=@promoted; : > "$promoted" ;;
demote) event=stop role=@promoted ;;
*) exec {original} "$@" ;;
esac
read -r node < /etc/hostname
if [ "$event" = stop ] && [ -e {NODE_SHARE}/{IGNORE_STOPS_DIR}/$node ]; then exit 0; fi
rsc=${{OCF_RESOURCE_INSTANCE:-unnamed}}
if [ -n "$role" ]; then
    rsc=${{rsc%%:*}}$role
elif [ "$OCF_RESKEY_CRM_meta_globally_unique" = false ]; then
    rsc=${{rsc%%:*}}:$node
fi
note() {{
    if [ -e {MARKER} ]; then
        {NODE_PROGRAM} __guest journal "$event $1 $rsc"
    else
        echo "$(date +%s%N) $node $event $1 $rsc" >> {NODE_SHARE}/obs/$node.agents
    fi
}}
if [ -n "$event" ]; then
    note begin
    [ -n "$role" ] || echo $event > "$unfinished"
fi
{original} "$@"
rc=$?
case $event$rc in
0) event=start; note ok ;;
7) event=stop; note ok ;;
start0 | stop0) note ok ;;
start* | stop*) note failed ;;
esac
if [ "$event$rc" = stop0 ] && [ -e "$promoted" ]; then
    rm "$promoted"
    [ -n "$role" ] || {{ rsc=${{rsc%%:*}}@promoted; note begin; note ok; }}
fi
: > "$unfinished"
exit $rc
"#,
        original = original.display()
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn our_own_agent_is_wrapped_before_the_systems() {
        let directory = tempfile::tempdir().unwrap();
        let dir = directory.path();
        let inside = |root: &str, path: &str| dir.join(root).join(path);
        let agent_path = "usr/lib/ocf/resource.d/heartbeat/Dummy";
        for root in ["base", "layer"] {
            let file = inside(root, agent_path);
            fs::create_dir_all(file.parent().unwrap()).unwrap();
            fs::write(file, root).unwrap();
        }
        let layer = dir.join("layer");
        install("ocf:heartbeat:Dummy", &dir.join("base"), &layer).unwrap();
        let original = inside("layer", "usr/lib/systole-lab/agents/heartbeat/Dummy");
        assert_eq!(fs::read_to_string(original).unwrap(), "layer");
        assert!(fs::read_to_string(inside("layer", agent_path)).unwrap().contains("note begin"));
        let why = install("ocf:heartbeat:Nothing", &dir.join("base"), &layer).unwrap_err();
        assert!(why.contains("there is no agent ocf:heartbeat:Nothing"), "{why}");
    }

    /// The successful stops in the journal after these actions, each with its exit status.
    fn journalled_stops(actions: &[(&str, &str)]) -> Vec<String> {
        let directory = tempfile::tempdir().unwrap();
        let dir = directory.path().to_str().unwrap();
        fs::create_dir(format!("{dir}/obs")).unwrap();
        fs::write(format!("{dir}/hostname"), "n1\n").unwrap();
        let script = wrapper_script(Path::new("sh -c 'exit $2' agent"))
            .replace(NODE_SHARE, dir)
            .replace("/run/lab-", &format!("{dir}/"))
            .replace("/etc/hostname", &format!("{dir}/hostname"));
        for (action, status) in actions {
            let mut shell = std::process::Command::new("sh");
            shell.args(["-c", &script, "wrapper", action, status]);
            shell.env("OCF_RESOURCE_INSTANCE", "db").status().unwrap();
        }
        let journal = fs::read_to_string(format!("{dir}/obs/n1.agents")).unwrap();
        let events = journal.lines().filter_map(|line| Some(line.split_once(" n1 ")?.1.to_owned()));
        events.filter(|event| event.starts_with("stop ok")).collect()
    }

    #[test]
    fn only_a_successful_stop_or_demotion_ends_the_promoted_role() {
        let after = |demote, stop| {
            journalled_stops(&[("promote", "0"), ("demote", demote), ("stop", stop)])
        };
        assert_eq!(after("0", "0"), ["stop ok db@promoted", "stop ok db"]);
        assert_eq!(after("7", "0"), ["stop ok db", "stop ok db@promoted"]);
        assert_eq!(after("7", "1"), [""; 0]);
    }

    #[test]
    fn only_plain_ocf_names_have_a_path() {
        let dummy = path("ocf:heartbeat:Dummy").unwrap();
        assert_eq!(dummy, Path::new("/usr/lib/ocf/resource.d/heartbeat/Dummy"));
        for wrong in ["systemd:sshd", "ocf:heartbeat", "ocf:..:x", "ocf:a/b:c", "ocf::x"] {
            assert!(path(wrong).is_err(), "{wrong}");
        }
    }
}
