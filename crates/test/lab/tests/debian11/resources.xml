<configuration>
  <resources>
    <group id="web">
      <primitive id="app" class="ocf" provider="lab" type="Recorder">
        <instance_attributes id="app-params">
          <nvpair id="app-identity" name="identity" value="the cluster's &lt;app&gt;"/>
          <nvpair id="app-password" name="password" value="secret"/>
        </instance_attributes>
        <operations><op id="app-monitor" name="monitor" interval="10s" timeout="30s"/></operations>
      </primitive>
      <primitive id="vip" class="ocf" provider="heartbeat" type="IPaddr2">
        <instance_attributes id="vip-params">
          <nvpair id="vip-ip" name="ip" value="10.77.0.100"/>
          <nvpair id="vip-mask" name="cidr_netmask" value="24"/>
        </instance_attributes>
      </primitive>
    </group>
    <clone id="db-clone">
      <meta_attributes id="db-meta">
        <nvpair id="db-promotable" name="promotable" value="true"/>
        <nvpair id="db-notify" name="notify" value="true"/>
      </meta_attributes>
      <primitive id="db" class="ocf" provider="lab" type="Recorder">
        <instance_attributes id="db-params">
          <nvpair id="db-identity" name="identity" value="it's a database"/>
          <nvpair id="db-note" name="note" value="first"/>
        </instance_attributes>
        <operations>
          <op id="db-master" name="monitor" interval="9s" role="Master"/>
          <op id="db-slave" name="monitor" interval="10s" role="Slave"/>
        </operations>
      </primitive>
    </clone>
  </resources>
  <rsc_defaults>
    <meta_attributes id="defaults">
      <nvpair id="stickiness" name="resource-stickiness" value="10"/>
    </meta_attributes>
  </rsc_defaults>
</configuration>
