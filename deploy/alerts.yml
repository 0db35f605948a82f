# Alert rules for Prometheus. Add this file to `rule_files`. docs/observability.md says what to do for each alert.
groups:
  - name: distributed-actor
    rules:
      # A variant of `SystemError` is one capitalized word. The errors that methods return themselves raise no alert, and neither do
      # calls whose callers have left, or are sent to another node.
      - alert: CallsFail
        expr: >
          sum by (job, rpc_method) (rate(rpc_server_call_duration_seconds_count{error_type=~"[A-Z][A-Za-z]*", error_type!~"Cancelled|ShuttingDown|WrongNode"}[5m]))
          / sum by (job, rpc_method) (rate(rpc_server_call_duration_seconds_count[5m])) > 0.05
        for: 5m
        labels: { severity: critical }
        annotations: { summary: "More than 5% of the calls of {{ $labels.rpc_method }} fail" }

      - alert: ActorOverloaded
        expr: max_over_time(actor_overloaded[1m]) > 0
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.actor_type }} on {{ $labels.instance }} gets more calls than it can serve" }

      - alert: NodeNotReady
        expr: actor_node_ready == 0
        for: 2m
        labels: { severity: critical }
        annotations: { summary: "{{ $labels.instance }} is not ready" }

      - alert: ReplicaDown
        expr: actor_replicas_down > 0
        for: 2m
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.instance }} cannot use a replica of {{ $labels.service }}" }

      # The kinds that are left out have an alert above.
      - alert: NodeProblem
        expr: actor_node_problems{kind!~"overloaded|not_ready|shutting_down"} > 0
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.instance }} has the problem {{ $labels.kind }}" }
