# Tests of the alert rules, for `promtool test rules`.
rule_files: [../alerts.yml]
tests:
  - name: quiet errors, a rate limit, dropped calls and a restart raise no alert
    interval: 1m
    input_series:
      - { series: 'rpc_server_call_duration_seconds_count{job="shop",rpc_method="Shop/order"}', values: 0+100x20 }
      - { series: 'rpc_server_call_duration_seconds_count{job="shop",rpc_method="Shop/order",error_type="shop::SoldOut",rpc_response_status_code="NotFound"}', values: 0+100x20 }
      - { series: 'rpc_server_call_duration_seconds_count{job="shop",rpc_method="Shop/order",error_type="u32",rpc_response_status_code="FailedPrecondition"}', values: 0+100x20 }
      - { series: 'rpc_server_call_duration_seconds_count{job="shop",rpc_method="Shop/order",error_type="Cancelled"}', values: 0+100x20 }
      - { series: 'rpc_server_call_duration_seconds_count{job="shop",rpc_method="Shop/order",error_type="WrongNode"}', values: 0+100x20 }
      - { series: 'rpc_server_call_duration_seconds_count{job="shop",rpc_method="Shop/order",error_type="ShuttingDown",rpc_response_status_code="Unavailable"}', values: 0+100x20 }
      - { series: 'rpc_server_call_duration_seconds_count{job="shop",rpc_method="Shop/order",error_type="Overloaded",rpc_response_status_code="ResourceExhausted"}', values: 0+100x20 }
      - { series: 'rpc_client_call_duration_seconds_count{job="web",rpc_method="Shop/order",error_type="Overloaded",rpc_response_status_code="ResourceExhausted"}', values: 0+100x20 }
      - { series: 'actor_node_ready{job="shop",instance="south"}', values: 1x10 stale 1x8 }
      - { series: 'actor_overloaded{instance="north",actor_type="Shop"}', values: 0x20 }
      - { series: 'actor_node_ready{instance="north"}', values: 1x13 0 1x5 }
      - { series: 'actor_replicas_down{instance="north",service="catalog"}', values: 0x13 1 0x5 }
      - { series: 'actor_node_problems{instance="north",kind="shutting_down"}', values: 0x13 1 0x5 }
    promql_expr_test:
      - { expr: 'count_over_time(ALERTS{alertstate="firing"}[20m])', eval_time: 20m, exp_samples: [] }

  - name: each incident raises its alert
    interval: 1m
    input_series:
      - { series: 'rpc_server_call_duration_seconds_count{job="shop",rpc_method="Shop/order"}', values: 0+100x20 }
      - { series: 'rpc_server_call_duration_seconds_count{job="shop",rpc_method="Shop/order",error_type="Unauthorized"}', values: 0+10x20 }
      - { series: 'actor_overloaded{instance="north",actor_type="Shop"}', values: 1x20 }
      - { series: 'actor_node_ready{instance="north"}', values: 0x20 }
      - { series: 'actor_replicas_down{instance="north",service="catalog"}', values: 1x20 }
      - { series: 'actor_node_problems{instance="north",kind="member_dead"}', values: 1x20 }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - { labels: '{alertname="CallsFail"}', value: 1 }
          - { labels: '{alertname="ActorOverloaded"}', value: 1 }
          - { labels: '{alertname="NodeNotReady"}', value: 1 }
          - { labels: '{alertname="ReplicaDown"}', value: 1 }
          - { labels: '{alertname="NodeProblem"}', value: 1 }

  - name: a fault and a dead server raise their alerts, whichever exporter names the metrics
    interval: 1m
    input_series:
      - { series: 'rpc_server_call_duration_seconds_count{job="shop",rpc_method="Shop/order",error_type="anyhow::Error",rpc_response_status_code="Internal"}', values: 0+10x20 }
      - { series: 'rpc_server_call_duration_count{job="bank",rpc_method="Bank/pay",error_type="anyhow::Error",rpc_response_status_code="Internal"}', values: 0+10x20 }
      - { series: 'rpc_client_call_duration_count{job="shop",rpc_method="Catalog/price",error_type="Connect",rpc_response_status_code="Unavailable"}', values: 0+10x20 }
      - { series: 'actor_node_ready{job="shop",instance="north"}', values: 1x20 }
      - { series: 'actor_node_ready{job="shop",instance="south"}', values: 1x5 stale }
      - { series: 'actor_node_ready{job="catalog",instance="west"}', values: 1x5 stale }
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - { labels: '{alertname="CallsFail",job="shop"}', value: 1 }
          - { labels: '{alertname="CallsFail",job="bank"}', value: 1 }
          - { labels: '{alertname="CallsGetNoReply",job="shop"}', value: 1 }
          - { labels: '{alertname="AllNodesDown",job="catalog"}', value: 1 }
