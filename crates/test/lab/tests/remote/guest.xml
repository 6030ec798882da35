<domain type="qemu">
  <name>guest</name>
  <memory unit="MiB">512</memory>
  <vcpu>1</vcpu>
  <cpu mode="maximum"/>
  <os>
    <type arch="x86_64" machine="pc">hvm</type>
    <kernel>/var/lib/lab-guest/kernel</kernel>
    <initrd>/run/systole-lab/initramfs</initrd>
    <cmdline>console=ttyS0 panic=-1 quiet no_timer_check</cmdline>
  </os>
  <on_reboot>destroy</on_reboot>
  <devices>
    <emulator>/usr/bin/qemu-system-x86_64</emulator>
    <interface type="bridge">
      <source bridge="br0"/>
      <target dev="guest0"/>
      <!-- The address of the lab's node n3, which the guest replaces. -->
      <mac address="02:00:0a:00:00:03"/>
      <model type="virtio"/>
      <driver name="qemu"/>
      <rom enabled="no"/>
    </interface>
    <serial type="file">
      <source path="/run/systole-lab/guest.log" append="on"/>
      <target port="0"/>
    </serial>
    <serial type="pipe">
      <source path="/var/lib/lab-guest/journal"/>
      <target port="1"/>
    </serial>
    <controller type="usb" model="none"/>
    <memballoon model="none"/>
  </devices>
</domain>
