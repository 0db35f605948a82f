# Tests of the alert rules, for `promtool test rules`.
rule_files: [../alerts.yml]
tests:
  - name: own errors, dropped calls and a restart raise no alert
    interval: 1m
    input_series:
      - { series: 'rpc_server_call_duration_seconds_count{job="shop",rpc_method="Shop/order"}', values: 0+100x20 }
      - { series: 'rpc_server_call_duration_seconds_count{job="shop",rpc_method="Shop/order",error_type="shop::SoldOut"}', values: 0+100x20 }
      - { series: 'rpc_server_call_duration_seconds_count{job="shop",rpc_method="Shop/order",error_type="u32"}', values: 0+100x20 }
      - { series: 'rpc_server_call_duration_seconds_count{job="shop",rpc_method="Shop/order",error_type="Cancelled"}', values: 0+100x20 }
      - { series: 'rpc_server_call_duration_seconds_count{job="shop",rpc_method="Shop/order",error_type="WrongNode"}', values: 0+100x20 }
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
