<!-- One site. The cluster runs boothd on a floating address, and `service` needs the ticket. -->
<configuration>
  <resources>
    <group id="booth">
      <primitive id="booth-ip" class="ocf" provider="heartbeat" type="IPaddr2">
        <instance_attributes id="booth-ip-params">
          <nvpair id="booth-ip-address" name="ip" value="@SITE@"/>
        </instance_attributes>
      </primitive>
      <primitive id="booth-site" class="ocf" provider="pacemaker" type="booth-site">
        <operations>
          <op id="booth-site-start" name="start" interval="0s" timeout="60s"/>
        </operations>
      </primitive>
    </group>
    <primitive id="service" class="ocf" provider="heartbeat" type="Dummy"/>
  </resources>
  <constraints>
    <rsc_ticket id="service-ticket" rsc="service" ticket="web" loss-policy="stop"/>
  </constraints>
</configuration>
