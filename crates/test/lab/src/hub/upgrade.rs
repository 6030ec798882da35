//! The scenario steps `upgrade` and `downgrade`. Like a package manager, they replace programs
//! while the node is up and its resources may still be running.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use super::{Hub, prepare};
use crate::mix::Stack;
use crate::spec::Kind;
use crate::vm::libvirt;
use crate::{agents, procs};

const CIB_WRITE_TIMEOUT: Duration = Duration::from_secs(60);

impl Hub {
    /// The stack that a daemon on a node must currently come from.
    pub(super) fn stack_of(&self, node: u32, daemon: &str) -> Stack {
        let other = self.spec.upgrade.as_ref().filter(|_| self.is_upgraded(node));
        other.unwrap_or(&self.spec.mix).stack_of(node, daemon)
    }

    /// The tree that Systole's programs on a node must come from now.
    pub(super) fn tree_of(&self, node: u32) -> Option<&Path> {
        self.spec.tree_of(node, self.is_upgraded(node))
    }

    fn is_upgraded(&self, node: u32) -> bool {
        self.slot(node).is_ok_and(|slot| slot.upgraded)
    }

    /// Installs the programs of the upgrade mix on a node, or restores those of the initial mix.
    pub(super) fn replace_programs(&self, node: u32, upgraded: bool) -> Result<(), String> {
        let leader = self.leader(node)?;
        // Upstream's CIB manager writes the CIB in a child process, which may outlive it.
        procs::wait_until(CIB_WRITE_TIMEOUT, || {
            !self.daemons(node, leader).keys().eq(["pacemaker-based"].iter())
        });
        if let Some(name) = self.daemons(node, leader).keys().next() {
            return Err(format!("n{node}: {name} runs; stop the node's cluster software first"));
        }
        let (Some(other), Some(dist)) = (&self.spec.upgrade, self.spec.tree_of(node, upgraded))
        else {
            return Ok(());
        };
        let mix = if upgraded { other } else { &self.spec.mix };
        if self.hypervisor.is_some() {
            let command =
                libvirt::disk::install_command(libvirt::stack_of(mix, node)?, &self.spec.agents);
            self.run_in(node, &command.iter().map(String::as_str).collect::<Vec<_>>())?;
            // A guest loses its page cache with its power, and dpkg syncs only its own files.
            self.run_in(node, &["sync", "-f", "/"])?;
            self.slot(node)?.upgraded = upgraded;
            return Ok(());
        }
        let failed = |e: io::Error| format!("cannot exchange the programs of n{node}: {e}");
        let packages = self.dir.node(node).join("packages");
        if packages.exists() {
            fs::remove_dir_all(&packages).map_err(failed)?;
        }
        prepare::install_programs(dist, mix, node, [&packages, &packages])?;
        let base = self.spec.base_of(node);
        let mut obsolete = Vec::new();
        for file in files(dist).map_err(failed)? {
            if packages.join(&file).symlink_metadata().is_err()
                && !copy(&base.join(&file), &packages.join(&file)).map_err(failed)?
            {
                obsolete.push(file);
            }
        }
        for agent in &self.spec.agents {
            agents::install(agent, base, &packages)?;
        }
        let root = procs::root(leader);
        for file in obsolete.iter().map(|file| root.join(file)) {
            if file.symlink_metadata().is_ok() {
                fs::remove_file(file).map_err(failed)?;
            }
        }
        for part in ["usr", "etc"] {
            prepare::copy_tree(&packages.join(part), &root.join(part))?;
        }
        self.slot(node)?.upgraded = upgraded;
        if self.spec.kind == Kind::Full {
            self.run_in(node, &["systemctl", "daemon-reload"])?;
        }
        Ok(())
    }
}

/// The relative paths of all files and links below a directory.
fn files(root: &Path) -> io::Result<Vec<PathBuf>> {
    let (mut found, mut directories) = (Vec::new(), vec![PathBuf::new()]);
    while let Some(directory) = directories.pop() {
        for entry in fs::read_dir(root.join(&directory))? {
            let entry = entry?;
            let path = directory.join(entry.file_name());
            let list = if entry.file_type()?.is_dir() { &mut directories } else { &mut found };
            list.push(path);
        }
    }
    Ok(found)
}

/// Copies a file, following links. Returns `false` if the source does not exist.
fn copy(from: &Path, to: &Path) -> io::Result<bool> {
    if !from.is_file() {
        return Ok(false);
    }
    fs::create_dir_all(to.parent().unwrap_or(to))?;
    fs::copy(from, to).map(|_| true)
}
