//! Minimal guests that qemu emulates without KVM or libvirt. Each boots Debian's kernel with a
//! busybox initramfs, has no disk, and writes its console to a file.

pub(super) mod kernel;

use std::fs;
use std::path::Path;
use std::process::Child;

use crate::tool;

/// Creates the part of an initramfs that all guests share. Its header has the usage.
pub(super) const INITRAMFS_SCRIPT: &str = include_str!("initramfs.sh");

const PROGRAM: &str = "qemu-system-x86_64";

/// One CPU, no display, and an exit in place of a reboot.
const HARDWARE: &str = "-accel tcg -cpu max -m 512 -smp 1 -no-reboot -display none -monitor none";

/// `no_timer_check` accepts an emulated timer that is late.
const KERNEL_OPTIONS: &str = "console=ttyS0 panic=-1 quiet no_timer_check";

/// Checks that the required programs are installed. The error names the missing package.
pub(super) fn check() -> Result<(), String> {
    for (program, package) in
        [(PROGRAM, "qemu-system-x86"), ("busybox", "busybox-static"), ("cpio", "cpio")]
    {
        tool::run("which", &[program]).map_err(|_| format!("apt install {package}"))?;
    }
    Ok(())
}

/// What differs between guests. Paths are those that qemu sees.
pub(super) struct Machine<'a> {
    /// The value of `-netdev`, which must have `id=cable`.
    pub(super) netdev: &'a str,
    pub(super) mac: Option<&'a str>,
    /// The file that receives the first serial port.
    pub(super) console: &'a Path,
    /// The Unix socket on which qemu serves a second serial port.
    pub(super) serial_socket: Option<&'a Path>,
    pub(super) kernel: &'a Path,
    pub(super) initramfs: &'a Path,
    pub(super) extra_kernel_option: Option<&'a str>,
}

impl Machine<'_> {
    /// The program and its arguments.
    pub(super) fn command_line(&self) -> Vec<String> {
        let mut words: Vec<String> =
            [PROGRAM].into_iter().chain(HARDWARE.split(' ')).map(String::from).collect();
        let mut add = |option: &str, value: String| words.extend([option.to_owned(), value]);
        let mac = self.mac.map_or(String::new(), |mac| format!(",mac={mac}"));
        add("-netdev", self.netdev.to_owned());
        add("-device", format!("virtio-net-pci,netdev=cable{mac}"));
        add("-serial", format!("file:{}", self.console.display()));
        if let Some(socket) = self.serial_socket {
            add("-serial", format!("unix:{},server=on,wait=off", socket.display()));
        }
        add("-kernel", self.kernel.display().to_string());
        add("-initrd", self.initramfs.display().to_string());
        let extra = self.extra_kernel_option.map_or(String::new(), |option| format!(" {option}"));
        add("-append", format!("{KERNEL_OPTIONS}{extra}"));
        words
    }
}

/// A guest's `/init`: the common start in `init.sh`, followed by the guest's own script.
pub(super) fn init_script(own_part: &str) -> String {
    format!("{}{own_part}", include_str!("init.sh"))
}

/// Everything that a guest has written to its console so far.
pub(super) fn read_console(file: &Path) -> String {
    String::from_utf8_lossy(&fs::read(file).unwrap_or_default()).into_owned()
}

/// Whether a guest has powered off, rebooted or been killed.
pub(super) fn has_exited(qemu: &mut Child) -> bool {
    matches!(qemu.try_wait(), Ok(Some(_)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn optional_parts_have_their_place_in_the_command_line() {
        let machine = Machine {
            netdev: "tap,id=cable",
            mac: Some("52:54:00:00:00:01"),
            console: Path::new("/console"),
            serial_socket: Some(Path::new("/shell")),
            kernel: Path::new("/kernel"),
            initramfs: Path::new("/initramfs"),
            extra_kernel_option: Some("node=1"),
        };
        assert_eq!(
            machine.command_line().join(" "),
            "qemu-system-x86_64 -accel tcg -cpu max -m 512 -smp 1 -no-reboot -display none \
             -monitor none -netdev tap,id=cable \
             -device virtio-net-pci,netdev=cable,mac=52:54:00:00:00:01 -serial file:/console \
             -serial unix:/shell,server=on,wait=off -kernel /kernel -initrd /initramfs \
             -append console=ttyS0 panic=-1 quiet no_timer_check node=1"
        );
    }
}
