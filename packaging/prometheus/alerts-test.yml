# For `promtool test rules`: each series is healthy for ten minutes, and then has its fault.
rule_files: [systole-alerts.yml]
tests:
  - interval: 1m
    input_series:
      - {series: 'up{job="systole"}', values: '1+0x10 0+0x10'}
      - {series: 'systole_up', values: '1+0x10 0+0x10'}
      - {series: 'systole_quorate', values: '1+0x10 0+0x10'}
      - {series: 'systole_dc_present', values: '1+0x10 0+0x10'}
      - {series: 'systole_node_state{state="unclean"}', values: '0+0x10 1+0x10'}
      - {series: 'systole_node_state{state="offline"}', values: '0+0x10 1+0x10'}
      - {series: 'systole_link_up', values: '1+0x10 0+0x10'}
      - {series: 'systole_token_rotation_seconds', values: '0.1+0x10 2+0x10'}
      - {series: 'systole_token_timeout_seconds', values: '3+0x10 3+0x10'}
      - {series: 'systole_resource_active', values: '1+0x10 0+0x10'}
      - {series: 'systole_resource_enabled', values: '1+0x10 1+0x10'}
      - {series: 'systole_resource_managed', values: '1+0x10 1+0x10'}
      - {series: 'systole_resource_failures', values: '0+0x10 1+0x10'}
      - {series: 'systole_fencing_last_timestamp_seconds{result="succeeded"}', values: '-3600+0x10 660+0x10'}
      - {series: 'systole_fencing_last_timestamp_seconds{result="failed"}', values: '-3600+0x10 660+0x10'}
      - {series: 'systole_fencing_enabled', values: '1+0x10 0+0x10'}
      - {series: 'systole_resource_promotable', values: '2+0x21'}
      - {series: 'systole_resource_role{node="n1", role="Promoted"}', values: '1+0x10 stale'}
      - {series: 'systole_fencing_failed', values: '0+0x10 1+0x10'}
      - {series: 'systole_check_findings{severity="error"}', values: '_x11 1+0x10'}
      - {series: 'systole_check_findings{severity="warning"}', values: '1+0x21'}
      - {series: 'systole_check_current', values: '1+0x10 0+0x10'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 10m, exp_samples: []}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="SystoleExporterDown"}', value: 1}
          - {labels: '{alertname="SystoleDaemonDown"}', value: 1}
          - {labels: '{alertname="SystoleNoQuorum"}', value: 1}
          - {labels: '{alertname="SystoleNoDC"}', value: 1}
          - {labels: '{alertname="SystoleNodeUnclean"}', value: 1}
          - {labels: '{alertname="SystoleNodeOffline"}', value: 1}
          - {labels: '{alertname="SystoleLinkDown"}', value: 1}
          - {labels: '{alertname="SystoleTokenSlow"}', value: 1}
          - {labels: '{alertname="SystoleResourceDown"}', value: 1}
          - {labels: '{alertname="SystoleResourceFailed"}', value: 1}
          - {labels: '{alertname="SystoleNodeFenced"}', value: 1}
          - {labels: '{alertname="SystoleFencingFailed"}', value: 1}
          - {labels: '{alertname="SystoleFencingDisabled"}', value: 1}
          - {labels: '{alertname="SystoleResourceNotPromoted"}', value: 1}
          - {labels: '{alertname="SystoleFencingUnresolved"}', value: 1}
          - {labels: '{alertname="SystoleCheckError"}', value: 1}
          - {labels: '{alertname="SystoleCheckOutdated"}', value: 1}
