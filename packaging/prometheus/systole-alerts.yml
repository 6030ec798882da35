# Alert rules for the metrics of `systole web`. Scrape every node in a job named "systole".
groups:
  - name: systole
    rules:
      - alert: SystoleExporterDown
        expr: up{job="systole"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: 'systole web on {{ $labels.instance }} does not answer.'

      - alert: SystoleDaemonDown
        expr: systole_up == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.daemon }} on {{ $labels.instance }} is stopped, frozen or refuses access.'

      - alert: SystoleNoQuorum
        expr: systole_quorate == 0
        for: 10s
        labels: {severity: critical}
        annotations:
          summary: 'The partition of {{ $labels.instance }} has no quorum.'

      - alert: SystoleNoDC
        expr: systole_dc_present == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'The partition of {{ $labels.instance }} has no DC, so nothing is recovered.'

      - alert: SystoleNodeUnclean
        expr: systole_node_state{state="unclean"} == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.node }} is lost and has not been fenced.'

      - alert: SystoleNodeOffline
        expr: systole_node_state{state=~"offline|pending"} == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.node }} is {{ $labels.state }}.'

      - alert: SystoleLinkDown
        expr: systole_link_up == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: 'Link {{ $labels.link }} from {{ $labels.instance }} to {{ $labels.peer }} is down.'

      - alert: SystoleTokenSlow
        expr: systole_token_rotation_seconds > systole_token_timeout_seconds / 2
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: 'A token rotation takes more than half of the token timeout.'

      - alert: SystoleResourceDown
        expr: systole_resource_active == 0 and systole_resource_enabled > 0 and systole_resource_managed > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.resource }} is not running. Run "systole why {{ $labels.resource }}".'

      - alert: SystoleResourceNotPromoted
        expr: systole_resource_promotable > 0 unless ignoring (node, role) systole_resource_role{role="Promoted"}
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.resource }} has no promoted instance.'

      - alert: SystoleResourceFailed
        expr: systole_resource_failures > 0
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.resource }} has failed on {{ $labels.node }} and has not been cleaned up.'

      - alert: SystoleNodeFenced
        expr: time() - systole_fencing_last_timestamp_seconds{result="succeeded", action!="on"} < 900
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.node }} was fenced. Run "systole why {{ $labels.node }}".'

      - alert: SystoleFencingFailed
        expr: time() - systole_fencing_last_timestamp_seconds{result="failed"} < 900
        labels: {severity: critical}
        annotations:
          summary: 'The fencing action "{{ $labels.action }}" has failed for {{ $labels.node }}.'

      - alert: SystoleFencingDisabled
        expr: systole_fencing_enabled == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'Fencing is disabled, so a resource can run twice when a node is lost.'

      - alert: SystoleFencingUnresolved
        expr: systole_fencing_failed == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: 'No fencing of {{ $labels.node }} has succeeded since the last failure.'

      - alert: SystoleCheckError
        expr: systole_check_findings{severity="error"} > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: 'The check finds {{ $labels.code }} for {{ $labels.subject }}. Run "systole check".'

      - alert: SystoleCheckOutdated
        expr: systole_check_current == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'The check on {{ $labels.instance }} fails, or the cluster keeps changing.'
