<cib crm_feature_set="3.19.6" validate-with="pacemaker-3.9" epoch="9" num_updates="1" admin_epoch="0" have-quorum="1" dc-uuid="1">
  <configuration>
    <crm_config>
      <cluster_property_set id="cib-bootstrap-options">
        <nvpair id="o1" name="stonith-enabled" value="true"/>
        <nvpair id="o2" name="placement-strategy" value="balanced"/>
        <nvpair id="o3" name="node-health-strategy" value="progressive"/>
        <nvpair id="o4" name="priority-fencing-delay" value="10s"/>
        <nvpair id="o5" name="shutdown-lock" value="true"/>
        <nvpair id="o6" name="no-quorum-policy" value="freeze"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="1" uname="n1"><utilization id="u1"><nvpair id="u1c" name="cpu" value="4"/></utilization>
        <instance_attributes id="a1"><nvpair id="a1h" name="#health-disk" value="green"/></instance_attributes></node>
      <node id="2" uname="n2" type="member"/>
      <node id="3" uname="n3" score="5"/>
      <node id="r1" uname="r1" type="remote"/>
    </nodes>
    <resources>
      <template id="t" class="ocf" provider="heartbeat" type="Dummy">
        <operations><op id="t-m" name="monitor" interval="10s" role="Started" on-fail="restart"/></operations>
        <meta_attributes id="t-meta"><nvpair id="t-meta-p" name="priority" value="3"/></meta_attributes>
      </template>
      <primitive id="F" class="stonith" type="fence_x"/>
      <primitive id="A" template="t">
        <meta_attributes id="A-meta"><nvpair id="A-rs" name="resource-stickiness" value="10"/>
          <nvpair id="A-mt" name="migration-threshold" value="2"/><nvpair id="A-am" name="allow-migrate" value="true"/>
          <nvpair id="A-ft" name="failure-timeout" value="60s"/></meta_attributes>
        <utilization id="A-u"><nvpair id="A-uc" name="cpu" value="2"/></utilization>
      </primitive>
      <primitive id="r1" class="ocf" provider="pacemaker" type="remote"/>
      <primitive id="G0" class="ocf" provider="heartbeat" type="VirtualDomain">
        <meta_attributes id="G0-meta"><nvpair id="G0-rn" name="remote-node" value="guest"/></meta_attributes>
      </primitive>
      <group id="G">
        <primitive id="G1" class="ocf" provider="heartbeat" type="Dummy"/>
        <primitive id="G2" class="ocf" provider="heartbeat" type="Dummy">
          <instance_attributes id="G2-p" score="2"><rule id="G2-r" boolean-op="or"><expression id="G2-e" attribute="#uname" operation="eq" value="n1"/>
            <date_expression id="G2-d" operation="date_spec"><date_spec id="G2-ds" hours="0-23" weekdays="1-7"/></date_expression></rule>
            <nvpair id="G2-v" name="fake" value="1"/></instance_attributes>
        </primitive>
      </group>
      <clone id="C"><meta_attributes id="C-meta"><nvpair id="C-max" name="clone-max" value="3"/><nvpair id="C-i" name="interleave" value="true"/><nvpair id="C-n" name="notify" value="true"/></meta_attributes>
        <group id="CG"><primitive id="C1" class="ocf" provider="heartbeat" type="Dummy"/><primitive id="C2" class="lsb" type="thing"/></group></clone>
      <clone id="P"><meta_attributes id="P-meta"><nvpair id="P-p" name="promotable" value="true"/><nvpair id="P-pm" name="promoted-max" value="1"/></meta_attributes>
        <primitive id="P1" class="ocf" provider="pacemaker" type="Stateful"><operations>
          <op id="P1-m" name="monitor" interval="11s" role="Promoted" on-fail="demote"/><op id="P1-u" name="monitor" interval="12s" role="Unpromoted"/></operations></primitive></clone>
      <bundle id="B"><docker image="i" replicas="2" replicas-per-host="1"/><network ip-range-start="10.0.0.5"><port-mapping id="B-p" port="80"/></network>
        <storage><storage-mapping id="B-s" source-dir-root="/srv" target-dir="/srv"/></storage>
        <primitive id="B1" class="ocf" provider="heartbeat" type="Dummy"/></bundle>
    </resources>
    <constraints>
      <rsc_location id="l1" rsc="A" node="n1" score="100" resource-discovery="always"/>
      <rsc_location id="l2" rsc-pattern="G(.)"><rule id="l2r" score-attribute="pingd" role="Started"><expression id="l2e" attribute="pingd" operation="gt" type="integer" value="0"/></rule></rsc_location>
      <rsc_location id="l3"><resource_set id="l3s" role="Started" score="5"><resource_ref id="A"/><resource_ref id="G"/></resource_set><rule id="l3r" score="1"><date_expression id="l3d" operation="in_range" start="2020-01-01"><duration id="l3dd" years="50"/></date_expression></rule></rsc_location>
      <rsc_colocation id="c1" rsc="A" with-rsc="G" score="INFINITY" influence="false"/>
      <rsc_colocation id="c2" rsc="C" with-rsc="P" with-rsc-role="Promoted" score="-20" node-attribute="#uname"/>
      <rsc_colocation id="c3" score="5"><resource_set id="c3a" sequential="true"><resource_ref id="G"/><resource_ref id="C"/></resource_set><resource_set id="c3b"><resource_ref id="F"/></resource_set></rsc_colocation>
      <rsc_order id="d1" first="A" then="C" kind="Mandatory" symmetrical="true"/>
      <rsc_order id="d2" first="P" first-action="promote" then="G" then-action="start" score="10"/>
      <rsc_order id="d3" kind="Serialize"><resource_set id="d3a" require-all="false" sequential="false"><resource_ref id="A"/><resource_ref id="T"/></resource_set><resource_set id="d3b" action="start"><resource_ref id="B"/></resource_set></rsc_order>
      <rsc_ticket id="k1" rsc="G" ticket="tick" loss-policy="fence"/>
    </constraints>
    <tags><tag id="T"><obj_ref id="G1"/><obj_ref id="F"/></tag></tags>
    <fencing-topology><fencing-level id="fl" index="1" devices="F" target="n1"/></fencing-topology>
    <op_defaults><meta_attributes id="od"><rule id="odr"><op_expression id="ode" name="monitor" interval="10s"/></rule><nvpair id="odt" name="timeout" value="30s"/></meta_attributes></op_defaults>
    <rsc_defaults><meta_attributes id="rd"><rule id="rdr"><rsc_expression id="rde" class="ocf" provider="heartbeat" type="Dummy"/></rule><nvpair id="rds" name="resource-stickiness" value="1"/></meta_attributes></rsc_defaults>
  </configuration>
  <status>
    <node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member">
      <transient_attributes id="1"><instance_attributes id="s1"><nvpair id="s1p" name="pingd" value="100"/><nvpair id="s1f" name="fail-count-A#monitor_10000" value="1"/><nvpair id="s1l" name="last-failure-A#monitor_10000" value="1699999999"/><nvpair id="s1m" name="master-P1" value="10"/></instance_attributes></transient_attributes>
      <lrm id="1"><lrm_resources>
        <lrm_resource id="A" class="ocf" provider="heartbeat" type="Dummy">
          <lrm_rsc_op id="A_last_0" operation_key="A_start_0" operation="start" interval="0" call-id="5" rc-code="0" op-status="0" crm_feature_set="3.19.6" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" last-rc-change="1699999000" on_node="n1" transition-key="1:1:0:0f0f0f0f-0000-0000-0000-000000000000" transition-magic="0:0;1:1:0:0f0f0f0f-0000-0000-0000-000000000000"/>
          <lrm_rsc_op id="A_last_failure_0" operation_key="A_monitor_10000" operation="monitor" interval="10000" call-id="6" rc-code="1" op-status="0" exit-reason="broken" crm_feature_set="3.19.6" last-rc-change="1699999999" on_node="n1" transition-key="2:1:0:0f0f0f0f-0000-0000-0000-000000000000" transition-magic="0:1;2:1:0:0f0f0f0f-0000-0000-0000-000000000000"/>
        </lrm_resource>
        <lrm_resource id="G1" class="ocf" provider="heartbeat" type="Dummy">
          <lrm_rsc_op id="G1_last_0" operation_key="G1_migrate_to_0" operation="migrate_to" interval="0" call-id="7" rc-code="0" op-status="0" migrate_source="n1" migrate_target="n2" crm_feature_set="3.19.6" last-rc-change="1699999000" on_node="n1" transition-key="3:1:0:0f0f0f0f-0000-0000-0000-000000000000" transition-magic="0:0;3:1:0:0f0f0f0f-0000-0000-0000-000000000000"/>
        </lrm_resource>
        <lrm_resource id="P1" class="ocf" provider="pacemaker" type="Stateful">
          <lrm_rsc_op id="P1_last_0" operation_key="P1_promote_0" operation="promote" interval="0" call-id="8" rc-code="0" op-status="0" crm_feature_set="3.19.6" last-rc-change="1699999000" on_node="n1" transition-key="4:1:0:0f0f0f0f-0000-0000-0000-000000000000" transition-magic="0:0;4:1:0:0f0f0f0f-0000-0000-0000-000000000000"/>
        </lrm_resource>
        <lrm_resource id="gone" class="ocf" provider="heartbeat" type="Dummy" container="G0">
          <lrm_rsc_op id="gone_last_0" operation_key="gone_start_0" operation="start" interval="0" call-id="9" rc-code="0" op-status="0" crm_feature_set="3.19.6" last-rc-change="1699999000" on_node="n1" transition-key="5:1:0:0f0f0f0f-0000-0000-0000-000000000000" transition-magic="0:0;5:1:0:0f0f0f0f-0000-0000-0000-000000000000"/>
        </lrm_resource>
      </lrm_resources></lrm>
    </node_state>
    <node_state id="2" uname="n2" in_ccm="true" crmd="online" join="member" expected="member">
      <lrm id="2"><lrm_resources>
        <lrm_resource id="C1:0" class="ocf" provider="heartbeat" type="Dummy">
          <lrm_rsc_op id="C1:0_last_0" operation_key="C1:0_start_0" operation="start" interval="0" call-id="-1" rc-code="193" op-status="-1" crm_feature_set="3.19.6" last-rc-change="1699999000" on_node="n2" transition-key="6:1:0:0f0f0f0f-0000-0000-0000-000000000000" transition-magic="-1:193;6:1:0:0f0f0f0f-0000-0000-0000-000000000000"/>
        </lrm_resource>
      </lrm_resources></lrm>
    </node_state>
    <node_state id="3" uname="n3" in_ccm="false" crmd="offline" join="down" expected="member">
      <lrm id="3"><lrm_resources>
        <lrm_resource id="G2" class="ocf" provider="heartbeat" type="Dummy">
          <lrm_rsc_op id="G2_last_0" operation_key="G2_stop_0" operation="stop" interval="0" call-id="3" rc-code="1" op-status="4" crm_feature_set="3.19.6" last-rc-change="1699999000" on_node="n3" transition-key="7:1:0:0f0f0f0f-0000-0000-0000-000000000000" transition-magic="4:1;7:1:0:0f0f0f0f-0000-0000-0000-000000000000"/>
        </lrm_resource>
      </lrm_resources></lrm>
    </node_state>
    <node_state id="r1" uname="r1" remote_node="true" node_fenced="0"/>
    <tickets><ticket_state id="tick" granted="false" last-granted="1699990000"/></tickets>
  </status>
</cib>
