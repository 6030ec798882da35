<bundle id="db">
  <podman image="localhost/lab" replicas="2" promoted-max="1" options="--pull=never"/>
  <network ip-range-start="10.77.0.101" host-interface="eth0" host-netmask="24">
    <port-mapping id="db-port" port="80" internal-port="8080"/>
  </network>
  <storage>
    <storage-mapping id="db-data" source-dir-root="/var/local/db" target-dir="/data" options="rw"/>
  </storage>
  <primitive id="state" class="ocf" provider="pacemaker" type="Stateful">
    <instance_attributes id="state-params">
      <nvpair id="state-file" name="state" value="/data/role"/>
    </instance_attributes>
    <operations>
      <op id="state-monitor" name="monitor" interval="10s" timeout="60s"/>
      <op id="state-promoted" name="monitor" interval="11s" timeout="60s" role="Promoted"/>
    </operations>
  </primitive>
</bundle>
