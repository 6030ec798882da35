<configuration>
<resources>
  <group id="shop">
  <primitive id="address" class="ocf" provider="pacemaker" type="Dummy">
    <operations>
      <op id="address-10s" name="monitor" interval="10s" timeout="60s"/>
    </operations>
  </primitive>
  <primitive id="app" class="ocf" provider="pacemaker" type="Dummy">
    <operations>
      <op id="app-10s" name="monitor" interval="10s" timeout="60s"/>
    </operations>
  </primitive>
  </group>
  <primitive id="mail" class="ocf" provider="pacemaker" type="Dummy">
    <operations>
      <op id="mail-10s" name="monitor" interval="10s" timeout="60s"/>
    </operations>
  </primitive>
  <primitive id="web" class="ocf" provider="pacemaker" type="Dummy">
    <operations>
      <op id="web-10s" name="monitor" interval="10s" timeout="60s"/>
    </operations>
  </primitive>
  <clone id="caches">
  <primitive id="cache" class="ocf" provider="pacemaker" type="Dummy">
    <operations>
      <op id="cache-10s" name="monitor" interval="10s" timeout="60s"/>
    </operations>
  </primitive>
  </clone>
  <clone id="dbs">
  <meta_attributes id="dbs-meta">
    <nvpair id="dbs-promotable" name="promotable" value="true"/>
    <nvpair id="dbs-notify" name="notify" value="true"/>
  </meta_attributes>
  <primitive id="db" class="ocf" provider="pacemaker" type="Stateful">
    <operations>
      <op id="db-9s" name="monitor" interval="9s" timeout="60s" role="Promoted"/>
      <op id="db-11s" name="monitor" interval="11s" timeout="60s" role="Unpromoted"/>
    </operations>
  </primitive>
  </clone>
</resources>
<rsc_defaults>
  <meta_attributes id="defaults">
    <nvpair id="stickiness" name="resource-stickiness" value="1000"/>
  </meta_attributes>
</rsc_defaults>
</configuration>
