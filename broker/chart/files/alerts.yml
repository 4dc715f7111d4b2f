# Alert rules for Prometheus, made by `ottla generate alerts`. They watch the job `ottla`: a second cluster needs a job and rules of its
# own. A description that begins with `$name` quotes a client's choice of name, so that a shell treats it as text.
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
        expr: count(ottla_condition{job="ottla", id="unclean-election"}) > 0
        labels: {severity: critical}
        annotations:
          summary: "an out-of-sync replica was elected leader: acknowledged records may be lost"
          description: "`ottla health` names the partitions. The alert lasts until `ottla health --acknowledge unclean-election`."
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
          summary: "A certificate in the {{ $labels.store }} of {{ $labels.instance }} expires in {{ $value }} days"
          description: >-
            Replace {{ $labels.subject }}. The node reloads its files without a restart. If Ottla has issued it, `ottla secure renew`
            replaces a node's certificate. The authority, which is in the truststore, needs `ottla secure replace-ca` once for each of
            its three steps. Add --dir unless the authority is in ./ottla-secure.
      - alert: OttlaPartitionsDamaged
        # A restarted broker does not know of corruption until it reads it again. The loss is stored.
        expr: ottla_partitions_offline{job="ottla"} > 0 or count by (id) (ottla_condition{job="ottla", id="records-corrupt"}) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} partitions are damaged{{ with $labels.instance }} on {{ . }}{{ end }}"
          description: >-
            `ottla health` names them, and their broker's log names the file and the reason. If it reports records-corrupt, repair the
            partition, and then run `ottla health --acknowledge records-corrupt`.
      - alert: OttlaDiskFails
        expr: kafka_log_logmanager_offlinelogdirectorycount{job="ottla"} > 0
        labels: {severity: critical}
        annotations:
          summary: "a disk of {{ $labels.instance }} is failing"
          description: >-
            `ottla health` names the directory and its state. A disk that is hung or unmounted may still be intact: mount it again,
            and restart the node. Replace it only if `ottla cluster status` shows no partition that is offline or has no leader,
            because it may have the only replica of those.
      - alert: OttlaDiskFull
        expr: ottla_disk_full{job="ottla"} > 0
        labels: {severity: critical}
        annotations:
          summary: "the disk of {{ $labels.instance }} is full: it rejects writes"
          description: >-
            `ottla reassign dirs list` shows the free space. Lower the retention of a topic, or remove one with all its records:
            `ottla topic delete TOPIC`.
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
          description: >-
            {{ $name := $labels.consumergroup | reReplaceAll "'" "'\\''" | printf "'%s'" -}}
            `ottla group describe -- {{ $name }}` shows its members and their lag. If it no longer reads this topic,
            `ottla group delete-offsets --topic={{ $labels.topic }} -- {{ $name }}` removes those offsets. If it is unused,
            `ottla group delete -- {{ $name }}` removes it with all its offsets.
      - alert: OttlaQueueLostRecords
        # The count and the loss are both stored. The count never falls, so acknowledging the loss ends the alert.
        expr: |
          sum by (group, topic) (ottla_queue_removed_unfinished_total{job="ottla"}) > 0
          and on (group) label_replace(ottla_condition{job="ottla", id="queue-dropped"}, "group", "$1", "subject", "(?s)share group (.*)")
        labels: {severity: critical}
        annotations:
          summary: "records of {{ $labels.topic }} were deleted before the share group {{ $labels.group }} finished them"
          description: >-
            {{ $name := $labels.group | reReplaceAll "'" "'\\''" | printf "'%s'" -}}
            They are never delivered. `ottla group describe -- {{ $name }}` counts them.
            `ottla queue create --group={{ $name }} -- {{ $labels.topic }}` makes retention wait for the group. The alert lasts until
            `ottla health --acknowledge queue-dropped`.
      - alert: OttlaDeadLettersFailing
        expr: max by (group, topic) (ottla_queue_dead_letters_failing{job="ottla"}) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "the share group {{ $labels.group }} cannot write dead letters for {{ $labels.topic }}"
          description: >-
            {{ $name := $labels.group | reReplaceAll "'" "'\\''" | printf "'%s'" -}}
            `ottla group describe -- {{ $name }}` names the cause. The records stay unfinished until retention deletes them.
      - alert: OttlaQueueBlocked
        expr: max by (group, topic) (ottla_queue_blocked{job="ottla"}) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "the share group {{ $labels.group }} gets no new records of {{ $labels.topic }}, because too many wait"
          description: >-
            {{ $name := $labels.group | reReplaceAll "'" "'\\''" | printf "'%s'" -}}
            `ottla group describe -- {{ $name }}` names the limit. Add partitions, or give delayed records a topic of their own.
      - alert: OttlaQueueIsBehind
        expr: max by (group, topic) (ottla_queue_oldest_unfinished_seconds{job="ottla"}) > 300
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "the share group {{ $labels.group }} has had a record of {{ $labels.topic }} unfinished for {{ $value | humanizeDuration }}"
          description: >-
            {{ $name := $labels.group | reReplaceAll "'" "'\\''" | printf "'%s'" -}}
            `ottla group describe -- {{ $name }}` shows its members and retries. If it is unused,
            `ottla group delete --yes -- {{ $name }}` removes it. That drops its unfinished jobs in all topics, and the dead letters
            that are not written yet.
      - alert: OttlaQueueDueTimesWrong
        # A count that is new, or whose broker has restarted, may never have been scraped at 0.
        expr: |
          sum by (group, event) (
            increase(ottla_queue_records_total{job="ottla", event=~"invalid_due_time|due_beyond_retention"}[1h]) > 0
            or max_over_time(ottla_queue_records_total{job="ottla", event=~"invalid_due_time|due_beyond_retention"}[1h]) > 0
              unless last_over_time(ottla_queue_records_total{job="ottla"}[10m] offset 1h)
            or ottla_queue_records_total{job="ottla", event=~"invalid_due_time|due_beyond_retention"} > 0
              and on (instance) resets(process_cpu_seconds_total{job="ottla"}[1h]) > 0
          )
        labels: {severity: warning}
        annotations:
          summary: "the share group {{ $labels.group }} gets records with unusable due times: {{ $labels.event }}"
          description: >-
            {{ $name := $labels.group | reReplaceAll "'" "'\\''" | printf "'%s'" -}}
            `ottla group describe -- {{ $name }}` names the topic. For invalid_due_time, correct the producer's delay header. For
            due_beyond_retention, `ottla queue create --group={{ $name }} -- TOPIC` makes retention wait for the group.
      - alert: OttlaLinkStopped
        expr: sum by (link, topic) (ottla_link_partitions_stopped{job="ottla"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "link {{ $labels.link }} has stopped for {{ $value }} partitions of {{ $labels.topic }}"
          description: >-
            The source has lost, deleted or replaced records. `ottla link status -- {{ $labels.link }}` names the offsets and your
            choices.
      - alert: OttlaLinkStalled
        expr: sum by (link) (ottla_link_partitions_stalled{job="ottla"}) > 0 or max by (link) (ottla_link_problems{job="ottla"}) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "link {{ $labels.link }} cannot copy everything"
          description: "`ottla link status -- {{ $labels.link }}` names the cause."
      - alert: OttlaLinkIsUnverified
        expr: sum by (link, topic) (ottla_link_partitions_verifying{job="ottla"}) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "link {{ $labels.link }} may have deleted keys in {{ $labels.topic }}"
          description: "`ottla link status -- {{ $labels.link }}` says why the keys have not been compared."
      - alert: OttlaLinkIsBehind
        # After a restart or a change of leader, the lag is NaN until the link has caught up. That counts as behind.
        expr: max by (link, topic) (ottla_link_lag_seconds{job="ottla"} unless ottla_link_lag_seconds{job="ottla"} <= 300)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "link {{ $labels.link }} is more than 5 minutes behind in {{ $labels.topic }}"
          description: >-
            `ottla link status -- {{ $labels.link }}` shows the lag. Check the network to the source, its quotas, and the disks of
            this cluster.
      - alert: OttlaObjectStoreFailing
        expr: ottla_remote_store_failing{job="ottla"} > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot use the object store"
          description: "`ottla health` names the cause and the fix. Tiered topics stay on the disks meanwhile, and fill them."
      - alert: OttlaTieredPartitionsFailing
        # A new leader does not know of a corrupt object until it reads it again. The loss is stored.
        expr: |
          sum by (topic) (ottla_tier_partitions_failing{job="ottla"}) > 0
          or count by (topic) (label_replace(
            ottla_condition{job="ottla", id="object-corrupt", subject!=""}, "topic", "$1", "subject", "partition (.*)-[0-9]+"
          ))
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions of {{ $labels.topic }} cannot be uploaded or read from the object store"
          description: >-
            `ottla health` names the object, the cause and the fix. If it reports object-corrupt, the alert lasts until
            `ottla health --acknowledge object-corrupt`.
      - alert: OttlaUploadsAreBehind
        expr: |
          ottla_tier_pending_age_seconds{job="ottla"} > on (instance) group_left () (ottla_remote_upload_max_delay_seconds{job="ottla"} + 900)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "a record of {{ $labels.topic }} has waited {{ $value | humanizeDuration }} for its upload"
          description: >-
            `ottla topic describe -- {{ $labels.topic }}` shows what is uploaded, and remote.log.copy.disable.
            `ottla txn find-hanging --topic={{ $labels.topic }}` finds transactions that block uploads. Also check `ottla health`, and
            remote.log.manager.copy.max.bytes.per.second.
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
          description: "`ottla health`, run against the cluster {{ $labels.target }}, names the cause."
      - alert: OttlaMirrorIsBehind
        # After a restart or a move, the lag is NaN until the instance has caught up. That counts as behind.
        expr: max by (source, target) ((ottla_mirror_lag_seconds) unless (ottla_mirror_lag_seconds) <= 300)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "the mirror from {{ $labels.source }} to {{ $labels.target }} is more than 5 minutes behind"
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
          description: >-
            {{ $name := $labels.connector | reReplaceAll "'" "'\\''" | printf "'%s'" -}}
            `ottla connect status -- {{ $name }}` names the cause. A PostgreSQL source retains the server's log meanwhile.
