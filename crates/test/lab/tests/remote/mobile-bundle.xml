<bundle id="web">
  <podman image="localhost/lab" replicas="1" options="--pull=never"/>
  <network control-port="3122">
    <port-mapping id="web-port" port="80" internal-port="8080"/>
  </network>
  <storage>
    <storage-mapping id="web-data" source-dir="/var/local/web" target-dir="/data" options="rw"/>
  </storage>
  <primitive id="site" class="ocf" provider="pacemaker" type="Dummy">
    <instance_attributes id="site-params">
      <nvpair id="site-file" name="state" value="/data/running"/>
    </instance_attributes>
    <operations>
      <op id="site-monitor" name="monitor" interval="10s" timeout="60s"/>
    </operations>
  </primitive>
</bundle>
