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
      - alert: HaRecoveryPointBehind
        # The last value still counts after the archiving node has gone silent. Raise the limit if archive.interval is long.
        expr: time() - max by (job) (max_over_time(ha_recovery_point_timestamp_seconds[7d])) > 300 unless min by (job) (ha_recovery_point_behind_seconds) == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: 'If all hosts of {{ $labels.job }} were lost now, the last {{ $value | humanizeDuration }} could not be restored'
          description: 'Run `ha status` to see why binary logs or backups do not reach their store.'

  - name: "ha: Routers"
    rules:
      - alert: HaRouterNotScraped
        expr: up == 0 and on (job, instance) last_over_time(ha_router_info[1d])
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'The router at {{ $labels.instance }} does not answer Prometheus'
          description: 'If it is down, its applications cannot reach MySQL. Run `systemctl status ha-router` on its host.'
      - alert: HaRouterWithoutPrimary
        expr: ha_router_primary_known == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: 'The router at {{ $labels.instance }} knows no primary'
          description: 'Run `ha status`. If the cluster has a primary, read the log of the router.'
      - alert: HaRouterWithoutAgents
        expr: ha_router_agents == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: 'The router at {{ $labels.instance }} reaches no agent, and would miss a failover'
          description: 'Check the network to the agents. After `ha secret rotate`, give the router a new credential.'
      - alert: HaRouterNearlyFull
        expr: sum without (port) (ha_router_sessions) > 0.9 * ha_router_sessions_limit
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'The router at {{ $labels.instance }} uses over 90% of its connections'
          description: 'Look for an application that leaks connections, or raise `--max-connections`.'

  # The alerts below are made from coded/codes: go test ./agent/monitor/metrics -rewrite
  - name: "ha: The cluster"
    rules:
      - alert: HaNoPrimary
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-NO-PRIMARY",severity!="info"})
        for: 30s
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: No server accepts writes. (HA-NO-PRIMARY)'
          description: 'Wait if a failover is in progress. Otherwise start the hosts listed after `next:`. Run `ha status` for details.'
      - alert: HaCannotClose
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-CANNOT-CLOSE",severity!="info"})
        for: 30s
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: A failover could lose acknowledged rows: the reachable hosts may not have all of them. (HA-CANNOT-CLOSE)'
          description: 'Start one of the hosts listed after `next:`. `ha failover --allow-data-loss --dry-run` shows what a failover without them would lose. Run `ha status` for details.'
      - alert: HaChanging
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-CHANGING",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: The primary is being changed. (HA-CHANGING)'
          description: 'Wait. Run `ha status` for details.'
      - alert: HaNoSuccessor
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-NO-SUCCESSOR",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: No replica could take over within 10 seconds. (HA-NO-SUCCESSOR)'
          description: 'Fix the issues listed for the replicas. If the primary fails before that, restart it. Run `ha status` for details.'
      - alert: HaMixedMysql
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-MIXED-MYSQL",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: Some servers run an older series of MySQL than others. (HA-MIXED-MYSQL)'
          description: 'Continue the upgrade with the step after `next:`. Run `ha status` for details.'
  - name: "ha: Acknowledgements"
    rules:
      - alert: HaAsync
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-ASYNC",severity!="info"})
        for: 30s
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: Commits do not wait for any replica. A failover could lose rows, so none starts automatically. (HA-ASYNC)'
          description: 'Bring the replicas back. If `acks` is 0 in `ha config show`: `ha config set acks=1`. Run `ha status` for details.'
      - alert: HaAcksShort
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-ACKS-SHORT",severity!="info"})
        for: 30s
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: Fewer replicas acknowledge commits than the policy requires. (HA-ACKS-SHORT)'
          description: 'Bring the replicas back: see their issues in `ha status`. Run `ha status` for details.'
      - alert: HaWritesWait
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-WRITES-WAIT",severity!="info"})
        for: 30s
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: Commits are waiting for acknowledgements. (HA-WRITES-WAIT)'
          description: 'Bring the replicas back: see their issues in `ha status`. Run `ha status` for details.'
      - alert: HaWitnessFull
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-WITNESS-FULL",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: The log of a witness has reached `keep_log`, because a host that still needs the log is down. The witness stops acknowledging and starts a new log. (HA-WITNESS-FULL)'
          description: 'Start that host, or remove it: `ha remove {{ $labels.node }} --gone`. To allow a larger log, raise `keep_log` on the witness. Run `ha status` for details.'
      - alert: HaLogLost
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-LOG-LOST",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: The agent''s log of acknowledged transactions (`log` in `data_dir`) cannot be read. Until the node has received them again, it reports no position and is not in the ack set. (HA-LOG-LOST)'
          description: 'Check the disk. The issue usually clears by itself, and the old files are kept in `log/put-aside`. If the primary is permanently lost, `ha failover --allow-data-loss` gives up the rows that the log has lost. Run `ha status` for details.'
      - alert: HaWitnessFailed
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-WITNESS-FAILED",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: A witness''s log is of no use: the witness cannot write it, the primary encrypts its binary log, or a data host cannot connect to the witness to fetch rows in a failover. (HA-WITNESS-FAILED)'
          description: 'Fix the cause given in the message: usually a full or hung disk, or a firewall that blocks the witness''s `mysql.port`. Run `ha status` for details.'
      - alert: HaStrayAcker
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-STRAY-ACKER",severity!="info"})
        for: 30s
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: A server that is not in the cluster acknowledges commits. A failover would lose the rows that only that server has received. (HA-STRAY-ACKER)'
          description: 'On that server, set `rpl_semi_sync_replica_enabled=OFF` (MariaDB: `rpl_semi_sync_slave_enabled`) and restart its IO thread. Run `ha status` for details.'
  - name: "ha: Nodes"
    rules:
      - alert: HaNodeDown
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-NODE-DOWN",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: The agent does not respond, and no other node is connected to its mysqld. (HA-NODE-DOWN)'
          description: 'Check the host, then start its agent: `systemctl start ha`. Run `ha status` for details.'
      - alert: HaAgentDown
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-AGENT-DOWN",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: The agent does not respond. Its mysqld is still running. (HA-AGENT-DOWN)'
          description: 'Start the agent: `systemctl start ha`. Run `ha status` for details.'
      - alert: HaRemoved
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-REMOVED",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: The node was removed from the cluster while its agent was running. Its mysqld stays read-only. (HA-REMOVED)'
          description: 'To add it as a new node, stop its agent and mysqld, move everything except MySQL''s data out of its `data_dir`, and start the agent with `--join`. Run `ha status` for details.'
      - alert: HaMysqldDown
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-MYSQLD-DOWN",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: mysqld is down, or does not start. The reason comes from its error log. (HA-MYSQLD-DOWN)'
          description: 'Fix the cause shown in the error log. The agent keeps trying to start mysqld. Run `ha status` for details.'
      - alert: HaMysqldHung
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-MYSQLD-HUNG",severity!="info"})
        for: 30s
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: mysqld is running but does not respond. (HA-MYSQLD-HUNG)'
          description: 'Check the disk and the load of {{ $labels.node }}. Run `ha status` for details.'
      - alert: HaStopped
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-STOPPED",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: mysqld was stopped manually less than a minute ago. (HA-STOPPED)'
          description: 'Nothing: the agent starts it again. Next time use `ha mysqld stop {{ $labels.node }}`. Run `ha status` for details.'
      - alert: HaKeptDown
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-KEPT-DOWN",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: mysqld stays down because an operator ran `ha mysqld stop`, or the host began to shut down. (HA-KEPT-DOWN)'
          description: '`ha mysqld start {{ $labels.node }}` Run `ha status` for details.'
      - alert: HaHttp
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-HTTP",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: The agent cannot listen on an address for load balancers or monitoring (`[http]`). (HA-HTTP)'
          description: 'Fix the cause given in the message. The agent tries again every 5 s. Run `ha status` for details.'
      - alert: HaMaintenance
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-MAINTENANCE",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: The node is under maintenance, so `ha` does not manage its mysqld. (HA-MAINTENANCE)'
          description: 'When the work is done: `ha maintenance {{ $labels.node }} off` Run `ha status` for details.'
      - alert: HaLetGo
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-LET-GO",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: During its shutdown, the primary reported commits as successful although no replica had received them. (HA-LET-GO)'
          description: 'Keep its data: only this node is sure to have every acknowledged row. Run `ha status` for details.'
      - alert: HaKilledCommit
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-KILLED-COMMIT",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: On MariaDB, `KILL QUERY` made a waiting commit succeed without an acknowledgement, and the next primary may lack it. (HA-KILLED-COMMIT)'
          description: 'Read the transactions in the node''s old data, or in `.ha_cut.*` next to its binary log, and repeat those that you need. Then delete the file that the message names. Limit statements with `max_statement_time` instead of a driver''s query timeout. Run `ha status` for details.'
      - alert: HaLeftFirst
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-LEFT-FIRST",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: A replica''s mysqld was stopped while it was replicating, and has not reconnected to the primary yet. (HA-LEFT-FIRST)'
          description: 'Wait until it replicates again. Run `ha status` for details.'
      - alert: HaWritable
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-WRITABLE",severity!="info"})
        for: 30s
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: A server that is not the primary is writable. (HA-WRITABLE)'
          description: 'Run `SET GLOBAL super_read_only=ON` (MariaDB: `read_only`) on {{ $labels.node }}, and keep clients away from it. Run `ha status` for details.'
  - name: "ha: Replication"
    rules:
      - alert: HaNotReplicating
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-NOT-REPLICATING",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: A replica is not receiving or not applying transactions. (HA-NOT-REPLICATING)'
          description: 'Follow `next:` in the status: it depends on the error. Run `ha status` for details.'
      - alert: HaLag
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-LAG",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: The replication lag of a replica exceeds `max_acker_lag`. (HA-LAG)'
          description: 'Check the load of {{ $labels.node }}, and look for tables without a primary key. Run `ha status` for details.'
      - alert: HaStands
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-STANDS",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: A replica has applied nothing for 10 seconds although transactions are waiting. (HA-STANDS)'
          description: 'Wait if it is working on one long transaction or is delayed on purpose (`SHOW PROCESSLIST`). If it waits for a lock, end the session that holds the lock. Otherwise: `ha rebuild --node {{ $labels.node }} --from best`. Run `ha status` for details.'
      - alert: HaErrant
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-ERRANT",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: A node has errant transactions, which the primary does not have. (HA-ERRANT)'
          description: 'Wait: the node is rebuilt from a healthy node, and its old data is kept. If no rebuild starts, `doing:` or `HA-REBUILD` in `ha status` shows why. Run `ha status` for details.'
      - alert: HaChannels
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-CHANNELS",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: The replica has more than one replication channel. (HA-CHANNELS)'
          description: 'Remove the others: `RESET REPLICA ALL FOR CHANNEL ''...''` (MariaDB: `RESET REPLICA ''...'' ALL`). Run `ha status` for details.'
      - alert: HaDelay
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-DELAY",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: The replica is delayed on purpose (`SOURCE_DELAY`; MariaDB: `MASTER_DELAY`). (HA-DELAY)'
          description: 'Set the delay to 0 if the node should acknowledge commits or take over quickly. Run `ha status` for details.'
      - alert: HaAutoPosition
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-AUTO-POSITION",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: The channel does not use GTID auto-positioning. (HA-AUTO-POSITION)'
          description: '`CHANGE REPLICATION SOURCE TO SOURCE_AUTO_POSITION=1` (MariaDB: `CHANGE MASTER TO MASTER_USE_GTID=slave_pos`) Run `ha status` for details.'
      - alert: HaSourceRefused
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-SOURCE-REFUSED",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: Another server answers at the source''s address, or the source''s certificate has changed. (HA-SOURCE-REFUSED)'
          description: 'Find out which host has that address. If it is the correct source: `ha config set source_tls=any`. Run `ha status` for details.'
      - alert: HaSourceUnverified
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-SOURCE-UNVERIFIED",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: A replica cannot verify that its source is the right server. (HA-SOURCE-UNVERIFIED)'
          description: 'Fix the certificate named in the message. After an upgrade: `ha mysqld restart {{ $labels.node }}`. Run `ha status` for details.'
      - alert: HaSourceClosed
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-SOURCE-CLOSED",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: The external source is read-only, so no server accepts writes. (HA-SOURCE-CLOSED)'
          description: 'Switch to the cluster (`ha cutover`), or make the source writable: `RESET PERSIST super_read_only`, then `SET GLOBAL super_read_only=OFF, read_only=OFF` (MariaDB: only `SET GLOBAL read_only=OFF`). Run `ha status` for details.'
      - alert: HaNotReceived
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-NOT-RECEIVED",severity!="info"})
        for: 30s
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: The cluster is not receiving transactions from the external source. (HA-NOT-RECEIVED)'
          description: 'Fix the cause given in the message: the source, its account or the network. Run `ha status` for details.'
      - alert: HaNoTls
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-NO-TLS",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: mysqld has no TLS, so no replica would replicate from it if it became the primary. (HA-NO-TLS)'
          description: 'Install valid certificates, or allow unencrypted connections: `ha config set source_tls=any`. Run `ha status` for details.'
  - name: "ha: Data"
    rules:
      - alert: HaRebuild
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-REBUILD",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: The node is being rebuilt from another node, or is waiting for a rebuild. (HA-REBUILD)'
          description: 'Wait. `ha rebuild status` shows the progress. Run `ha status` for details.'
      - alert: HaNotFilled
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-NOT-FILLED",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: The node stays empty: replication cannot fill it, because the binary logs lack some of the data, and no other node can be cloned. (HA-NOT-FILLED)'
          description: 'Fix the cause given in the message. The node then receives its data automatically. Run `ha status` for details.'
      - alert: HaOldData
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-OLD-DATA",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: Data that a rebuild replaced is still on the disk. (HA-OLD-DATA)'
          description: 'Check the directory of the old data (`DATA.old`, `DATA.kept-N`, or `DATA/.ha/` if the data directory is a mount point) and delete what you no longer need. Run `ha status` for details.'
      - alert: HaUnverified
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-UNVERIFIED",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: The node''s data has not been verified against the primary''s. The node is not promoted, cloned or backed up. (HA-UNVERIFIED)'
          description: 'If the message names a difference, repair it and run `ha verify --data`, or run `ha rebuild --node {{ $labels.node }} --from best`. Otherwise wait for the comparison. Run `ha status` for details.'
      - alert: HaUnlogged
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-UNLOGGED",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: Some data exists only on some nodes. It was written without binary logging, for example by the import of a dump. (HA-UNLOGGED)'
          description: 'If the message says that the replicas have to be rebuilt, that happens automatically. Otherwise rebuild them from the node that has the data, or drop the data. Run `ha status` for details.'
      - alert: HaNotCloned
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-NOT-CLONED",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: CLONE would leave the listed tables empty, because it copies InnoDB only. (HA-NOT-CLONED)'
          description: 'Convert them to InnoDB. A rebuild can also use xtrabackup, if both hosts have it (`ha rebuild --engine xtrabackup`). For a backup, you can dump them separately and use `ha backup --without-rows`. Run `ha status` for details.'
      - alert: HaNotRefilled
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-NOT-REFILLED",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: A restart emptied the node''s MEMORY tables, and their rows have not been copied from the primary yet. (HA-NOT-REFILLED)'
          description: 'Wait: the agent retries and restarts mysqld of {{ $labels.node }} to load the rows. If the issue persists, convert the tables to InnoDB. Run `ha status` for details.'
  - name: "ha: MySQL settings"
    rules:
      - alert: HaGtidOff
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-GTID-OFF",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: `gtid_mode` or `enforce_gtid_consistency` (MariaDB: `gtid_strict_mode`) is not `ON`. (HA-GTID-OFF)'
          description: 'Set the variable named in the message to `ON`. Run `ha status` for details.'
      - alert: HaBinlogOff
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-BINLOG-OFF",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: `log_bin` or `log_replica_updates` (MariaDB: `log_slave_updates`) is off, so the node could not serve replicas. (HA-BINLOG-OFF)'
          description: 'Enable both and restart mysqld. Run `ha status` for details.'
      - alert: HaBinlogFormat
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-BINLOG-FORMAT",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: `binlog_format` is not `ROW`: replicas may compute different rows. (HA-BINLOG-FORMAT)'
          description: 'Set it to `ROW`. Run `ha status` for details.'
      - alert: HaBinlogFilter
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-BINLOG-FILTER",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: `binlog-do-db` or `binlog-ignore-db` keeps changes out of the binary log. (HA-BINLOG-FILTER)'
          description: 'Remove the option and restart mysqld, then run `ha verify --data`. Run `ha status` for details.'
      - alert: HaBinlogError
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-BINLOG-ERROR",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: `binlog_error_action` lets mysqld continue without a binary log. (HA-BINLOG-ERROR)'
          description: 'Set it to `ABORT_SERVER`. Run `ha status` for details.'
      - alert: HaSyncBinlog
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-SYNC-BINLOG",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: `sync_binlog` is not 1: a power loss can lose acknowledged commits. (HA-SYNC-BINLOG)'
          description: 'Set it to 1. Run `ha status` for details.'
      - alert: HaFlushLog
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-FLUSH-LOG",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: `innodb_flush_log_at_trx_commit` is not 1: a power loss can lose acknowledged commits. (HA-FLUSH-LOG)'
          description: 'Set it to 1. Run `ha status` for details.'
      - alert: HaDoublewrite
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-DOUBLEWRITE",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: `innodb_doublewrite` is off: a power loss can tear pages. (HA-DOUBLEWRITE)'
          description: 'Enable it. Run `ha status` for details.'
      - alert: HaSyncRelay
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-SYNC-RELAY",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: `sync_relay_log` is not 1: a power loss can lose what the node acknowledged. (HA-SYNC-RELAY)'
          description: 'Set it to 1. Run `ha status` for details.'
      - alert: HaRelayRecovery
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-RELAY-RECOVERY",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: `relay_log_recovery` is on: a restart discards transactions that the node acknowledged. (HA-RELAY-RECOVERY)'
          description: 'Disable it. Run `ha status` for details.'
      - alert: HaCommitOrder
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-COMMIT-ORDER",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: `replica_preserve_commit_order` is off: the node''s GTID set has gaps while it applies transactions. (HA-COMMIT-ORDER)'
          description: 'Enable it. Run `ha status` for details.'
      - alert: HaOfflineMode
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-OFFLINE-MODE",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: `offline_mode` blocks connections from replicas and applications. (HA-OFFLINE-MODE)'
          description: 'Disable it. Run `ha status` for details.'
      - alert: HaNoSemisync
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-NO-SEMISYNC",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: A semi-sync plugin is not loaded. (HA-NO-SEMISYNC)'
          description: 'Restart mysqld through the agent: `ha mysqld restart {{ $labels.node }}`. Run `ha status` for details.'
      - alert: HaWaitPoint
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-WAIT-POINT",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: `rpl_semi_sync_source_wait_point` is not `AFTER_SYNC`: clients can see rows that no replica has. (HA-WAIT-POINT)'
          description: 'Set it to `AFTER_SYNC`. Run `ha status` for details.'
      - alert: HaWaitNoReplica
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-WAIT-NO-REPLICA",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: `rpl_semi_sync_source_wait_no_replica` is off: commits stop waiting when replicas disconnect. (HA-WAIT-NO-REPLICA)'
          description: 'Enable it. Run `ha status` for details.'
      - alert: HaSkipErrors
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-SKIP-ERRORS",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: `replica_skip_errors` (MariaDB: `slave_skip_errors`) skips changes that fail, or the applier runs with `sql_slave_skip_counter` above 0. (HA-SKIP-ERRORS)'
          description: 'Remove the option and restart mysqld, or set the counter to 0. Then run `ha verify --data`. Run `ha status` for details.'
      - alert: HaExecMode
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-EXEC-MODE",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: A setting lets a replica differ without an error: `replica_exec_mode` (MariaDB: `slave_exec_mode`), `secure_timestamp` or `enforce_storage_engine`. (HA-EXEC-MODE)'
          description: 'Correct it as the message says, then run `ha verify --data`. Run `ha status` for details.'
      - alert: HaFilter
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-FILTER",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: The node skips data because of a replication filter, `IGNORE_SERVER_IDS` or a default engine that stores no rows. It is not promoted, cloned or backed up. (HA-FILTER)'
          description: 'Remove the setting and restart mysqld. The node''s data is then compared with the primary''s. Run `ha status` for details.'
  - name: "ha: Disks"
    rules:
      - alert: HaDiskFull
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-DISK-FULL",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: The file system of the MySQL data directory is full. (HA-DISK-FULL)'
          description: 'Free up space on the file system of `mysql.data_dir` on {{ $labels.node }}. Run `ha status` for details.'
      - alert: HaReadOnlyFs
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-READ-ONLY-FS",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: The file system of the MySQL data directory is read-only. (HA-READ-ONLY-FS)'
          description: 'Check the kernel log (`dmesg`), repair the file system and mount it again. Run `ha status` for details.'
      - alert: HaOverloaded
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-OVERLOADED",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: The host needs a second or more for simple work. `ha` gives it more time, so a real failure is noticed later. (HA-OVERLOADED)'
          description: 'Find what uses the host''s CPU time or memory, and check the limits of its container or service. Run `ha status` for details.'
      - alert: HaDiskStall
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-DISK-STALL",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: The disk of the MySQL data directory does not respond. (HA-DISK-STALL)'
          description: 'Check the kernel log and the load of the disk. Run `ha status` for details.'
      - alert: HaSlowDisk
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-SLOW-DISK",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: The primary''s disk is so slow that every commit waits for it, as when a cloud volume is throttled. A slow primary is not replaced automatically. (HA-SLOW-DISK)'
          description: 'Run `ha switchover`, then check the load and the limits of the disk of {{ $labels.node }}. Run `ha status` for details.'
      - alert: HaDiskWait
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-DISK-WAIT",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: The disk was full and has free space again, but mysqld is still waiting. (HA-DISK-WAIT)'
          description: 'Nothing: mysqld retries within a minute. If it is the primary, it is replaced in the meantime. Run `ha status` for details.'
      - alert: HaRaftDisk
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-RAFT-DISK",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: The agent''s `data_dir` has no free space. Its vote does not count until that is fixed. (HA-RAFT-DISK)'
          description: 'Free up space there, or repair the file system. The agent resumes automatically. Run `ha status` for details.'
      - alert: HaNotMounted
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-NOT-MOUNTED",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: A directory is empty because its disk is not mounted. (HA-NOT-MOUNTED)'
          description: 'Mount the disk. If it no longer exists, correct `/etc/fstab` or delete the marker named in the message. Run `ha status` for details.'
  - name: "ha: Virtual IPs"
    rules:
      - alert: HaVipNobody
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-VIP-NOBODY",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: No node holds a virtual IP. (HA-VIP-NOBODY)'
          description: 'Wait a second. If the issue persists, check the log of the primary''s agent; for the reader address, bring a replica back. Run `ha status` for details.'
      - alert: HaVipConfig
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-VIP-CONFIG",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: A node is not configured with a virtual IP that others have. (HA-VIP-CONFIG)'
          description: 'Add it to the configuration of {{ $labels.node }} and restart its agent. Run `ha status` for details.'
      - alert: HaVipNotServed
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-VIP-NOT-SERVED",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: mysqld does not listen on the virtual IP. (HA-VIP-NOT-SERVED)'
          description: '`ha mysqld restart {{ $labels.node }}` Run `ha status` for details.'
      - alert: HaVipDuplicate
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-VIP-DUPLICATE",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: A host outside the cluster is using the virtual IP. (HA-VIP-DUPLICATE)'
          description: 'Find the host with that link-layer address and give it another IP address. Run `ha status` for details.'
      - alert: HaVipFailed
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-VIP-FAILED",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: The kernel refuses to add the virtual IP to the network interface. The agent keeps trying. (HA-VIP-FAILED)'
          description: 'See `ip link` on {{ $labels.node }} and the log of its agent. Run `ha status` for details.'
      - alert: HaVipInterface
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-VIP-INTERFACE",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: No network interface matches the virtual IP. (HA-VIP-INTERFACE)'
          description: 'See `ip link` on {{ $labels.node }}, or set `vip.interface`. Run `ha status` for details.'
      - alert: HaVipCapability
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-VIP-CAPABILITY",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: The agent lacks permission to change IP addresses. (HA-VIP-CAPABILITY)'
          description: 'Run the agent as root, or give it `CAP_NET_ADMIN` and `CAP_NET_RAW`. Run `ha status` for details.'
      - alert: HaVipInUse
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-VIP-IN-USE",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: Something other than ha added the virtual IP to this host. (HA-VIP-IN-USE)'
          description: 'Remove the address from the host: otherwise it stays there when the node loses its role. Run `ha status` for details.'
      - alert: HaVipAnswers
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-VIP-ANSWERS",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: Another host already uses the virtual IP, so the agent does not bootstrap a cluster. (HA-VIP-ANSWERS)'
          description: 'Add `join` to the configuration, or choose another address. Run `ha status` for details.'
  - name: "ha: Binary logs and the archive"
    rules:
      - alert: HaBinlogsKept
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-BINLOGS-KEPT",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: Binary logs are kept past their retention period, because a member or the archive still needs them. (HA-BINLOGS-KEPT)'
          description: 'Start the member named in the message, or remove it (`ha remove`). If the archive needs the logs, repair the archive. Run `ha status` for details.'
      - alert: HaArchiveGap
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-ARCHIVE-GAP",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: The server no longer has the logs that the archive needs next. (HA-ARCHIVE-GAP)'
          description: 'Start any member that is down. The cluster''s own archive goes on after a minute, with a new backup. Give `[archive]` in ha.toml another directory, restart the agent and take a backup. Keep the old archive: earlier backups still need it. Run `ha status` for details.'
      - alert: HaArchiveDiverged
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-ARCHIVE-DIVERGED",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: The archive has transactions that the cluster lost without noticing, as when all hosts go back to a snapshot. (HA-ARCHIVE-DIVERGED)'
          description: 'Wait: archiving goes on in a new history once all agents are upgraded. Take a backup then. `ha restore --history` gets the lost transactions until they expire. Run `ha status` for details.'
      - alert: HaArchiveFailed
        expr: max by (job, code, severity, node) (ha_cluster_issue{code="HA-ARCHIVE-FAILED",severity!="info"})
        for: 5m
        labels: {severity: "{{ $labels.severity }}"}
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: The archive cannot be written or read. (HA-ARCHIVE-FAILED)'
          description: 'Check the directory named in the message for free space, ownership and corruption. The agent keeps trying. Run `ha status` for details.'
  - name: "ha: All other codes"
    rules:
      - alert: HaOtherCritical
        expr: max by (job, code, severity, node) (ha_cluster_issue{code!~"HA-NO-QUORUM|HA-NO-PRIMARY|HA-CANNOT-CLOSE|HA-CHANGING|HA-REQUEST|HA-PAUSED|HA-NO-SUCCESSOR|HA-SINGLE|HA-NO-WITNESS|HA-MIXED-RELEASES|HA-MIXED-MYSQL|HA-ASYNC|HA-ACKS-SHORT|HA-WRITES-WAIT|HA-NOT-ACKING|HA-WITNESS-FULL|HA-LOG-LOST|HA-WITNESS-FAILED|HA-STRAY-ACKER|HA-NODE-DOWN|HA-AGENT-DOWN|HA-JOINING|HA-LEAVING|HA-REMOVED|HA-MYSQLD-DOWN|HA-MYSQLD-STARTING|HA-MYSQLD-HUNG|HA-STOPPED|HA-KEPT-DOWN|HA-HTTP|HA-MAINTENANCE|HA-LET-GO|HA-KILLED-COMMIT|HA-LEFT-FIRST|HA-WRITABLE|HA-NOT-REPLICATING|HA-LAG|HA-STANDS|HA-ERRANT|HA-CHANNELS|HA-DELAY|HA-AUTO-POSITION|HA-SOURCE-REFUSED|HA-SOURCE-UNVERIFIED|HA-FOLLOWS|HA-SOURCE-CLOSED|HA-NOT-RECEIVED|HA-NO-TLS|HA-REBUILD|HA-NOT-FILLED|HA-OLD-DATA|HA-UNVERIFIED|HA-UNLOGGED|HA-NOT-CLONED|HA-NOT-REFILLED|HA-GTID-OFF|HA-BINLOG-OFF|HA-BINLOG-FORMAT|HA-BINLOG-FILTER|HA-BINLOG-ERROR|HA-SYNC-BINLOG|HA-FLUSH-LOG|HA-DOUBLEWRITE|HA-SYNC-RELAY|HA-RELAY-RECOVERY|HA-COMMIT-ORDER|HA-OFFLINE-MODE|HA-NO-SEMISYNC|HA-WAIT-POINT|HA-WAIT-NO-REPLICA|HA-SKIP-ERRORS|HA-EXEC-MODE|HA-FILTER|HA-DISK-FULL|HA-READ-ONLY-FS|HA-OVERLOADED|HA-DISK-STALL|HA-SLOW-DISK|HA-DISK-WAIT|HA-RAFT-DISK|HA-NOT-MOUNTED|HA-VIP-NOBODY|HA-VIP-CONFIG|HA-VIP-NOT-SERVED|HA-VIP-DUPLICATE|HA-VIP-FAILED|HA-VIP-INTERFACE|HA-VIP-CAPABILITY|HA-VIP-IN-USE|HA-VIP-ANSWERS|HA-BINLOGS-KEPT|HA-ARCHIVE-GAP|HA-ARCHIVE-DIVERGED|HA-ARCHIVE-FAILED",severity="critical"})
        for: 30s
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: {{ $labels.code }}'
          description: '`ha status` shows what is wrong and what to do.'
      - alert: HaOtherWarning
        expr: max by (job, code, severity, node) (ha_cluster_issue{code!~"HA-NO-QUORUM|HA-NO-PRIMARY|HA-CANNOT-CLOSE|HA-CHANGING|HA-REQUEST|HA-PAUSED|HA-NO-SUCCESSOR|HA-SINGLE|HA-NO-WITNESS|HA-MIXED-RELEASES|HA-MIXED-MYSQL|HA-ASYNC|HA-ACKS-SHORT|HA-WRITES-WAIT|HA-NOT-ACKING|HA-WITNESS-FULL|HA-LOG-LOST|HA-WITNESS-FAILED|HA-STRAY-ACKER|HA-NODE-DOWN|HA-AGENT-DOWN|HA-JOINING|HA-LEAVING|HA-REMOVED|HA-MYSQLD-DOWN|HA-MYSQLD-STARTING|HA-MYSQLD-HUNG|HA-STOPPED|HA-KEPT-DOWN|HA-HTTP|HA-MAINTENANCE|HA-LET-GO|HA-KILLED-COMMIT|HA-LEFT-FIRST|HA-WRITABLE|HA-NOT-REPLICATING|HA-LAG|HA-STANDS|HA-ERRANT|HA-CHANNELS|HA-DELAY|HA-AUTO-POSITION|HA-SOURCE-REFUSED|HA-SOURCE-UNVERIFIED|HA-FOLLOWS|HA-SOURCE-CLOSED|HA-NOT-RECEIVED|HA-NO-TLS|HA-REBUILD|HA-NOT-FILLED|HA-OLD-DATA|HA-UNVERIFIED|HA-UNLOGGED|HA-NOT-CLONED|HA-NOT-REFILLED|HA-GTID-OFF|HA-BINLOG-OFF|HA-BINLOG-FORMAT|HA-BINLOG-FILTER|HA-BINLOG-ERROR|HA-SYNC-BINLOG|HA-FLUSH-LOG|HA-DOUBLEWRITE|HA-SYNC-RELAY|HA-RELAY-RECOVERY|HA-COMMIT-ORDER|HA-OFFLINE-MODE|HA-NO-SEMISYNC|HA-WAIT-POINT|HA-WAIT-NO-REPLICA|HA-SKIP-ERRORS|HA-EXEC-MODE|HA-FILTER|HA-DISK-FULL|HA-READ-ONLY-FS|HA-OVERLOADED|HA-DISK-STALL|HA-SLOW-DISK|HA-DISK-WAIT|HA-RAFT-DISK|HA-NOT-MOUNTED|HA-VIP-NOBODY|HA-VIP-CONFIG|HA-VIP-NOT-SERVED|HA-VIP-DUPLICATE|HA-VIP-FAILED|HA-VIP-INTERFACE|HA-VIP-CAPABILITY|HA-VIP-IN-USE|HA-VIP-ANSWERS|HA-BINLOGS-KEPT|HA-ARCHIVE-GAP|HA-ARCHIVE-DIVERGED|HA-ARCHIVE-FAILED",severity="warning"})
        for: 5m
        annotations:
          summary: '{{ $labels.job }}{{ with $labels.node }}, {{ . }}{{ end }}: {{ $labels.code }}'
          description: '`ha status` shows what is wrong and what to do.'
