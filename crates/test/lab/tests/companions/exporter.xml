<!-- Every resource has a fixed node, so that both stacks place it alike. -->
<configuration>
  <resources>
    <group id="web">
      <primitive id="address" class="ocf" provider="pacemaker" type="Dummy"/>
      <primitive id="server" class="ocf" provider="pacemaker" type="Dummy">
        <meta_attributes id="server-meta">
          <nvpair id="server-threshold" name="migration-threshold" value="3"/>
        </meta_attributes>
        <instance_attributes id="server-params">
          <nvpair id="server-state" name="state" value="/run/server.state"/>
        </instance_attributes>
        <operations>
          <op id="server-monitor" name="monitor" interval="1s" timeout="60s"/>
        </operations>
      </primitive>
    </group>
    <clone id="database">
      <meta_attributes id="database-meta">
        <nvpair id="database-promotable" name="promotable" value="true"/>
      </meta_attributes>
      <primitive id="replica" class="ocf" provider="pacemaker" type="Stateful"/>
    </clone>
    <primitive id="disabled" class="ocf" provider="pacemaker" type="Dummy">
      <meta_attributes id="disabled-meta">
        <nvpair id="disabled-role" name="target-role" value="Stopped"/>
      </meta_attributes>
    </primitive>
  </resources>
  <constraints>
    <rsc_location id="fencing-home" rsc="fencing" node="n1" score="INFINITY"/>
    <rsc_location id="web-home" rsc="web" node="n2" score="100"/>
    <rsc_location id="database-home" rsc="database" role="Promoted" node="n2" score="1000"/>
  </constraints>
</configuration>
