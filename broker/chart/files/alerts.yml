# Alert rules for Prometheus, made by `ottla generate alerts`. They watch the job `ottla`: a second cluster needs a job and rules of its
# own.
groups:
  - name: ottla
    rules:
      - alert: OttlaNodeDown
        expr: up{job="ottla"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is not responding"
          description: "Restart the node and check the end of its log."
      - alert: OttlaNoController
        expr: (sum(kafka_controller_kafkacontroller_activecontrollercount{job="ottla"}) or vector(0)) != 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} controllers are active; there must be exactly one"
          description: "A majority of the controllers must be running. The log and /readyz of a running node name those that it cannot reach."
      - alert: OttlaVoteLost
        expr: ottla_vote_lost{job="ottla"} > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is not a voter: the quorum tolerates one failure fewer"
          description: "Its log and /readyz show the commands that add it to the quorum."
      - alert: OttlaUncleanElection
        # After an outage the election comes before the first scrape, and the counter is never seen at 0.
        expr: |
          increase(kafka_controller_controllerstats_uncleanleaderelections_total{job="ottla"}[15m]) > 0
          or (kafka_controller_controllerstats_uncleanleaderelections_total{job="ottla"} > 0
            unless kafka_controller_controllerstats_uncleanleaderelections_total{job="ottla"} offset 15m)
        labels: {severity: critical}
        annotations:
          summary: "an out-of-sync replica was elected leader: acknowledged records may be lost"
          description: "The controller's log names the partition."
      - alert: OttlaDataLost
        expr: count by (id) (ottla_condition{job="ottla", severity="loss"}) > 0
        labels: {severity: critical}
        annotations:
          summary: "acknowledged records are or may be lost: {{ $labels.id }}"
          description: "`ottla health` names the partitions. The alert lasts until `ottla health --acknowledge {{ $labels.id }}`."
      - alert: OttlaCondition
        # Full and offline disks have alerts of their own.
        expr: max by (id, subject) (ottla_condition{job="ottla", severity="failure", id!~"disk-(full|failed|absent|hung|opening)"}) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.subject }}: {{ $labels.id }}"
          description: "`ottla health` has the cause and the remedy."
      - alert: OttlaLastingWarning
        expr: max by (id, subject) (ottla_condition{job="ottla", severity="warning", id!="clock-jumped"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.subject }}: {{ $labels.id }}"
          description: "`ottla health` has the cause and the remedy."
      - alert: OttlaPartitionsWithoutLeader
        expr: sum(kafka_controller_kafkacontroller_offlinepartitionscount{job="ottla"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions have no leader and cannot be read or written"
          description: "`ottla cluster status` names them, and the brokers that have them."
      - alert: OttlaUnderMinInSync
        expr: sum(kafka_server_replicamanager_underminisrpartitioncount{job="ottla"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions reject writes with acks=all: too few replicas are in sync"
          description: "`ottla cluster status` names the brokers that are missing."
      - alert: OttlaUnderReplicated
        expr: sum(kafka_server_replicamanager_underreplicatedpartitions{job="ottla"}) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} partitions are under-replicated"
          description: "`ottla cluster status` names the brokers that are missing or behind."
      - alert: OttlaCertificateExpiresSoon
        expr: ottla_tls_certificate_expiry_days{job="ottla"} < 14
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "A certificate of {{ $labels.instance }} expires in {{ $value }} days"
          description: "Replace its file, for example with `ottla secure renew`. The node reloads it without a restart."
      - alert: OttlaPartitionsDamaged
        expr: ottla_partitions_offline{job="ottla"} > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot serve {{ $value }} of its partitions"
          description: "Its log names the file and the reason."
      - alert: OttlaDiskFails
        expr: kafka_log_logmanager_offlinelogdirectorycount{job="ottla"} > 0
        labels: {severity: critical}
        annotations:
          summary: "a disk of {{ $labels.instance }} is failing"
          description: "Its log names the directory. Replace the disk, and start the node with an empty directory in its place."
      - alert: OttlaDiskFull
        expr: ottla_disk_full{job="ottla"} > 0
        labels: {severity: critical}
        annotations:
          summary: "the disk of {{ $labels.instance }} is full: it rejects writes"
          description: "Delete topics, or lower their retention."
      - alert: OttlaDiskFillsUp
        expr: ottla_disk_free_bytes{job="ottla"} / ottla_disk_size_bytes{job="ottla"} < 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "the disk of {{ $labels.instance }} has less than 10% free"
          description: "Delete topics, lower their retention, or reassign partitions: a full disk rejects writes."
      - alert: OttlaGroupIsBehind
        expr: max by (consumergroup, topic) (ottla_group_lag_seconds{job="ottla"}) > 300
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "group {{ $labels.consumergroup }} is {{ $value | humanizeDuration }} behind in {{ $labels.topic }}"
          description: "`ottla group describe` shows its members and their lag. `ottla group delete` removes an unused group."
      - alert: OttlaQueueLostRecords
        expr: sum by (group, topic) (increase(ottla_queue_removed_unfinished_total{job="ottla"}[1h])) > 0
        labels: {severity: critical}
        annotations:
          summary: "records of {{ $labels.topic }} were deleted before the share group {{ $labels.group }} finished them"
          description: "They are never delivered. `ottla group describe` counts them. `ottla queue create` makes retention wait."
      - alert: OttlaDeadLettersFailing
        expr: max by (group, topic) (ottla_queue_dead_letters_failing{job="ottla"}) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "the share group {{ $labels.group }} cannot write dead letters for {{ $labels.topic }}"
          description: "`ottla group describe` names the cause. The records stay unfinished until retention deletes them."
      - alert: OttlaQueueBlocked
        expr: max by (group, topic) (ottla_queue_blocked{job="ottla"}) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "the share group {{ $labels.group }} gets no new records of {{ $labels.topic }}, because too many wait"
          description: "`ottla group describe` names the limit. Add partitions, or give delayed records a topic of their own."
      - alert: OttlaQueueIsBehind
        expr: max by (group, topic) (ottla_queue_oldest_unfinished_seconds{job="ottla"}) > 300
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "the share group {{ $labels.group }} has had a record of {{ $labels.topic }} unfinished for {{ $value | humanizeDuration }}"
          description: "`ottla group describe` shows its members and retries. `ottla group delete` removes an unused group."
      - alert: OttlaQueueDueTimesWrong
        expr: |
          sum by (group, event) (increase(ottla_queue_records_total{job="ottla",event=~"invalid_due_time|due_beyond_retention"}[1h])) > 0
        labels: {severity: warning}
        annotations:
          summary: "the share group {{ $labels.group }} gets records with unusable due times: {{ $labels.event }}"
          description: "Correct the producer's delay header, or make retention wait with `ottla queue create`."
      - alert: OttlaLinkStopped
        expr: sum by (link, topic) (ottla_link_partitions_stopped{job="ottla"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "link {{ $labels.link }} has stopped for {{ $value }} partitions of {{ $labels.topic }}"
          description: "The source has lost, deleted or replaced records. `ottla link status` names the offsets and your choices."
      - alert: OttlaLinkStalled
        expr: sum by (link) (ottla_link_partitions_stalled{job="ottla"}) > 0 or max by (link) (ottla_link_problems{job="ottla"}) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "link {{ $labels.link }} cannot copy everything"
          description: "`ottla link status` names the cause."
      - alert: OttlaLinkIsUnverified
        expr: sum by (link, topic) (ottla_link_partitions_verifying{job="ottla"}) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "link {{ $labels.link }} may have deleted keys in {{ $labels.topic }}"
          description: "`ottla link status` says why the keys have not been compared."
      - alert: OttlaLinkIsBehind
        expr: max by (link, topic) (ottla_link_lag_seconds{job="ottla"}) > 300
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "link {{ $labels.link }} is {{ $value | humanizeDuration }} behind in {{ $labels.topic }}"
          description: "Check the network to the source, its quotas, and the disks of this cluster."
      - alert: OttlaObjectStoreFailing
        expr: ottla_remote_store_failing{job="ottla"} > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot use the object store"
          description: "`ottla health` names the cause and the fix. Tiered topics stay on the disks meanwhile, and fill them."
      - alert: OttlaTieredPartitionsFailing
        expr: sum by (topic) (ottla_tier_partitions_failing{job="ottla"}) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions of {{ $labels.topic }} cannot be uploaded or read from the object store"
          description: "`ottla topic describe` names the object, the cause and the fix."
      - alert: OttlaUploadsAreBehind
        expr: |
          ottla_tier_pending_age_seconds{job="ottla"} > on (instance) group_left () (ottla_remote_upload_max_delay_seconds{job="ottla"} + 900)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "a record of {{ $labels.topic }} has waited {{ $value | humanizeDuration }} for its upload"
          description: "Check `ottla health`, the upload rate's limit, remote.log.copy.disable, and `ottla txn find-hanging`."
      - alert: OttlaRestorePointsFailing
        expr: ottla_restore_point_failing{job="ottla"} > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot take restore points"
          description: "`ottla health` names the cause. A restore would get the metadata and group offsets of the last one."
      # Mirrors are scraped as the job `ottla-mirror`.
      - alert: OttlaMirrorDown
        expr: up{job="ottla-mirror"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "the mirror at {{ $labels.instance }} is not responding"
          description: "Restart it. Other instances take over its work meanwhile."
      - alert: OttlaMirrorStalled
        expr: max by (source, target) (ottla_mirror_problems) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "the mirror from {{ $labels.source }} to {{ $labels.target }} cannot copy everything"
          description: "`ottla mirror FILE --status` names the cause."
      - alert: OttlaMirrorIsBehind
        expr: max by (source, target) (ottla_mirror_lag_seconds) > 300
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "the mirror from {{ $labels.source }} to {{ $labels.target }} is {{ $value | humanizeDuration }} behind"
          description: "Check the network and the quotas of both clusters, or start another instance."
      # Connect workers are scraped as the job `ottla-connect`.
      - alert: OttlaConnectWorkerDown
        expr: up{job="ottla-connect"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "the Connect worker at {{ $labels.instance }} is not responding"
          description: "Restart it. Other workers take over its tasks meanwhile."
      - alert: OttlaConnectTaskFailed
        expr: max by (connector) (ottla_connect_task_failed) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "a task of the connector {{ $labels.connector }} keeps failing"
          description: "`ottla connect status` names the cause. A PostgreSQL source retains the server's log meanwhile."
