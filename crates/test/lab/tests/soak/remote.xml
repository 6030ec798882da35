<configuration>
  <resources>
    <primitive id="n6" class="ocf" provider="pacemaker" type="remote">
      <operations>
        <op id="n6-monitor" name="monitor" interval="5s" timeout="20s"/>
        <op id="n6-start" name="start" interval="0s" timeout="20s"/>
      </operations>
    </primitive>
    <primitive id="service" class="ocf" provider="heartbeat" type="Dummy">
      <operations>
        <op id="service-monitor" name="monitor" interval="3s" timeout="60s"/>
      </operations>
    </primitive>
  </resources>
  <constraints>
    <rsc_location id="service-home" rsc="service" node="n6" score="100"/>
    <rsc_location id="no-remote-db" rsc="db-clone" node="n6" score="-INFINITY" resource-discovery="never"/>
    <rsc_location id="no-remote-address" rsc="address" node="n6" score="-INFINITY" resource-discovery="never"/>
  </constraints>
</configuration>
