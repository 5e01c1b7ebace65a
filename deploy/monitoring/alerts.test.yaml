# Checks that each alert fires for its fault, and none in normal operation: promtool test rules deploy/monitoring/alerts.test.yaml
rule_files: [alerts.yaml]
evaluation_interval: 1m
tests:
  - name: nothing fires while one node restarts and 1 % of requests fail
    interval: 1m
    input_series:
      - {series: 'up{job="rapport",instance="n1"}', values: '1x200'}
      - {series: 'up{job="rapport",instance="n2"}', values: '1x60 0x4 1x140'}
      - {series: 'node_ready{job="rapport",instance="n1"}', values: '1x200'}
      - {series: 'node_ready{job="rapport",instance="n2"}', values: '1x59 stale _x4 0 1x140'}
      - {series: 'node_http_requests_total{job="rapport",route="/v1/events",status="2xx"}', values: '0+990x200'}
      - {series: 'node_http_requests_total{job="rapport",route="/v1/events",status="5xx"}', values: '0+10x200'}
      - {series: 'node_http_requests_total{job="rapport",route="/readyz",status="5xx"}', values: '0+6000x200'}
      - {series: 'node_http_request_seconds_bucket{job="rapport",route="/v1/customers/{id}/decisions",le="0.1"}', values: '0+100x200'}
      - {series: 'node_http_request_seconds_bucket{job="rapport",route="/v1/customers/{id}/decisions",le="+Inf"}', values: '0+100x200'}
      - {series: 'node_calls_refused_total{job="rapport"}', values: '0+5x200'}
      - {series: 'actors_regulatory_messages_not_sent_total{job="rapport"}', values: '3x200'}
      - {series: 'actors_messages_failed_total{job="rapport"}', values: '0+5x200'}
      - {series: 'node_messages_total{job="rapport",outcome="sent"}', values: '0+100x200'}
      - {series: 'storage_free_bytes{job="rapport"}', values: '2e9x200'}
      - {series: 'node_data_dir_free_bytes{job="rapport"}', values: '9e8x200'}
      - {series: 'node_cluster_members{job="rapport",instance="n1"}', values: '2x200'}
      - {series: 'node_cluster_unhealthy_members{job="rapport",instance="n1"}', values: '0x59 1 0x140'}
      - {series: 'node_evicted{job="rapport",instance="n1"}', values: '0x200'}
      - {series: 'node_clock_wrong{job="rapport",instance="n1"}', values: '0x200'}
      - {series: 'node_clock_skew_seconds{job="rapport",instance="n1"}', values: '-0.3x60 8x2 0.3x137'}
      - {series: 'node_stored_data_ahead_seconds{job="rapport",instance="n1"}', values: '0x200'}
      - {series: 'node_gateway_up{job="rapport",channel="sms"}', values: '1x60 0x8 1x140'}
      - {series: 'node_blocklist_stale{job="rapport",list="dnd"}', values: '0x60 1x8 0x140'}
      - {series: 'node_source_up{job="rapport",source="orders"}', values: '1x200'}
      - {series: 'node_source_records_total{job="rapport",source="orders",outcome="accepted"}', values: '0+100x200'}
      - {series: 'node_feed_behind_seconds{job="rapport",feed="warehouse"}', values: '30x200'}
      - {series: 'node_consumer_lag_seconds{job="rapport",name="results"}', values: '1x60 20 150 200 1x137'}
      - {series: 'node_consumer_lag_seconds{job="rapport",name="hubs"}', values: '0+60x200'}
      - {series: 'actors_timer_lag_seconds{job="rapport",class="bulk"}', values: '0+60x50 0x150'}
      - {series: 'node_certificate_days_left{job="rapport"}', values: '300x200'}
      - {series: 'node_http_certificate_days_left{job="rapport"}', values: '60x200'}
      - {series: 'node_tokens_expiring{job="rapport"}', values: '0x200'}
      - {series: 'node_store_traces_left{job="rapport"}', values: '1x60 0x140'}
    promql_expr_test:
      - {expr: 'count_over_time(ALERTS{alertstate="firing"}[200m])', eval_time: 200m}

  - name: a cluster without a ready node pages within two minutes, even if another cluster is healthy
    interval: 1m
    input_series:
      - {series: 'up{job="rapport",namespace="a",instance="n1"}', values: '1x10'}
      - {series: 'up{job="rapport",namespace="a",instance="n2"}', values: '1 1 0x8'}
      - {series: 'up{job="rapport",namespace="b",instance="n1"}', values: '1x10'}
      - {series: 'node_ready{job="rapport",namespace="a",instance="n1"}', values: '1 1 0x8'}
      - {series: 'node_ready{job="rapport",namespace="a",instance="n2"}', values: '1 1 stale'}
      - {series: 'node_ready{job="rapport",namespace="b",instance="n1"}', values: '1x10'}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 2m}
      - expr: ALERTS{alertstate="firing"}
        eval_time: 4m
        exp_samples:
          - {labels: 'ALERTS{alertname="RapportDown",alertstate="firing",namespace="a",severity="page"}', value: 1}

  - name: a node that gave up its shards is reported, however briefly; an unhealthy one that keeps them pages
    interval: 1m
    input_series:
      - {series: 'node_evicted{job="rapport",namespace="evicted",instance="n1"}', values: '0x30'}
      - {series: 'node_evicted{job="rapport",namespace="evicted",instance="n2"}', values: '1x30'}
      - {series: 'node_cluster_unhealthy_members{job="rapport",namespace="evicted",instance="n1"}', values: '1x30'}
      - {series: 'node_cluster_unhealthy_members{job="rapport",namespace="evicted",instance="n2"}', values: '1x30'}
      - {series: 'node_evicted{job="rapport",namespace="brief",instance="n1"}', values: '0 1 0x28'}
      - {series: 'node_evicted{job="rapport",namespace="frozen",instance="n1"}', values: '0x30'}
      - {series: 'node_cluster_unhealthy_members{job="rapport",namespace="frozen",instance="n1"}', values: '1x10 0x19'}
    promql_expr_test:
      - expr: count by (alertname, severity, namespace, instance) (ALERTS{alertstate="firing",namespace!=""})
        eval_time: 5m
        exp_samples:
          - {labels: '{alertname="RapportNodeEvicted",namespace="evicted",instance="n2",severity="ticket"}', value: 1}
          - {labels: '{alertname="RapportNodeEvicted",namespace="brief",instance="n1",severity="ticket"}', value: 1}
          - {labels: '{alertname="RapportUnhealthyNodeKeepsShards",namespace="frozen",severity="page"}', value: 1}
      - expr: count by (namespace) (ALERTS{alertstate="firing",namespace!=""})
        eval_time: 20m
        exp_samples: [{labels: '{namespace="evicted"}', value: 1}]

  - name: a wrong clock, a skew in either direction and data from the future each raise one alert
    interval: 1m
    input_series:
      - {series: 'node_clock_wrong{job="rapport",instance="wrong"}', values: '1x10'}
      - {series: 'node_clock_skew_seconds{job="rapport",instance="wrong"}', values: '172800x10'}
      - {series: 'node_clock_wrong{job="rapport",instance="ahead"}', values: '0x10'}
      - {series: 'node_clock_skew_seconds{job="rapport",instance="ahead"}', values: '8x10'}
      - {series: 'node_clock_wrong{job="rapport",instance="behind"}', values: '0x10'}
      - {series: 'node_clock_skew_seconds{job="rapport",instance="behind"}', values: '-8x10'}
      - {series: 'node_stored_data_ahead_seconds{job="rapport",instance="corrected"}', values: '2592000x10'}
    promql_expr_test:
      - expr: count by (alertname, severity, instance) (ALERTS{alertstate="firing",instance!=""})
        eval_time: 8m
        exp_samples:
          - {labels: '{alertname="RapportClockWrong",instance="wrong",severity="page"}', value: 1}
          - {labels: '{alertname="RapportClockSkewed",instance="ahead",severity="ticket"}', value: 1}
          - {labels: '{alertname="RapportClockSkewed",instance="behind",severity="ticket"}', value: 1}
          - {labels: '{alertname="RapportStoredDataAhead",instance="corrected",severity="ticket"}', value: 1}

  - name: a folder without new files or without a reader is noticed, one that has moved or was removed is not
    interval: 1m
    input_series:
      - {series: 'node_source_alert_after_seconds{job="rapport",source="late"}', values: '1200x60'}
      - {series: 'node_source_last_file_timestamp_seconds{job="rapport",source="late"}', values: '600x60'}
      - {series: 'node_source_alert_after_seconds{job="rapport",source="unread"}', values: '1200x60'}
      - {series: 'node_source_alert_after_seconds{job="rapport",source="moved"}', values: '1200x60'}
      - {series: 'node_source_last_file_timestamp_seconds{job="rapport",source="moved",instance="n1"}', values: '0x60'}
      - {series: 'node_source_last_file_timestamp_seconds{job="rapport",source="moved",instance="n2"}', values: '0+60x60'}
      - {series: 'node_source_alert_after_seconds{job="rapport",source="removed"}', values: '0x60'}
      - {series: 'node_source_last_file_timestamp_seconds{job="rapport",source="removed"}', values: '0x60'}
    promql_expr_test:
      - expr: count by (source) (ALERTS{alertname="RapportNoFileArrived",alertstate="firing"})
        eval_time: 30m
        exp_samples: [{labels: '{source="unread"}', value: 1}]
      - expr: count by (source) (ALERTS{alertname="RapportNoFileArrived",alertstate="firing"})
        eval_time: 40m
        exp_samples: [{labels: '{source="unread"}', value: 1}, {labels: '{source="late"}', value: 1}]

  - name: an alert fires when there are no scrape targets
    interval: 1m
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 2m
        exp_samples: [{labels: 'ALERTS{alertname="RapportDown",alertstate="firing",job="rapport",severity="page"}', value: 1}]

  - name: a vanished pod, one failing route, a cluster node's disk and a growing backlog are noticed, a shrinking one is not
    interval: 1m
    input_series:
      - {series: 'up{job="rapport",instance="n1"}', values: '1x60'}
      - {series: 'up{job="rapport",instance="n2"}', values: '1x5 stale'}
      - {series: 'node_ready{job="rapport",instance="n1"}', values: '1x60'}
      - {series: 'node_cluster_members{job="rapport",instance="n1"}', values: '2x60'}
      - {series: 'node_data_dir_free_bytes{job="rapport",instance="n1"}', values: '1e8x60'}
      - {series: 'node_http_requests_total{job="rapport",route="/v1/events",status="2xx"}', values: '0+9000x60'}
      - {series: 'node_http_requests_total{job="rapport",route="/console",status="5xx"}', values: '0+2x60'}
      - {series: 'node_source_lag_records{job="rapport",source="usage"}', values: '20000+100x60'}
      - {series: 'node_source_lag_records{job="rapport",source="orders"}', values: '90000-100x60'}
    promql_expr_test:
      - expr: count by (alertname, route, source) (ALERTS{alertstate="firing"})
        eval_time: 60m
        exp_samples:
          - {labels: '{alertname="RapportNodeMissing"}', value: 1}
          - {labels: '{alertname="RapportDataDirNearlyFull"}', value: 1}
          - {labels: '{alertname="RapportRouteFails",route="/console"}', value: 1}
          - {labels: '{alertname="RapportSourceBehind",source="usage"}', value: 1}

  - name: a counter's first value fires for an hour
    interval: 1m
    input_series:
      - {series: 'up{job="rapport",instance="n1"}', values: '1x100'}
      - {series: 'node_ready{job="rapport",instance="n1"}', values: '1x100'}
      - {series: 'node_source_records_total{job="rapport",source="orders",outcome="dead_letter"}', values: '_x10 500x90'}
      - {series: 'node_source_records_total{job="rapport",source="usage",outcome="lost"}', values: '_x10 70x90'}
      - {series: 'node_source_recreated_total{job="rapport",source="crm"}', values: '_x10 1x90'}
    promql_expr_test:
      - expr: count by (alertname, source) (ALERTS{alertstate="firing"})
        eval_time: 12m
        exp_samples:
          - {labels: '{alertname="RapportEventsUnusable",source="orders"}', value: 1}
          - {labels: '{alertname="RapportEventsLost",source="usage"}', value: 1}
          - {labels: '{alertname="RapportEventsLost",source="crm"}', value: 1}
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 80m}

  - name: fact writes that keep failing are reported although the node is ready
    interval: 1m
    input_series:
      - {series: 'up{job="rapport",instance="n1"}', values: '1x30'}
      - {series: 'node_ready{job="rapport",instance="n1"}', values: '1x30'}
      - {series: 'node_fact_writes_failing{job="rapport",instance="n1"}', values: '1 0x9 1x20'}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 6m}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 18m
        exp_samples: [{labels: '{alertname="RapportFactWritesFail"}', value: 1}]

  - name: a stalled fact consumer on one node is reported within ten minutes
    interval: 1m
    input_series:
      - {series: 'up{job="rapport",instance="n1"}', values: '1x30'}
      - {series: 'node_ready{job="rapport",instance="n1"}', values: '1x30'}
      - {series: 'node_consumer_lag_seconds{job="rapport",instance="n1",name="results"}', values: '0+60x30'}
      - {series: 'node_consumer_lag_seconds{job="rapport",instance="n2",name="results"}', values: '0x30'}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 10m
        exp_samples:
          - {labels: 'ALERTS{alertname="RapportConsumerBehind",alertstate="firing",name="results",severity="ticket"}', value: 1}

  - name: each fault fires its own alert
    interval: 1m
    input_series:
      - {series: 'up{job="rapport",instance="n1"}', values: '1x200'}
      - {series: 'up{job="rapport",instance="n2"}', values: '0x200'}
      - {series: 'up{job="rapport",instance="n3"}', values: '1x200'}
      - {series: 'node_ready{job="rapport",instance="n1"}', values: '1x200'}
      - {series: 'node_ready{job="rapport",instance="n3"}', values: '0x200'}
      - {series: 'node_playbook_failing{job="rapport",instance="n1"}', values: '1x200'}
      - {series: 'node_job_failing{job="rapport",instance="n1",name="results"}', values: '1x200'}
      - {series: 'node_http_requests_total{job="rapport",route="/v1/events",status="2xx"}', values: '0+90x200'}
      - {series: 'node_http_requests_total{job="rapport",route="/v1/events",status="5xx"}', values: '0+10x200'}
      - {series: 'node_http_request_seconds_bucket{job="rapport",route="/v1/customers/{id}/decisions",le="0.5"}', values: '0+90x200'}
      - {series: 'node_http_request_seconds_bucket{job="rapport",route="/v1/customers/{id}/decisions",le="1"}', values: '0+100x200'}
      - {series: 'node_http_request_seconds_bucket{job="rapport",route="/v1/customers/{id}/decisions",le="+Inf"}', values: '0+100x200'}
      - {series: 'node_calls_refused_total{job="rapport"}', values: '0+600x200'}
      - {series: 'actors_regulatory_messages_not_sent_total{job="rapport"}', values: '0x180 1x20'}
      - {series: 'actors_messages_failed_total{job="rapport"}', values: '0x180 50x20'}
      - {series: 'node_messages_total{job="rapport",outcome="sent"}', values: '0+1x200'}
      - {series: 'storage_free_bytes{job="rapport"}', values: '9e8x200'}
      - {series: 'node_gateway_up{job="rapport",channel="sms"}', values: '0x200'}
      - {series: 'node_gateway_up{job="rapport",channel="push"}', values: '1x200'}
      - {series: 'node_blocklist_stale{job="rapport",list="dnd"}', values: '1x200'}
      - {series: 'node_gateway_paused_by_bounces{job="rapport",channel="mail"}', values: '1x200'}
      - {series: 'node_source_up{job="rapport",source="orders"}', values: '0x200'}
      - {series: 'node_source_records_total{job="rapport",source="orders",outcome="dead_letter"}', values: '0+1x200'}
      - {series: 'node_feed_behind_seconds{job="rapport",feed="warehouse"}', values: '0+60x200'}
      - {series: 'node_consumer_lag_seconds{job="rapport",name="results"}', values: '0+60x200'}
      - {series: 'actors_timer_lag_seconds{job="rapport",instance="n1",class="service"}', values: '90x200'}
      - {series: 'node_certificate_days_left{job="rapport"}', values: '20x200'}
      - {series: 'node_http_certificate_days_left{job="rapport"}', values: '-1x200'}
      - {series: 'node_tokens_expiring{job="rapport"}', values: '1x200'}
      - {series: 'node_store_traces_left{job="rapport"}', values: '1x200'}
      - {series: 'node_erasure_requests_overdue{job="rapport"}', values: '1x200'}
    promql_expr_test:
      - expr: count by (alertname, severity, instance, channel, source, feed, list) (ALERTS{alertstate="firing"})
        eval_time: 200m
        exp_samples:
          - {labels: '{alertname="RapportNodeAway",instance="n2",severity="ticket"}', value: 1}
          - {labels: '{alertname="RapportNodeAway",instance="n3",severity="ticket"}', value: 1}
          - {labels: '{alertname="RapportPlaybookFailing",instance="n1",severity="page"}', value: 1}
          - {labels: '{alertname="RapportJobFailing",instance="n1",severity="ticket"}', value: 1}
          - {labels: '{alertname="RapportCallsFail",severity="page"}', value: 1}
          - {labels: '{alertname="RapportRouteFails",severity="ticket"}', value: 1}
          - {labels: '{alertname="RapportDecisionsSlow",severity="page"}', value: 1}
          - {labels: '{alertname="RapportMessagesFailing",severity="ticket"}', value: 1}
          - {labels: '{alertname="RapportRegulatoryMessageNotSent",severity="ticket"}', value: 1}
          - {labels: '{alertname="RapportCallsRefused",severity="page"}', value: 1}
          - {labels: '{alertname="RapportDiskNearlyFull",severity="page"}', value: 1}
          - {labels: '{alertname="RapportGatewayDown",channel="sms",severity="page"}', value: 1}
          - {labels: '{alertname="RapportBounceSurge",channel="mail",severity="page"}', value: 1}
          - {labels: '{alertname="RapportBlocklistStale",list="dnd",severity="page"}', value: 1}
          - {labels: '{alertname="RapportSourceStopped",source="orders",severity="ticket"}', value: 1}
          - {labels: '{alertname="RapportEventsUnusable",source="orders",severity="ticket"}', value: 1}
          - {labels: '{alertname="RapportFeedBehind",feed="warehouse",severity="ticket"}', value: 1}
          - {labels: '{alertname="RapportConsumerBehind",severity="ticket"}', value: 1}
          - {labels: '{alertname="RapportTimersLate",instance="n1",severity="ticket"}', value: 1}
          - {labels: '{alertname="RapportErasureOverdue",severity="ticket"}', value: 1}
          - {labels: '{alertname="RapportCertificateEnds",severity="ticket"}', value: 1}
          - {labels: '{alertname="RapportHttpCertificateEnds",severity="ticket"}', value: 1}
          - {labels: '{alertname="RapportTokenEnds",severity="ticket"}', value: 1}
          - {labels: '{alertname="RapportErasureUnfinished",severity="ticket"}', value: 1}

  - name: a skipped record raises an alert for an hour, also the first one
    interval: 1m
    input_series:
      - {series: 'node_records_skipped_total{job="rapport",instance="first"}', values: '_x80 1x20'}
      - {series: 'node_records_skipped_total{job="rapport",instance="again"}', values: '1x80 2x20'}
      - {series: 'node_records_skipped_total{job="rapport",instance="repaired"}', values: '1x100'}
    promql_expr_test:
      - expr: count by (instance) (ALERTS{alertname="RapportRecordUnreadable",alertstate="firing"})
        eval_time: 90m
        exp_samples:
          - {labels: '{instance="first"}', value: 1}
          - {labels: '{instance="again"}', value: 1}

  - name: a run is either stalled or failing, and a short interruption is neither
    interval: 1m
    input_series:
      - {series: 'node_campaign_stalled_seconds{job="rapport",run="stuck"}', values: '0+60x60'}
      - {series: 'node_campaign_failing{job="rapport",run="stuck"}', values: '0x60'}
      - {series: 'node_campaign_stalled_seconds{job="rapport",run="broken"}', values: '0+60x60'}
      - {series: 'node_campaign_failing{job="rapport",run="broken"}', values: '1x60'}
      - {series: 'node_campaign_stalled_seconds{job="rapport",run="recovered"}', values: '0+60x8 0x52'}
      - {series: 'node_campaign_failing{job="rapport",run="recovered"}', values: '1x8 0x52'}
    promql_expr_test:
      - expr: count by (alertname, run) (ALERTS{alertname=~"RapportCampaign.*",alertstate="firing"})
        eval_time: 8m
      - expr: count by (alertname, run) (ALERTS{alertname=~"RapportCampaign.*",alertstate="firing"})
        eval_time: 40m
        exp_samples:
          - {labels: '{alertname="RapportCampaignStalled",run="stuck"}', value: 1}
          - {labels: '{alertname="RapportCampaignFailing",run="broken"}', value: 1}
