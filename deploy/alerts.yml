# Alert rules for Prometheus. Add this file to `rule_files`. docs/observability.md says what to do for each alert.
groups:
  - name: distributed-actor
    rules:
      # Counts the faults among the errors that methods return, and the variants of `SystemError`, each of which is one capitalized
      # word. It leaves out rate limits, and calls whose callers have left or are sent to another node.
      # Some exporters write the name without its unit.
      - alert: CallsFail
        expr: >
          sum by (job, rpc_method) (
            rate({__name__=~"rpc_server_call_duration(_seconds)?_count", rpc_response_status_code=~"Unknown|Internal|Unavailable|DataLoss", error_type!="ShuttingDown"}[5m])
            or rate({__name__=~"rpc_server_call_duration(_seconds)?_count", error_type=~"[A-Z][A-Za-z]*", error_type!~"Cancelled|ShuttingDown|WrongNode", rpc_response_status_code!="ResourceExhausted"}[5m])
          ) / sum by (job, rpc_method) (rate({__name__=~"rpc_server_call_duration(_seconds)?_count"}[5m])) > 0.05
        for: 5m
        labels: { severity: critical }
        annotations: { summary: "More than 5% of the calls of {{ $labels.rpc_method }} fail" }

      # Only the client can count these failures.
      - alert: CallsGetNoReply
        expr: >
          sum by (job, rpc_method) (rate({__name__=~"rpc_client_call_duration(_seconds)?_count", error_type=~"Connect|Network|Deadline|NodeReplaced|UnknownName|UnknownNode|Service"}[5m]))
          / sum by (job, rpc_method) (rate({__name__=~"rpc_client_call_duration(_seconds)?_count"}[5m])) > 0.05
        for: 2m
        labels: { severity: critical }
        annotations: { summary: "More than 5% of the calls of {{ $labels.job }} to {{ $labels.rpc_method }} get no reply" }

      # A dead server has no metrics, so this looks for a job that has had some. Silence it when you retire a job.
      - alert: AllNodesDown
        expr: count by (job) (max_over_time(actor_node_ready[1d])) unless count by (job) (actor_node_ready)
        for: 2m
        labels: { severity: critical }
        annotations: { summary: "No node of {{ $labels.job }} is running" }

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
