<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.9" epoch="7" num_updates="3" admin_epoch="0" cib-last-written="Sat Nov 28 20:00:00 2026" update-origin="n1" have-quorum="1" dc-uuid="1">
  <configuration>
    <crm_config>
      <cluster_property_set id="cib-bootstrap-options">
        <nvpair id="opt-stonith" name="stonith-enabled" value="false"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="1" uname="n1"/>
      <node id="2" uname="n2"/>
    </nodes>
    <resources>
      <primitive id="A" class="ocf" provider="pacemaker" type="Dummy">
        <operations>
          <op id="A-monitor" name="monitor" interval="10s"/>
        </operations>
      </primitive>
    </resources>
    <constraints/>
  </configuration>
  <status>
    <node_state id="1" uname="n1" in_ccm="true" crmd="online" crm-debug-origin="test" join="member" expected="member"/>
    <node_state id="2" uname="n2" in_ccm="true" crmd="online" crm-debug-origin="test" join="member" expected="member"/>
  </status>
</cib>
