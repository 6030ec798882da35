<configuration>
  <resources>
    <primitive id="address" class="ocf" provider="heartbeat" type="IPaddr2">
      <instance_attributes id="address-params">
        <nvpair id="address-ip" name="ip" value="@NETWORK@.100"/>
        <nvpair id="address-netmask" name="cidr_netmask" value="24"/>
      </instance_attributes>
      <operations>
        <op id="address-monitor" name="monitor" interval="10s" timeout="60s"/>
      </operations>
    </primitive>
  </resources>
  <constraints>
    <rsc_colocation id="address-with-primary" rsc="address" with-rsc="db-clone" with-rsc-role="Promoted" score="INFINITY"/>
    <rsc_order id="promote-then-address" first="db-clone" first-action="promote" then="address" then-action="start" symmetrical="false" kind="Mandatory"/>
    <rsc_order id="demote-then-address" first="db-clone" first-action="demote" then="address" then-action="stop" symmetrical="false" kind="Mandatory"/>
  </constraints>
</configuration>
