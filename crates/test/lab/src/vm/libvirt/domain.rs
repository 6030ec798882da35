//! The libvirt definition of a node.

use std::fs::{self, File};

use super::image::{INITRAMFS, KERNEL};
use super::{MANAGEMENT_BRIDGE, disk, management_address};
use crate::config;
use crate::hub::{BRIDGE, port};
use crate::layout::RunDir;

/// `no_timer_check` accepts an emulated timer that is late. Mitigations and random addresses slow
/// emulation down.
const KERNEL_OPTIONS: &str = "console=ttyS0 quiet panic=-1 no_timer_check mitigations=off \
                              norandmaps net.ifnames=0 apparmor=0";

/// Whether the machine has hardware virtualization. Some virtual machines have `/dev/kvm`
/// without it, and cannot boot a stock kernel that way.
pub(crate) fn has_kvm() -> bool {
    let cpu = fs::read_to_string("/proc/cpuinfo").unwrap_or_default();
    cpu.split_whitespace().any(|flag| flag == "vmx" || flag == "svm")
        && File::options().read(true).write(true).open("/dev/kvm").is_ok()
}

pub(crate) fn xml(dir: &RunDir, node: u32, has_kvm: bool, has_selinux: bool) -> String {
    // Westmere is the oldest model with AES instructions. Newer ones are slower to emulate.
    let (kind, cpu) = match has_kvm {
        true => ("kvm", "<cpu mode='host-passthrough'/>"),
        false => ("qemu", "<cpu mode='custom' check='none'><model>Westmere</model></cpu>"),
    };
    let addresses = format!(
        "lab_cluster={} lab_management={} lab_gateway={}",
        config::address(node),
        management_address(node),
        config::switch_address()
    );
    let selinux = if has_selinux { "selinux=1 enforcing=1" } else { "selinux=0" };
    let mut management_mac = config::mac(node);
    management_mac[3] = 250;
    let devices = [
        drive(&disk::system(dir, node).to_string_lossy(), "vda"),
        drive(&disk::spare(dir, node).to_string_lossy(), "vdb"),
        interface(BRIDGE, &port(node), config::mac(node)),
        interface(MANAGEMENT_BRIDGE, &format!("n{node}m0"), management_mac),
    ];
    let path = |path: std::path::PathBuf| config::escape(&path.to_string_lossy());
    let (devices, share, console) =
        (devices.join("\n"), path(dir.share()), path(dir.console(node)));
    format!(
        r#"<domain type='{kind}'>
<name>n{node}</name>
<memory unit='MiB'>1024</memory>
<vcpu>1</vcpu>
{cpu}
<os>
<type arch='x86_64' machine='pc'>hvm</type>
<kernel>{KERNEL}</kernel>
<initrd>{INITRAMFS}</initrd>
<cmdline>{KERNEL_OPTIONS} {selinux} {addresses}</cmdline>
</os>
<features><acpi/><apic/></features>
<devices>
{devices}
<filesystem accessmode='passthrough'><source dir="{share}"/><target dir='share'/></filesystem>
<serial type='file'><source path="{console}" append='on'/></serial>
<watchdog model='i6300esb' action='reset'/>
<rng model='virtio'><backend model='random'>/dev/urandom</backend></rng>
<controller type='usb' model='none'/>
<memballoon model='none'/>
</devices>
</domain>
"#
    )
}

/// The host's page cache outlives a destroyed guest, so ignoring flushes loses nothing.
fn drive(file: &str, name: &str) -> String {
    format!(
        "<disk type='file'><driver name='qemu' type='raw' cache='unsafe'/>\
         <source file=\"{}\"/><target dev='{name}' bus='virtio'/></disk>",
        config::escape(file)
    )
}

/// The lab's delay lines copy single frames, so the guest must segment and checksum them.
fn interface(bridge: &str, port: &str, mac: [u8; 6]) -> String {
    let mac = mac.map(|byte| format!("{byte:02x}")).join(":");
    format!(
        "<interface type='bridge'><source bridge='{bridge}'/><target dev='{port}'/>\
         <mac address='{mac}'/><model type='virtio'/>\
         <driver name='qemu'><host csum='off' tso4='off' tso6='off' ufo='off'/></driver>\
         </interface>"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn kvm_is_used_where_it_exists() {
        let dir = RunDir::at("/srv/a&b");
        assert!(xml(&dir, 2, true, false).starts_with("<domain type='kvm'>"));
        let emulated = xml(&dir, 2, false, false);
        assert!(emulated.starts_with("<domain type='qemu'>"));
        assert!(emulated.contains("<source dir=\"/srv/a&amp;b/share\"/>"), "{emulated}");
    }
}
