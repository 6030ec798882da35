<cib validate-with="pacemaker-3.9" crm_feature_set="3.16.1" admin_epoch="0" epoch="1" num_updates="0" have-quorum="1" dc-uuid="1">
  <configuration>
    <crm_config>
      <cluster_property_set id="options">
        <nvpair id="fencing" name="stonith-enabled" value="true"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="1" uname="n1"/>
      <node id="2" uname="n2"/>
    </nodes>
    <resources>
      <primitive id="pdu" class="stonith" type="fence_apc">
        <instance_attributes id="pdu-params">
          <nvpair id="pdu-map" name="pcmk_host_map" value="n1:1;n2:2"/>
          <nvpair id="pdu-delay" name="pcmk_delay_base" value="n1:10s"/>
          <nvpair id="pdu-ip" name="ip" value="192.0.2.9"/><nvpair id="pdu-user" name="username" value="operator"/><nvpair id="pdu-password" name="password" value="hunter2"/>
        </instance_attributes>
      </primitive>
      <primitive id="db" class="ocf" provider="heartbeat" type="Dummy">
        <meta_attributes id="db-meta">
          <nvpair id="db-role" name="target-role" value="Started"/>
        </meta_attributes>
        <operations>
          <op id="db-stop" name="stop" interval="0" timeout="60s"/>
        </operations>
      </primitive>
      <primitive id="web" class="ocf" provider="heartbeat" type="Dummy"/>
    </resources>
    <constraints>
      <rsc_location id="db-on-n1" rsc="db" node="n1" score="100"/>
      <rsc_order id="db-then-web" first="db" then="web"/>
    </constraints>
  </configuration>
  <status>
    <node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member">
      <lrm id="1"><lrm_resources>
        <lrm_resource id="db" class="ocf" provider="heartbeat" type="Dummy">
          <lrm_rsc_op id="db_last_0" operation="start" call-id="1" rc-code="0" op-status="0" interval="0" exit-reason="" last-rc-change="1772373930" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" transition-key="1:1:0:xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx"/>
        </lrm_resource>
      </lrm_resources></lrm>
    </node_state>
    <node_state id="2" uname="n2" in_ccm="true" crmd="online" join="member" expected="member"/>
  </status>
</cib>
