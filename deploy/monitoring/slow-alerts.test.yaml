# Alerts that take hours to fire. A longer evaluation interval keeps their tests quick.
rule_files: [alerts.yaml]
evaluation_interval: 10m
tests:
  - name: a long pause fires once for all nodes until its release, and a narrow one later
    interval: 1m
    input_series:
      - {series: 'node_hold_age_seconds{job="rapport",instance="n1",scope="marketing"}', values: '0+60x180 0x360'}
      - {series: 'node_hold_age_seconds{job="rapport",instance="n2",scope="marketing"}', values: '0+60x180 0x360'}
      - {series: 'node_hold_age_seconds{job="rapport",instance="n1",scope="channel"}', values: '0+60x100 0x440'}
      - {series: 'node_hold_age_seconds{job="rapport",instance="n1",scope="offer"}', values: '0+60x540'}
    promql_expr_test:
      - expr: count by (alertname, scope) (ALERTS{alertname=~"RapportSending.*",alertstate="firing"})
        eval_time: 100m
      - expr: count by (alertname, scope) (ALERTS{alertname=~"RapportSending.*",alertstate="firing"})
        eval_time: 3h
        exp_samples:
          - {labels: '{alertname="RapportSendingPaused",scope="marketing"}', value: 1}
      - expr: count by (alertname, scope) (ALERTS{alertname=~"RapportSending.*",alertstate="firing"})
        eval_time: 9h
        exp_samples:
          - {labels: '{alertname="RapportSendingPartlyPaused",scope="offer"}', value: 1}

  - name: a stale model on one node is noticed, and weekly training is not stale
    interval: 1m
    input_series:
      - {series: 'node_model_age_seconds{job="rapport",namespace="a",instance="n1"}', values: '700000+60x70'}
      - {series: 'node_model_age_seconds{job="rapport",namespace="a",instance="n2"}', values: '0+60x70'}
      - {series: 'node_model_age_seconds{job="rapport",namespace="b",instance="n1"}', values: '604800+60x70'}
    promql_expr_test:
      - expr: count by (alertname, namespace) (ALERTS{alertname=~"RapportModel.*",alertstate="firing"})
        eval_time: 70m
        exp_samples:
          - {labels: '{alertname="RapportModelStale",namespace="a"}', value: 1}

  - name: a missed training, a stopped feed of purchases and a degraded model alert, and a weekly file does not
    interval: 1m
    input_series:
      - {series: 'node_history_model_age_seconds{job="rapport",namespace="missed"}', values: '700000+60x70'}
      - {series: 'node_history_purchase_age_seconds{job="rapport",namespace="missed"}', values: '800000+60x70'}
      - {series: 'node_history_model_age_seconds{job="rapport",namespace="stopped"}', values: '0+60x70'}
      - {series: 'node_history_purchase_age_seconds{job="rapport",namespace="stopped"}', values: '700000+60x70'}
      - {series: 'node_history_model_age_seconds{job="rapport",namespace="weekly"}', values: '600000+60x70'}
      - {series: 'node_history_purchase_age_seconds{job="rapport",namespace="weekly"}', values: '1250000+60x70'}
      - {series: 'node_history_model_degraded{job="rapport",namespace="weekly"}', values: '0x70'}
      - {series: 'node_history_model_degraded{job="rapport",namespace="worse"}', values: '1x70'}
    promql_expr_test:
      - expr: count by (alertname, namespace) (ALERTS{alertname=~"RapportHistory.*",alertstate="firing"})
        eval_time: 70m
        exp_samples:
          - {labels: '{alertname="RapportHistoryStale",namespace="missed"}', value: 1}
          - {labels: '{alertname="RapportHistoryLacksPurchases",namespace="stopped"}', value: 1}
          - {labels: '{alertname="RapportHistoryDegraded",namespace="worse"}', value: 1}

  - name: only the miscalibrated tier alerts
    interval: 1m
    input_series:
      - {series: 'node_learning_rung_miscalibrated{job="rapport",rung="bayes"}', values: '0x70'}
      - {series: 'node_learning_rung_miscalibrated{job="rapport",rung="trees"}', values: '1x70'}
    promql_expr_test:
      - expr: count by (alertname, rung) (ALERTS{alertname=~"RapportModel.*",alertstate="firing"})
        eval_time: 70m
        exp_samples:
          - {labels: '{alertname="RapportModelMiscalibrated",rung="trees"}', value: 1}

  - name: an upgrade that is not finalised is noticed after a day, even if a node restarts
    interval: 4m
    input_series:
      - {series: 'cluster_version{job="rapport",namespace="a",instance="n1"}', values: '1x380'}
      - {series: 'cluster_version_supported{job="rapport",namespace="a",instance="n1"}', values: '2x100 stale 2x280'}
      - {series: 'cluster_version_supported{job="rapport",namespace="a",instance="n2"}', values: '1x50 2x330'}
      - {series: 'cluster_version{job="rapport",namespace="b",instance="n1"}', values: '1x300 2x80'}
      - {series: 'cluster_version_supported{job="rapport",namespace="b",instance="n1"}', values: '2x380'}
    promql_expr_test:
      - expr: count by (alertname, namespace) (ALERTS{alertname=~"RapportUpgrade.*",alertstate="firing"})
        eval_time: 19h
      - expr: count by (alertname, namespace) (ALERTS{alertname=~"RapportUpgrade.*",alertstate="firing"})
        eval_time: 25h
        exp_samples:
          - {labels: '{alertname="RapportUpgradeNotFinalized",namespace="a"}', value: 1}
