# Alerts for clusters that ha keeps available. docs/reference/metrics.md explains how to scrape them, with
# one job per cluster. An alert is critical if clients cannot write or data are at risk, and a
# warning if one more fault could make it critical.
groups:
  - name: ha
    rules:
      - alert: HaAgentNotScraped
        # A job counts as a cluster if it is named ha or ha-NAME, or if one of its agents responded within a day.
        expr: up == 0 and on (job) (up{job=~"ha([-_].*)?"} or last_over_time(ha_epoch[1d]))
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: 'The agent at {{ $labels.instance }} does not answer Prometheus'
          description: 'If the agent is down, run `systemctl start ha`. mysqld keeps running without the agent, but is not restarted if it exits. If the agent is running, check the token and the certificate in the scrape configuration.'
      - alert: HaNoQuorum
        expr: max by (job) (ha_raft_leader_known) == 0
        for: 15s
        labels: {severity: critical}
        annotations:
          summary: 'HA-NO-QUORUM: no agent of {{ $labels.job }} knows a coordinator, so nothing can be decided'
          description: 'Start the silent agents that `ha status` names.'
      - alert: HaTwoPrimaries
        expr: sum by (job) (ha_role{role="primary"}) > 1
        for: 15s
        labels: {severity: critical}
        annotations:
          summary: '{{ $value }} servers of {{ $labels.job }} take writes'
          description: 'Check whether the job scrapes more than one cluster. If it does not, route clients only to the primary that `ha status` names.'
      - alert: HaFailover
        expr: sum by (job) (increase(ha_outage_seconds_count{kind="failover"}[10m])) > 0
        labels: {severity: warning}
        annotations:
          summary: 'The primary of {{ $labels.job }} failed and was replaced'
          description: 'Run `ha events` for the cause. Check with `ha status` that the former primary has rejoined.'
      - alert: HaDiskFullSoon
        expr: predict_linear(ha_disk_free_bytes[6h], 86400) < 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: 'The disk of {{ $labels.node }} will be full within a day'
          description: 'Free up space on the file system of `mysql.data_dir`.'
      - alert: HaBackupOld
        expr: time() - max by (job) (max_over_time(ha_backup_last_timestamp_seconds[30d])) > 2 * 86400
        labels: {severity: warning}
        annotations:
          summary: 'The last backup of {{ $labels.job }} is {{ $value | humanizeDuration }} old'
          description: 'Find out why the job that runs `ha backup` fails, or take a backup manually.'

  # The alerts below are made from coded/codes: go test ./agent/metrics -rewrite
  - name: "ha: The cluster"
    rules:
      - alert: HaNoPrimary
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-NO-PRIMARY",severity!="info"})
        for: 30s
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: No server accepts writes. (HA-NO-PRIMARY)'
          description: 'Wait if a failover is under way. Otherwise start the hosts that `next:` names. `ha status` says more.'
      - alert: HaCannotClose
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-CANNOT-CLOSE",severity!="info"})
        for: 30s
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: A failover could lose acknowledged rows: the hosts that answer may not have all of them. (HA-CANNOT-CLOSE)'
          description: 'Start one of the hosts that `next:` names. `ha failover --allow-data-loss --dry-run` says what giving them up would lose. `ha status` says more.'
      - alert: HaChanging
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-CHANGING",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: The primary is being changed. (HA-CHANGING)'
          description: 'Wait. `ha status` says more.'
      - alert: HaNoSuccessor
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-NO-SUCCESSOR",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: No replica could take over within 10 seconds. (HA-NO-SUCCESSOR)'
          description: 'See the replicas'' own issues. If the primary fails meanwhile, start it again. `ha status` says more.'
      - alert: HaMixedMysql
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-MIXED-MYSQL",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: Some servers run an older series of MySQL than others. (HA-MIXED-MYSQL)'
          description: 'Go on with the upgrade as `next:` says. `ha status` says more.'
  - name: "ha: Acknowledgements"
    rules:
      - alert: HaAsync
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-ASYNC",severity!="info"})
        for: 30s
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: Commits do not wait for any replica. A failover could lose rows, so none starts by itself. (HA-ASYNC)'
          description: 'Bring the replicas back. If `acks` is 0 in `ha config show`: `ha config set acks=1`. `ha status` says more.'
      - alert: HaAcksShort
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-ACKS-SHORT",severity!="info"})
        for: 30s
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: Fewer replicas acknowledge than the policy wants. (HA-ACKS-SHORT)'
          description: 'Bring the replicas back: see their issues. `ha status` says more.'
      - alert: HaWritesWait
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-WRITES-WAIT",severity!="info"})
        for: 30s
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: Commits are waiting for acknowledgements. (HA-WRITES-WAIT)'
          description: 'Bring the replicas back: see their issues. `ha status` says more.'
      - alert: HaWitnessFull
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-WITNESS-FULL",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: The log of a witness has reached `keep_log`, because a host that lacks it is away. The witness acknowledges no more, and begins a new log. (HA-WITNESS-FULL)'
          description: 'Start that host, or remove it: `ha remove {{ $labels.node }} --gone`. To allow more: `keep_log` on the witness. `ha status` says more.'
      - alert: HaLogLost
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-LOG-LOST",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: The agent''s own log of what it has acknowledged (`log` in `data_dir`) cannot be read. Until the node has received all again it does not say what it has, and is not in the ack set. (HA-LOG-LOST)'
          description: 'Nothing, if it goes away by itself. Look at the disk. What was there is in `log/put-aside`. If the primary is gone for good, ../design/safety.md#agents-that-acknowledge says how to accept the loss. `ha status` says more.'
      - alert: HaWitnessFailed
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-WITNESS-FAILED",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: A witness cannot write its log, so it acknowledges nothing. (HA-WITNESS-FAILED)'
          description: 'Fix what the text names, mostly a disk that is full or hangs. `ha status` says more.'
      - alert: HaStrayAcker
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-STRAY-ACKER",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: A server that is not in the cluster acknowledges commits. Rows that only it has would be lost in a failover. (HA-STRAY-ACKER)'
          description: 'On that server, set `rpl_semi_sync_replica_enabled=OFF` and restart its IO thread. `ha status` says more.'
  - name: "ha: Nodes"
    rules:
      - alert: HaNodeDown
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-NODE-DOWN",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: The agent does not answer, and no other node sees its mysqld. (HA-NODE-DOWN)'
          description: 'Check the host, then start its agent: `systemctl start ha`. `ha status` says more.'
      - alert: HaAgentDown
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-AGENT-DOWN",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: The agent does not answer. Its mysqld still runs. (HA-AGENT-DOWN)'
          description: 'Start the agent: `systemctl start ha`. `ha status` says more.'
      - alert: HaRemoved
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-REMOVED",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: The node was removed from the cluster while its agent was running. Its mysqld stays read-only. (HA-REMOVED)'
          description: 'To add it as a new node, stop its agent and mysqld, move everything except MySQL''s data out of its `data_dir`, and start the agent with `--join`. `ha status` says more.'
      - alert: HaMysqldDown
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-MYSQLD-DOWN",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: mysqld is down, or does not start. The reason comes from its error log. (HA-MYSQLD-DOWN)'
          description: 'Fix what the error log says. The agent keeps trying to start it. `ha status` says more.'
      - alert: HaMysqldHung
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-MYSQLD-HUNG",severity!="info"})
        for: 30s
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: mysqld runs but does not answer. (HA-MYSQLD-HUNG)'
          description: 'Check the disk and the load of {{ $labels.node }}. `ha status` says more.'
      - alert: HaStopped
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-STOPPED",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: Somebody stopped mysqld less than a minute ago. (HA-STOPPED)'
          description: 'Nothing: the agent starts it again. Next time use `ha mysqld stop {{ $labels.node }}`. `ha status` says more.'
      - alert: HaKeptDown
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-KEPT-DOWN",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: mysqld stays down because somebody ran `ha mysqld stop`, or a shutdown of the host was begun. (HA-KEPT-DOWN)'
          description: '`ha mysqld start {{ $labels.node }}` `ha status` says more.'
      - alert: HaHttp
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-HTTP",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: An address for balancers or monitoring (`[http]`) cannot be served. (HA-HTTP)'
          description: 'Fix what the text names. The agent tries again every 5 s. `ha status` says more.'
      - alert: HaMaintenance
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-MAINTENANCE",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: Somebody works on this mysqld by hand, and `ha` leaves it alone. (HA-MAINTENANCE)'
          description: 'When the work is done: `ha maintenance {{ $labels.node }} off` `ha status` says more.'
      - alert: HaLetGo
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-LET-GO",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: While it was being stopped, the primary answered OK to commits that no replica had. (HA-LET-GO)'
          description: 'Keep its data: only this node is sure to have every acknowledged row. `ha status` says more.'
      - alert: HaLeftFirst
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-LEFT-FIRST",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: A replica was stopped before its primary and has not reconnected. (HA-LEFT-FIRST)'
          description: 'Wait until it follows again. `ha status` says more.'
      - alert: HaWritable
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-WRITABLE",severity!="info"})
        for: 30s
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: A server that is not the primary is writable. (HA-WRITABLE)'
          description: 'Run `SET GLOBAL super_read_only=ON` on {{ $labels.node }}, and keep clients away from it. `ha status` says more.'
  - name: "ha: Replication"
    rules:
      - alert: HaNotReplicating
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-NOT-REPLICATING",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: A replica does not receive or does not apply. (HA-NOT-REPLICATING)'
          description: 'Follow `next:` in the status: it depends on the error. `ha status` says more.'
      - alert: HaLag
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-LAG",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: A replica applies transactions later than `max_acker_lag` allows. (HA-LAG)'
          description: 'Check the load of {{ $labels.node }}, and look for tables without a primary key. `ha status` says more.'
      - alert: HaStands
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-STANDS",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: A replica has applied nothing for 10 seconds although transactions are waiting. (HA-STANDS)'
          description: 'Wait if it is working on one long transaction or is delayed on purpose (`SHOW PROCESSLIST`). Otherwise: `ha rebuild --node {{ $labels.node }} --from best`. `ha status` says more.'
      - alert: HaErrant
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-ERRANT",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: A node has transactions that the primary does not have. (HA-ERRANT)'
          description: 'Wait: its data are copied from a healthy node, and the old data are kept next to the copy. If no copy starts, `doing:` or `HA-REBUILD` in `ha status` says why. `ha status` says more.'
      - alert: HaChannels
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-CHANNELS",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: The replica has more than one replication channel. (HA-CHANNELS)'
          description: 'Remove the others: `RESET REPLICA ALL FOR CHANNEL ''...''`. `ha status` says more.'
      - alert: HaDelay
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-DELAY",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: The replica is delayed on purpose (`SOURCE_DELAY`). (HA-DELAY)'
          description: 'Set the delay to 0 if the node is to acknowledge or take over quickly. `ha status` says more.'
      - alert: HaAutoPosition
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-AUTO-POSITION",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: The channel does not use GTID auto-positioning. (HA-AUTO-POSITION)'
          description: '`CHANGE REPLICATION SOURCE TO SOURCE_AUTO_POSITION=1` `ha status` says more.'
      - alert: HaSourceRefused
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-SOURCE-REFUSED",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: Another server answers at the source''s address, or the source''s certificate has changed. (HA-SOURCE-REFUSED)'
          description: 'Find out which host has that address. If it is the right one: `ha config set source_tls=any`. `ha status` says more.'
      - alert: HaSourceUnverified
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-SOURCE-UNVERIFIED",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: A replica cannot verify that its source is the right server. (HA-SOURCE-UNVERIFIED)'
          description: 'Fix the certificate that the text names. After an upgrade: `ha mysqld restart {{ $labels.node }}`. `ha status` says more.'
      - alert: HaSourceClosed
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-SOURCE-CLOSED",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: The server that the cluster follows is read-only: nobody takes writes. (HA-SOURCE-CLOSED)'
          description: 'Go on with the cluster (`ha cutover`), or open that server: `RESET PERSIST super_read_only`, then `SET GLOBAL super_read_only=OFF, read_only=OFF`. `ha status` says more.'
      - alert: HaNotReceived
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-NOT-RECEIVED",severity!="info"})
        for: 30s
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: Nothing comes from the server that the cluster follows. (HA-NOT-RECEIVED)'
          description: 'Fix what the text names: the source, its account or the network. `ha status` says more.'
      - alert: HaNoTls
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-NO-TLS",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: mysqld has no TLS, so no replica would follow it as the primary. (HA-NO-TLS)'
          description: 'Give it valid certificates, or allow plain connections: `ha config set source_tls=any`. `ha status` says more.'
  - name: "ha: Data"
    rules:
      - alert: HaRebuild
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-REBUILD",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: The node''s data are being copied from another node, or will be. (HA-REBUILD)'
          description: 'Wait. `ha rebuild status` shows the progress. `ha status` says more.'
      - alert: HaNotFilled
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-NOT-FILLED",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: The node is empty and stays so: the binary logs do not have everything, and no copy can be made. (HA-NOT-FILLED)'
          description: 'Remove the reason that the text gives. The node is then filled automatically. `ha status` says more.'
      - alert: HaOldData
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-OLD-DATA",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: Data that a copy replaced are still on the disk. (HA-OLD-DATA)'
          description: 'Look at what the text names (`DATA.old`, `DATA.kept-N`, or `DATA/.ha/` where the data directory is a mount point) and delete what nobody needs. `ha status` says more.'
      - alert: HaUnverified
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-UNVERIFIED",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: The node''s data have not been proven equal to the primary''s. It is not promoted, copied or backed up. (HA-UNVERIFIED)'
          description: 'If the text names a difference, repair it and run `ha verify --data`, or run `ha rebuild --node {{ $labels.node }} --from best`. Otherwise wait for the comparison. `ha status` says more.'
      - alert: HaUnlogged
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-UNLOGGED",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: Some data exist only on some nodes. They were written without the binary log, for example by the import of a dump. (HA-UNLOGGED)'
          description: 'If the text says that the replicas have to be rebuilt, that happens automatically. Otherwise rebuild them from the node that has the data, or drop those. `ha status` says more.'
      - alert: HaNotCloned
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-NOT-CLONED",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: CLONE would leave these tables without rows, because it copies InnoDB only. (HA-NOT-CLONED)'
          description: 'Convert them to InnoDB, or install xtrabackup on both hosts (`ha rebuild --engine xtrabackup`). `ha status` says more.'
      - alert: HaNotRefilled
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-NOT-REFILLED",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: A restart emptied MEMORY tables, and they do not have the primary''s rows yet. (HA-NOT-REFILLED)'
          description: 'Wait: the agent asks again and restarts mysqld of {{ $labels.node }} to load the rows. If it stays, convert the tables to InnoDB. `ha status` says more.'
  - name: "ha: MySQL settings"
    rules:
      - alert: HaGtidOff
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-GTID-OFF",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: `gtid_mode` or `enforce_gtid_consistency` is not `ON`. (HA-GTID-OFF)'
          description: 'Set both to `ON`. `ha status` says more.'
      - alert: HaBinlogOff
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-BINLOG-OFF",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: `log_bin` or `log_replica_updates` is off, so the node could not serve replicas. (HA-BINLOG-OFF)'
          description: 'Switch both on and restart mysqld. `ha status` says more.'
      - alert: HaBinlogFormat
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-BINLOG-FORMAT",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: `binlog_format` is not `ROW`: replicas may compute different rows. (HA-BINLOG-FORMAT)'
          description: 'Set it to `ROW`. `ha status` says more.'
      - alert: HaBinlogFilter
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-BINLOG-FILTER",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: `binlog-do-db` or `binlog-ignore-db` keeps changes out of the binary log. (HA-BINLOG-FILTER)'
          description: 'Remove the option and restart mysqld, then run `ha verify --data`. `ha status` says more.'
      - alert: HaBinlogError
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-BINLOG-ERROR",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: `binlog_error_action` lets mysqld go on without a binary log. (HA-BINLOG-ERROR)'
          description: 'Set it to `ABORT_SERVER`. `ha status` says more.'
      - alert: HaSyncBinlog
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-SYNC-BINLOG",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: `sync_binlog` is not 1: a power loss can lose acknowledged commits. (HA-SYNC-BINLOG)'
          description: 'Set it to 1. `ha status` says more.'
      - alert: HaFlushLog
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-FLUSH-LOG",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: `innodb_flush_log_at_trx_commit` is not 1: a power loss can lose acknowledged commits. (HA-FLUSH-LOG)'
          description: 'Set it to 1. `ha status` says more.'
      - alert: HaDoublewrite
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-DOUBLEWRITE",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: `innodb_doublewrite` is off: a power loss can tear pages. (HA-DOUBLEWRITE)'
          description: 'Switch it on. `ha status` says more.'
      - alert: HaSyncRelay
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-SYNC-RELAY",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: `sync_relay_log` is not 1: a power loss can lose what the node acknowledged. (HA-SYNC-RELAY)'
          description: 'Set it to 1. `ha status` says more.'
      - alert: HaRelayRecovery
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-RELAY-RECOVERY",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: `relay_log_recovery` is on: a restart throws away what the node acknowledged. (HA-RELAY-RECOVERY)'
          description: 'Switch it off. `ha status` says more.'
      - alert: HaCommitOrder
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-COMMIT-ORDER",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: `replica_preserve_commit_order` is off: the node''s GTID set has gaps while it applies. (HA-COMMIT-ORDER)'
          description: 'Switch it on. `ha status` says more.'
      - alert: HaOfflineMode
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-OFFLINE-MODE",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: `offline_mode` keeps replicas and applications out. (HA-OFFLINE-MODE)'
          description: 'Switch it off. `ha status` says more.'
      - alert: HaNoSemisync
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-NO-SEMISYNC",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: A semi-sync plugin is not loaded. (HA-NO-SEMISYNC)'
          description: 'Restart mysqld through the agent: `ha mysqld restart {{ $labels.node }}`. `ha status` says more.'
      - alert: HaWaitPoint
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-WAIT-POINT",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: `rpl_semi_sync_source_wait_point` is not `AFTER_SYNC`: clients can see rows that no replica has. (HA-WAIT-POINT)'
          description: 'Set it to `AFTER_SYNC`. `ha status` says more.'
      - alert: HaWaitNoReplica
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-WAIT-NO-REPLICA",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: `rpl_semi_sync_source_wait_no_replica` is off: commits stop waiting when replicas leave. (HA-WAIT-NO-REPLICA)'
          description: 'Switch it on. `ha status` says more.'
      - alert: HaSkipErrors
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-SKIP-ERRORS",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: `replica_skip_errors` leaves out changes that fail. (HA-SKIP-ERRORS)'
          description: 'Remove the option, restart mysqld, then run `ha verify --data`. `ha status` says more.'
      - alert: HaExecMode
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-EXEC-MODE",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: `replica_exec_mode` passes over missing rows. (HA-EXEC-MODE)'
          description: 'Set it to `STRICT`, then run `ha verify --data`. `ha status` says more.'
      - alert: HaFilter
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-FILTER",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: A replication filter, `IGNORE_SERVER_IDS` or a default engine that keeps no rows leaves out data. The node is not promoted, copied or backed up. (HA-FILTER)'
          description: 'Remove it from the configuration and restart mysqld. Its data are then compared with the primary''s. `ha status` says more.'
  - name: "ha: Disks"
    rules:
      - alert: HaDiskFull
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-DISK-FULL",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: The file system of mysqld''s data is full. (HA-DISK-FULL)'
          description: 'Make room on the file system of `mysql.data_dir` on {{ $labels.node }}. `ha status` says more.'
      - alert: HaReadOnlyFs
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-READ-ONLY-FS",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: The file system of mysqld''s data is read-only. (HA-READ-ONLY-FS)'
          description: 'Check the kernel log (`dmesg`), repair the file system and mount it again. `ha status` says more.'
      - alert: HaDiskStall
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-DISK-STALL",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: The disk of mysqld''s data does not answer. (HA-DISK-STALL)'
          description: 'Check the kernel log and the load of the disk. `ha status` says more.'
      - alert: HaDiskWait
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-DISK-WAIT",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: The disk was full and has room again, but mysqld still waits. (HA-DISK-WAIT)'
          description: 'Nothing: mysqld tries again within a minute, and a primary is replaced meanwhile. `ha status` says more.'
      - alert: HaRaftDisk
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-RAFT-DISK",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: The agent''s own `data_dir` has no room. Its vote does not count meanwhile. (HA-RAFT-DISK)'
          description: 'Make room there, or repair the file system. The agent goes on by itself. `ha status` says more.'
      - alert: HaNotMounted
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-NOT-MOUNTED",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: A directory is empty because its disk is not mounted. (HA-NOT-MOUNTED)'
          description: 'Mount the disk. If there is none any more, correct `/etc/fstab` or delete the mark that the message names. `ha status` says more.'
  - name: "ha: Virtual IPs"
    rules:
      - alert: HaVipNobody
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-VIP-NOBODY",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: No node holds a virtual IP. (HA-VIP-NOBODY)'
          description: 'Wait a second. If it stays, see the log of the primary''s agent, or bring a replica back for the readers'' address. `ha status` says more.'
      - alert: HaVipConfig
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-VIP-CONFIG",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: A node is not configured with a virtual IP that others have. (HA-VIP-CONFIG)'
          description: 'Add it to the configuration of {{ $labels.node }} and restart its agent. `ha status` says more.'
      - alert: HaVipNotServed
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-VIP-NOT-SERVED",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: mysqld does not listen on the virtual IP. (HA-VIP-NOT-SERVED)'
          description: '`ha mysqld restart {{ $labels.node }}` `ha status` says more.'
      - alert: HaVipDuplicate
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-VIP-DUPLICATE",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: A host outside the cluster claims the address. (HA-VIP-DUPLICATE)'
          description: 'Find the host with that link-layer address and give it another IP address. `ha status` says more.'
      - alert: HaVipFailed
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-VIP-FAILED",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: The kernel refuses the address. The agent keeps trying. (HA-VIP-FAILED)'
          description: 'See `ip link` on {{ $labels.node }} and the log of its agent. `ha status` says more.'
      - alert: HaVipInterface
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-VIP-INTERFACE",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: No network interface fits the address. (HA-VIP-INTERFACE)'
          description: 'See `ip link` on {{ $labels.node }}, or set `vip.interface`. `ha status` says more.'
      - alert: HaVipCapability
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-VIP-CAPABILITY",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: The agent may not change addresses. (HA-VIP-CAPABILITY)'
          description: 'Run the agent as root, or give it `CAP_NET_ADMIN` and `CAP_NET_RAW`. `ha status` says more.'
      - alert: HaVipInUse
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-VIP-IN-USE",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: Something other than ha put the address on this host. (HA-VIP-IN-USE)'
          description: 'Remove it there: it would stay when the node loses its role. `ha status` says more.'
      - alert: HaVipAnswers
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-VIP-ANSWERS",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: Another host answers for the virtual IP, so no cluster is founded. (HA-VIP-ANSWERS)'
          description: 'Add `join` to the configuration, or choose another address. `ha status` says more.'
  - name: "ha: Binary logs and the archive"
    rules:
      - alert: HaBinlogsKept
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-BINLOGS-KEPT",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: Binary logs are older than they should be, because a member or the archive still needs them. (HA-BINLOGS-KEPT)'
          description: 'Start the member that the text names, or remove it (`ha remove`). If it is the archive, repair that. `ha status` says more.'
      - alert: HaArchiveGap
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-ARCHIVE-GAP",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: The server no longer has the logs that the archive needs next. (HA-ARCHIVE-GAP)'
          description: 'Give `[archive]` another directory, restart the agent and take a backup. Keep the old archive: earlier backups still need it. `ha status` says more.'
      - alert: HaArchiveDiverged
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-ARCHIVE-DIVERGED",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: The archive has transactions that the cluster lost. (HA-ARCHIVE-DIVERGED)'
          description: 'Keep that archive: it is the only copy of them. Give `[archive]` another directory, restart the agent and take a backup. `ha status` says more.'
      - alert: HaArchiveFailed
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-ARCHIVE-FAILED",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: The archive cannot be written or read. (HA-ARCHIVE-FAILED)'
          description: 'Check the directory that the text names: room, owner, damage. The agent keeps trying. `ha status` says more.'
  - name: "ha: All other codes"
    rules:
      - alert: HaOtherCritical
        expr: max by (job, code, severity, node) (ha_cluster_issue{code!~"HA-NO-QUORUM|HA-NO-PRIMARY|HA-CANNOT-CLOSE|HA-CHANGING|HA-REQUEST|HA-PAUSED|HA-NO-SUCCESSOR|HA-SINGLE|HA-NO-WITNESS|HA-MIXED-RELEASES|HA-MIXED-MYSQL|HA-ASYNC|HA-ACKS-SHORT|HA-WRITES-WAIT|HA-NOT-ACKING|HA-WITNESS-FULL|HA-LOG-LOST|HA-WITNESS-FAILED|HA-STRAY-ACKER|HA-NODE-DOWN|HA-AGENT-DOWN|HA-JOINING|HA-LEAVING|HA-REMOVED|HA-MYSQLD-DOWN|HA-MYSQLD-STARTING|HA-MYSQLD-HUNG|HA-STOPPED|HA-KEPT-DOWN|HA-HTTP|HA-MAINTENANCE|HA-LET-GO|HA-LEFT-FIRST|HA-WRITABLE|HA-NOT-REPLICATING|HA-LAG|HA-STANDS|HA-ERRANT|HA-CHANNELS|HA-DELAY|HA-AUTO-POSITION|HA-SOURCE-REFUSED|HA-SOURCE-UNVERIFIED|HA-FOLLOWS|HA-SOURCE-CLOSED|HA-NOT-RECEIVED|HA-NO-TLS|HA-REBUILD|HA-NOT-FILLED|HA-OLD-DATA|HA-UNVERIFIED|HA-UNLOGGED|HA-NOT-CLONED|HA-NOT-REFILLED|HA-GTID-OFF|HA-BINLOG-OFF|HA-BINLOG-FORMAT|HA-BINLOG-FILTER|HA-BINLOG-ERROR|HA-SYNC-BINLOG|HA-FLUSH-LOG|HA-DOUBLEWRITE|HA-SYNC-RELAY|HA-RELAY-RECOVERY|HA-COMMIT-ORDER|HA-OFFLINE-MODE|HA-NO-SEMISYNC|HA-WAIT-POINT|HA-WAIT-NO-REPLICA|HA-SKIP-ERRORS|HA-EXEC-MODE|HA-FILTER|HA-DISK-FULL|HA-READ-ONLY-FS|HA-DISK-STALL|HA-DISK-WAIT|HA-RAFT-DISK|HA-NOT-MOUNTED|HA-VIP-NOBODY|HA-VIP-CONFIG|HA-VIP-NOT-SERVED|HA-VIP-DUPLICATE|HA-VIP-FAILED|HA-VIP-INTERFACE|HA-VIP-CAPABILITY|HA-VIP-IN-USE|HA-VIP-ANSWERS|HA-BINLOGS-KEPT|HA-ARCHIVE-GAP|HA-ARCHIVE-DIVERGED|HA-ARCHIVE-FAILED",severity="critical"})
        for: 30s
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: {{ $labels.code }}'
          description: '`ha status` says what is wrong and what to do.'
      - alert: HaOtherWarning
        expr: max by (job, code, severity, node) (ha_cluster_issue{code!~"HA-NO-QUORUM|HA-NO-PRIMARY|HA-CANNOT-CLOSE|HA-CHANGING|HA-REQUEST|HA-PAUSED|HA-NO-SUCCESSOR|HA-SINGLE|HA-NO-WITNESS|HA-MIXED-RELEASES|HA-MIXED-MYSQL|HA-ASYNC|HA-ACKS-SHORT|HA-WRITES-WAIT|HA-NOT-ACKING|HA-WITNESS-FULL|HA-LOG-LOST|HA-WITNESS-FAILED|HA-STRAY-ACKER|HA-NODE-DOWN|HA-AGENT-DOWN|HA-JOINING|HA-LEAVING|HA-REMOVED|HA-MYSQLD-DOWN|HA-MYSQLD-STARTING|HA-MYSQLD-HUNG|HA-STOPPED|HA-KEPT-DOWN|HA-HTTP|HA-MAINTENANCE|HA-LET-GO|HA-LEFT-FIRST|HA-WRITABLE|HA-NOT-REPLICATING|HA-LAG|HA-STANDS|HA-ERRANT|HA-CHANNELS|HA-DELAY|HA-AUTO-POSITION|HA-SOURCE-REFUSED|HA-SOURCE-UNVERIFIED|HA-FOLLOWS|HA-SOURCE-CLOSED|HA-NOT-RECEIVED|HA-NO-TLS|HA-REBUILD|HA-NOT-FILLED|HA-OLD-DATA|HA-UNVERIFIED|HA-UNLOGGED|HA-NOT-CLONED|HA-NOT-REFILLED|HA-GTID-OFF|HA-BINLOG-OFF|HA-BINLOG-FORMAT|HA-BINLOG-FILTER|HA-BINLOG-ERROR|HA-SYNC-BINLOG|HA-FLUSH-LOG|HA-DOUBLEWRITE|HA-SYNC-RELAY|HA-RELAY-RECOVERY|HA-COMMIT-ORDER|HA-OFFLINE-MODE|HA-NO-SEMISYNC|HA-WAIT-POINT|HA-WAIT-NO-REPLICA|HA-SKIP-ERRORS|HA-EXEC-MODE|HA-FILTER|HA-DISK-FULL|HA-READ-ONLY-FS|HA-DISK-STALL|HA-DISK-WAIT|HA-RAFT-DISK|HA-NOT-MOUNTED|HA-VIP-NOBODY|HA-VIP-CONFIG|HA-VIP-NOT-SERVED|HA-VIP-DUPLICATE|HA-VIP-FAILED|HA-VIP-INTERFACE|HA-VIP-CAPABILITY|HA-VIP-IN-USE|HA-VIP-ANSWERS|HA-BINLOGS-KEPT|HA-ARCHIVE-GAP|HA-ARCHIVE-DIVERGED|HA-ARCHIVE-FAILED",severity="warning"})
        for: 5m
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: {{ $labels.code }}'
          description: '`ha status` says what is wrong and what to do.'
