<cib validate-with="pacemaker-1.3" admin_epoch="0" epoch="1" num_updates="1" remote-tls-port="5555" remote-clear-port="5556">
  <configuration>
    <crm_config><cluster_property_set id="o"><nvpair id="o1" name="default-action-timeout" value="60"/></cluster_property_set></crm_config>
    <rsc_defaults/>
    <op_defaults><meta_attributes id="od"><nvpair id="od1" name="timeout" value="3"/></meta_attributes></op_defaults>
    <nodes><node id="u1" uname="one" type="normal"><instance_attributes id="u1a"><nvpair id="u1n" name="standby" value="off"/></instance_attributes></node></nodes>
    <resources>
      <primitive id="p" class="ocf" provider="heartbeat" type="IPaddr"><operations><op id="pm" name="monitor" interval="5" role="Master" requires="fencing"/></operations></primitive>
      <clone id="c"><primitive id="cp" class="stonith" type="external/ssh"/></clone>
      <master id="m"><primitive id="mp" class="ocf" provider="linbit" type="drbd"/></master>
    </resources>
    <constraints>
      <rsc_location id="l" rsc="p" node="one" score="7"/>
      <rsc_order id="or" symmetrical="true"><resource_set id="s" sequential="true" action="start"><resource_ref id="p"/><resource_ref id="c"/></resource_set></rsc_order>
      <rsc_colocation id="co" score="-INFINITY" rsc="p" with-rsc="m" with-rsc-role="Master"/>
      <rsc_ticket id="t" rsc="p" ticket="A" loss-policy="fence"/>
    </constraints>
    <acls>
      <acl_user id="joe"><role_ref id="mon"/></acl_user>
      <acl_user id="ann"><read id="a1" xpath="/cib"/><write id="a2" tag="nodes" attribute="x"/><deny id="a3" ref="p"/></acl_user>
      <acl_role id="mon"><read id="m1" tag="status" ref="p"/></acl_role>
    </acls>
    <tags><tag id="tg"><obj_ref id="p"/></tag></tags>
    <fencing-topology><fencing-level id="f" target="one" index="1" devices="x"/></fencing-topology>
  </configuration>
  <status><anything/></status>
</cib>
