# Prometheus alert rules. Severity `page` needs an immediate response; `ticket` can wait for working hours.
#
# Scrape the nodes as the job `rapport`. Clusters are distinguished by the label `namespace`, if present, so run one cluster per
# namespace. deploy/README.md explains how to load the rules, and alerts.test.yaml tests them.
groups:
  - name: rapport
    rules:
      - alert: RapportDown
        expr: |
          count by (namespace) (up{job="rapport"}) unless count by (namespace) (node_ready{job="rapport"} == 1)
            or absent(up{job="rapport"})
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "No node is ready"
          description: >-
            All requests fail, but no acknowledged write is lost. /readyz on any node gives the reason and the fix. If most nodes are
            down, restart them with their data directories.
          runbook_url: docs/how-to/run-a-node.md#health-checks

      - alert: RapportRecordUnreadable
        # The series appears with the first skipped record.
        expr: >-
          increase(node_records_skipped_total{job="rapport"}[1h]) > 0
          or (node_records_skipped_total{job="rapport"} > 0 unless node_records_skipped_total{job="rapport"} offset 1h)
        labels: {severity: ticket}
        annotations:
          summary: "Lists on {{ $labels.instance }} omit an unreadable record"
          description: >-
            The record is corrupt, or a newer release wrote it. Search the node's log for "skipped an unreadable record".
          runbook_url: docs/how-to/run-a-node.md#unreadable-records

      - alert: RapportPlaybookFailing
        expr: node_playbook_failing{job="rapport"} > 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} cannot compile the active playbook"
          description: >-
            The node decides with an outdated playbook, or serves no customers. `rapport cluster status` shows the error.
            Roll back with `rapport playbook rollback ID`.
          runbook_url: docs/how-to/change-the-playbook.md#if-a-node-cannot-compile-the-playbook

      - alert: RapportJobFailing
        expr: node_job_failing{job="rapport"} > 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "Job {{ $labels.name }} keeps failing on {{ $labels.instance }}"
          description: >-
            The node serves customers, but this background job makes no progress. `rapport job list` on that node shows the error.
          runbook_url: docs/how-to/background-jobs.md#a-job-is-failing

      - alert: RapportNodeAway
        expr: up{job="rapport"} == 0 or node_ready{job="rapport"} == 0
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "Node {{ $labels.instance }} is down or not ready"
          description: >-
            Other nodes serve its customers, but a three-node cluster cannot tolerate a second failure. Restore it today. `rapport
            cluster status` on a running node recommends an action.
          runbook_url: docs/how-to/run-a-cluster.md#troubleshooting

      - alert: RapportNodeMissing
        expr: max by (namespace) (node_cluster_members{job="rapport"}) - count by (namespace) (up{job="rapport"}) > 0
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value }} cluster nodes are missing from the scrape targets"
          description: >-
            A pod cannot be scheduled, or a node was shut down without `rapport node remove`. `rapport node list` shows which.
          runbook_url: docs/how-to/run-a-cluster.md#troubleshooting

      - alert: RapportNodeEvicted
        # Also fires for a node that got its shards back within minutes.
        expr: max_over_time(node_evicted{job="rapport"}[15m]) > 0
        labels: {severity: ticket}
        annotations:
          summary: "Node {{ $labels.instance }} gave up its shards"
          description: >-
            It could not reach the store or a peer, or its clock was wrong. Other nodes serve its customers until it has been healthy
            for a while. `rapport cluster check` names the cause.
          runbook_url: docs/how-to/run-a-cluster.md#unhealthy-nodes

      - alert: RapportUnhealthyNodeKeepsShards
        expr: max by (namespace) (node_cluster_unhealthy_members{job="rapport"}) - sum by (namespace) (node_evicted{job="rapport"}) > 0
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "{{ $value }} nodes cannot serve their customers, but keep their shards"
          description: >-
            The cluster is frozen, its upgrade is not finalised, or too many nodes are unhealthy. `rapport cluster check` names the
            nodes and the cause. Fix it, or drain them.
          runbook_url: docs/how-to/run-a-cluster.md#unhealthy-nodes

      - alert: RapportClockWrong
        expr: node_clock_wrong{job="rapport"} == 1
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "The clock of {{ $labels.instance }} disagrees with the majority's"
          description: >-
            The node runs no turns, timers or jobs. Fix its time synchronisation before other nodes drift too; it then recovers
            automatically.
          runbook_url: docs/how-to/run-a-cluster.md#a-wrong-clock

      - alert: RapportClockSkewed
        expr: abs(node_clock_skew_seconds{job="rapport"}) > 5 unless node_clock_wrong{job="rapport"} == 1
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "The clock of {{ $labels.instance }} differs from its peers' by {{ $value | humanizeDuration }}"
          description: >-
            The node still serves, so caps, quiet hours and timers may be off by as much. Check time synchronisation on all nodes.
          runbook_url: docs/how-to/run-a-cluster.md#a-wrong-clock

      - alert: RapportStoredDataAhead
        expr: node_stored_data_ahead_seconds{job="rapport"} > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} found stored data dated {{ $value | humanizeDuration }} after its clock"
          description: >-
            Either its clock is behind, or a node once ran with a clock that was ahead. Check the clock first.
          runbook_url: docs/how-to/run-a-node.md#after-a-wrong-clock

      - alert: RapportCallsFail
        expr: |
          sum by (namespace) (rate(node_http_requests_total{job="rapport",route!~"/readyz|/healthz|/metrics",status="5xx"}[5m]))
            / sum by (namespace) (rate(node_http_requests_total{job="rapport",route!~"/readyz|/healthz|/metrics"}[5m])) > 0.05
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "{{ $value | humanizePercentage }} of all requests fail"
          description: >-
            Nodes are running but return 5xx, most often because the store is unreachable. The outcome label of actors_turns_total shows
            the errors.
          runbook_url: docs/how-to/slow-or-failing-requests.md#high-error-rate

      - alert: RapportRouteFails
        expr: |
          sum by (namespace, route) (rate(node_http_requests_total{job="rapport",route!~"/readyz|/healthz",status="5xx"}[15m]))
            / sum by (namespace, route) (rate(node_http_requests_total{job="rapport"}[15m])) > 0.05
        for: 20m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value | humanizePercentage }} of requests to {{ $labels.route }} fail"
          description: >-
            One route has a high error rate, even if its share of traffic is small. Its error responses give the cause.
          runbook_url: docs/how-to/slow-or-failing-requests.md#high-error-rate

      - alert: RapportDecisionsSlow
        expr: |
          histogram_quantile(0.99, sum by (namespace, le)
            (rate(node_http_request_seconds_bucket{job="rapport",route="/v1/customers/{id}/decisions"}[5m]))) > 0.5
        for: 10m
        labels: {severity: page}
        annotations:
          summary: "The p99 decision latency is {{ $value | humanizeDuration }}"
          description: >-
            Apps and agents wait, or continue without an offer. Check whether the bottleneck is the store, the disk or the CPU.
          runbook_url: docs/how-to/slow-or-failing-requests.md#high-latency

      - alert: RapportCallsRefused
        expr: sum by (namespace) (rate(node_calls_refused_total{job="rapport"}[5m])) > 1
        for: 10m
        labels: {severity: page}
        annotations:
          summary: "{{ $value | humanize }} requests per second are rejected with 429"
          description: >-
            Nodes are near their limit of in-flight requests. Bulk input is shed first, decisions and care desk requests last. Pause
            imports, then add CPUs or a node.
          runbook_url: docs/how-to/slow-or-failing-requests.md#overload-429

      - alert: RapportDiskNearlyFull
        expr: storage_free_bytes{job="rapport"} < 1e9
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "Only {{ $value | humanize1024 }}B of disk space is free on {{ $labels.instance }}"
          description: >-
            Below free_disk_bytes_min (64 MiB) the node rejects all writes. It recovers automatically when you free space.
          runbook_url: docs/how-to/run-a-node.md#disk

      - alert: RapportDataDirNearlyFull
        expr: node_data_dir_free_bytes{job="rapport"} < 2e8
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "Only {{ $value | humanize1024 }}B is free in the data directory of {{ $labels.instance }}"
          description: >-
            A cluster node needs this disk for its Raft log, and for channels and feeds of kind `file`. Free space or enlarge the
            volume.
          runbook_url: docs/how-to/run-a-node.md#disk

      - alert: RapportGatewayDown
        expr: min by (namespace, channel) (node_gateway_up{job="rapport"}) == 0
        for: 10m
        labels: {severity: page}
        annotations:
          summary: "The gateway of channel {{ $labels.channel }} is down"
          description: >-
            Messages are queued and retried automatically, and abandoned after give_up_after (24 hours). Fix the gateway, or its URL in
            the playbook.
          runbook_url: docs/how-to/messages-not-sent.md#a-gateway-is-down

      - alert: RapportBounceSurge
        expr: max by (namespace, channel) (node_gateway_paused_by_bounces{job="rapport"}) > 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "Channel {{ $labels.channel }} is paused after a surge of hard bounces"
          description: >-
            It sends nothing, not even service messages, until its hold is released. Check the gateway and the addresses, and undo wrong
            bounces with `rapport blocklist lift`.
          runbook_url: docs/how-to/opt-outs-and-blocklists.md#bounce-surges

      - alert: RapportBlocklistStale
        expr: max by (namespace, list) (node_blocklist_stale{job="rapport"}) > 0
        for: 10m
        labels: {severity: page}
        annotations:
          summary: "Blocklist {{ $labels.list }} is older than its max_age"
          description: >-
            Marketing on its channels is deferred, and abandoned after 24 hours. Import the current list with `rapport import
            blocklist`.
          runbook_url: docs/how-to/opt-outs-and-blocklists.md#keep-a-list-up-to-date

      - alert: RapportRegulatoryMessageNotSent
        expr: sum by (namespace) (increase(actors_regulatory_messages_not_sent_total{job="rapport"}[1h])) > 0
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value | humanize }} regulatory messages were not sent in the last hour"
          description: >-
            Customers lack a notice that you may have to give. Find the reason in its campaign or journey, fix it, and send it again.
          runbook_url: docs/how-to/messages-not-sent.md#regulatory-messages

      - alert: RapportMessagesFailing
        expr: |
          sum by (namespace) (increase(actors_messages_failed_total{job="rapport"}[1h])) >= 10
            > 0.1 * sum by (namespace) (increase(node_messages_total{job="rapport",outcome=~"sent|refused"}[1h]))
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value | humanize }} messages of campaigns and journeys failed in the last hour"
          description: >-
            Gateways refused them, or reported them as failed. `rapport report attention` names their runs and steps.
          runbook_url: docs/how-to/messages-not-sent.md#a-gateway-refuses-messages

      - alert: RapportErasureOverdue
        expr: max by (namespace) (node_erasure_requests_overdue{job="rapport"}) > 0
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "Erasure requests are overdue"
          description: >-
            Requests have been open for longer than erasure_due_days. An administrator finds them in the console, under Customers.
          runbook_url: docs/how-to/erase-a-customer.md#erasure-requests

      - alert: RapportSourceStopped
        expr: min by (namespace, source) (node_source_up{job="rapport"}) == 0
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "Source {{ $labels.source }} has stopped reading events"
          description: >-
            Events wait in Kafka or in the folder, so decisions use outdated data. `rapport cluster status` shows the reason.
          runbook_url: docs/how-to/read-from-kafka.md#delivery-guarantees

      # Every node reports the limit, so this also fires when no node reads the folder.
      - alert: RapportNoFileArrived
        expr: |
          max by (namespace, source) (node_source_alert_after_seconds{job="rapport"}) > 0
            unless time() - max by (namespace, source) (node_source_last_file_timestamp_seconds{job="rapport"})
              <= max by (namespace, source) (node_source_alert_after_seconds{job="rapport"})
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "Source {{ $labels.source }} has applied no file for more than {{ $value | humanizeDuration }}"
          description: >-
            Check the system that delivers the files, the mount, and the source's node. `rapport cluster status` on the reading node
            shows any rejected file.
          runbook_url: docs/how-to/read-from-a-folder.md#monitoring

      - alert: RapportSourceBehind
        expr: |
          sum by (namespace, source) (node_source_lag_records{job="rapport"}) > 10000
            and sum by (namespace, source) (deriv(node_source_lag_records{job="rapport"}[15m])) >= 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "Source {{ $labels.source }} lags by {{ $value | humanize }} records and is not catching up"
          description: >-
            Decisions use outdated data. Add partitions and nodes before the topic's retention deletes unread records.
          runbook_url: docs/how-to/read-from-kafka.md#delivery-guarantees

      # In this alert and the next, `unless` catches a counter's first value, which increase() does not see.
      - alert: RapportEventsLost
        expr: |
          sum by (namespace, source) (
            increase(node_source_records_total{job="rapport",outcome="lost"}[1h]) > 0
            or increase(node_source_recreated_total{job="rapport"}[1h]) > 0
            or (node_source_records_total{job="rapport",outcome="lost"} unless node_source_records_total offset 1h)
            or (node_source_recreated_total{job="rapport"} unless node_source_recreated_total offset 1h)
          ) > 0
        labels: {severity: page}
        annotations:
          summary: "Kafka deleted unread records of source {{ $labels.source }}"
          description: >-
            The topic's retention expired, or the topic was recreated. The records may include opt-outs, so have the producer resend
            them.
          runbook_url: docs/how-to/read-from-kafka.md#lost-records

      - alert: RapportEventsUnusable
        expr: |
          sum by (namespace, source) (
            increase(node_source_records_total{job="rapport",outcome=~"dead_letter|refused"}[1h]) > 0
            or (node_source_records_total{job="rapport",outcome=~"dead_letter|refused"} unless node_source_records_total offset 1h)
          ) > 0
        labels: {severity: ticket}
        annotations:
          summary: "Source {{ $labels.source }} received invalid records"
          description: >-
            They were skipped. The dead letter topic, the `rejects` folder or the log gives the reason for each.
          runbook_url: docs/how-to/read-from-kafka.md#delivery-guarantees

      - alert: RapportFactWritesFail
        expr: max_over_time(node_fact_writes_failing{job="rapport"}[3m]) == 1
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} can't write facts"
          description: >-
            Its decisions, responses and opt-outs fail, although it may be ready. `rapport cluster check` shows the error.
          runbook_url: docs/how-to/back-up-and-restore.md#restore

      - alert: RapportFeedBehind
        expr: max by (namespace, feed) (node_feed_behind_seconds{job="rapport"}) > 900
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "Feed {{ $labels.feed }} lags by {{ $value | humanizeDuration }}"
          description: >-
            Its receiver is failing or too slow. Facts are retained for facts_days (400). `rapport feed list` shows the reason.
          runbook_url: docs/how-to/export-facts.md#restart-a-stopped-feed

      # Feeds have the alert above, and a hub's receiver is its client's responsibility.
      - alert: RapportConsumerBehind
        expr: max by (namespace, name) (node_consumer_lag_seconds{job="rapport",name!~"feeds|parallel_feeds|hubs"}) > 120
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "Fact consumer {{ $labels.name }} lags by {{ $value | humanizeDuration }}"
          description: >-
            Reports or models are out of date, but no data is lost. `rapport cluster status` names the node and the log, and `rapport
            job list` on that node shows the error.
          runbook_url: docs/how-to/background-jobs.md#consumer-lag

      - alert: RapportTimersLate
        expr: |
          max by (namespace, instance, class) (
            actors_timer_lag_seconds{job="rapport",class="service"} > 60 or actors_timer_lag_seconds{job="rapport",class="bulk"} > 3600
          )
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "The {{ $labels.class }} timers of {{ $labels.instance }} are {{ $value | humanizeDuration }} late"
          description: >-
            Journey steps, retries and deferred messages wait, and may expire. Raise wakes_per_second_max.
          runbook_url: docs/how-to/slow-or-failing-requests.md#late-timers

      - alert: RapportCertificateEnds
        expr: node_certificate_days_left{job="rapport"} < 21
        labels: {severity: ticket}
        annotations:
          summary: "The peer certificate of {{ $labels.instance }} expires in {{ $value }} days"
          description: >-
            After that, the node cannot open connections to its peers. Issue new certificates and replace the files.
          runbook_url: docs/how-to/run-a-cluster.md#renew-certificates

      - alert: RapportHttpCertificateEnds
        expr: node_http_certificate_days_left{job="rapport"} < 21
        labels: {severity: ticket}
        annotations:
          summary: "The HTTPS certificate of {{ $labels.instance }} expires in {{ $value }} days"
          description: >-
            After that, clients reject the node. Replace the certificate files; the node reloads them within seconds.
          runbook_url: docs/how-to/enable-authentication.md#tls

      - alert: RapportTokenEnds
        expr: max(node_tokens_expiring{job="rapport"}) > 0
        labels: {severity: ticket}
        annotations:
          summary: "A token in use expires within 30 days, or has expired"
          description: >-
            After that, its clients get 401, and a gateway can't forward opt-outs. `rapport cluster status` names the token. Rotate it.
          runbook_url: docs/how-to/enable-authentication.md#create-tokens

      - alert: RapportErasureUnfinished
        expr: node_store_traces_left{job="rapport"} == 1
        for: 3h
        labels: {severity: ticket}
        annotations:
          summary: "The store of {{ $labels.instance }} may still contain bytes of erased customers"
          description: >-
            Wiping its unused space has failed, or is still running. `rapport job list` shows the error of the job `wipe`.
          runbook_url: docs/how-to/erase-a-customer.md#data-that-can-remain

      - alert: RapportSendingPaused
        expr: max by (namespace, scope) (node_hold_age_seconds{job="rapport",scope=~"all|marketing|channel"}) > 2 * 3600
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "Sending has been paused for {{ $value | humanizeDuration }} (scope: {{ $labels.scope }})"
          description: >-
            Queued messages expire after 24 hours. `rapport cluster status` shows who set the hold, and why. Repeat an interrupted consent
            import instead of releasing its hold.
          runbook_url: docs/how-to/pause-sending.md#a-pause-lasts-too-long

      - alert: RapportSendingPartlyPaused
        expr: max by (namespace, scope) (node_hold_age_seconds{job="rapport",scope!~"all|marketing|channel|run"}) > 8 * 3600
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "One {{ $labels.scope }} has been paused for {{ $value | humanizeDuration }}"
          description: >-
            Its queued messages expire after 24 hours. `rapport cluster status` shows who set the hold, and why.
          runbook_url: docs/how-to/pause-sending.md#a-pause-lasts-too-long

      - alert: RapportCampaignStalled
        expr: |
          max by (namespace, run) (node_campaign_stalled_seconds{job="rapport"}) > 1800
            unless max by (namespace, run) (node_campaign_failing{job="rapport"}) > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "Campaign run {{ $labels.run }} has made no progress for {{ $value | humanizeDuration }}"
          description: >-
            It is neither paused nor outside its sending hours. Check its gateway, the store and holds with `rapport cluster status`.
          runbook_url: docs/how-to/background-jobs.md#a-campaign-run-is-stuck

      - alert: RapportCampaignFailing
        expr: max by (namespace, run) (node_campaign_failing{job="rapport"}) > 0
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "Campaign run {{ $labels.run }} keeps failing"
          description: >-
            `rapport campaign show` gives the error. The run continues automatically once the cause is fixed, unless it has paused itself.
          runbook_url: docs/how-to/background-jobs.md#a-campaign-run-is-stuck

      - alert: RapportModelStale
        expr: max by (namespace) (node_model_age_seconds{job="rapport"}) > 8 * 86400
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: "The learned model was last trained {{ $value | humanizeDuration }} ago"
          description: >-
            Decisions continue, but the model ignores recent responses. Check the jobs `results`, `learner` and `models` with `rapport job
            list`.
          runbook_url: docs/how-to/background-jobs.md#the-model-is-stale

      - alert: RapportHistoryStale
        expr: max by (namespace) (node_history_model_age_seconds{job="rapport"}) > 8 * 86400
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: "The model from history was last replaced {{ $value | humanizeDuration }} ago"
          description: >-
            Its weekly training has failed, or was held back because its model was much worse. `GET /v1/learning/history` gives the reason.
          runbook_url: docs/how-to/recommend-from-history.md#keep-the-model-current

      - alert: RapportHistoryLacksPurchases
        expr: >-
          max by (namespace) (node_history_purchase_age_seconds{job="rapport"} - node_history_model_age_seconds{job="rapport"}) > 8 * 86400
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: "At the latest training, the newest reported purchase was {{ $value | humanizeDuration }} old"
          description: >-
            The model ignores recent sales. Check the feed of purchases, and then run `rapport learning history`.
          runbook_url: docs/how-to/recommend-from-history.md#keep-the-model-current

      - alert: RapportHistoryDegraded
        expr: max by (namespace) (node_history_model_degraded{job="rapport"}) > 0
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: "A much worse model from history is in use"
          description: >-
            Three weekly trainings lost over half of the lead over popularity, and the third was published. Check the imports of attributes
            and purchases, and then run `rapport learning history`.
          runbook_url: docs/how-to/recommend-from-history.md#keep-the-model-current

      - alert: RapportModelMiscalibrated
        expr: max by (namespace, rung) (node_learning_rung_miscalibrated{job="rapport"}) > 0
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: "The predictions of the model tier {{ $labels.rung }} are off by a factor of two"
          description: >-
            Offers may be ranked badly. Check that all channels still report responses, and do so within three days.
          runbook_url: docs/how-to/background-jobs.md#the-model-is-miscalibrated

      - alert: RapportUpgradeNotFinalized
        expr: max by (namespace) (cluster_version_supported{job="rapport"}) > max by (namespace) (cluster_version{job="rapport"})
        for: 1d
        labels: {severity: ticket}
        annotations:
          summary: "An upgrade has not been finalised for a day"
          description: >-
            New formats stay disabled until then. `rapport cluster version` shows the nodes. Upgrade the rest and run `rapport cluster
            finalize`, or roll back.
          runbook_url: docs/how-to/upgrade.md#finalise
