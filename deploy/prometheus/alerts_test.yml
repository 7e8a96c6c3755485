# promtool test rules alerts_test.yml
rule_files: [alerts.yml]
evaluation_interval: 15s
tests:
  - name: a failover is told at once, whoever coordinates, and a moment without a primary wakes nobody
    interval: 15s
    input_series:
      - {series: 'ha_outage_seconds_count{job="ha",instance="a",kind="failover"}', values: '0x7 1x60'}
      - {series: 'ha_outage_seconds_count{job="ha",instance="b",kind="failover"}', values: '4x67'}
      - {series: 'ha_cluster_issue{job="ha",instance="a",code="HA-NO-PRIMARY",severity="critical",node=""}', values: '_x7 1 stale'}
    alert_rule_test:
      - {eval_time: 1m45s, alertname: HaFailover}
      - eval_time: 2m
        alertname: HaFailover
        exp_alerts:
          - exp_labels: {severity: warning, job: ha}
            exp_annotations:
              summary: 'The primary of ha failed and was replaced'
              description: 'Run `ha events` for the cause. Check with `ha status` that the former primary has rejoined.'
      - {eval_time: 2m30s, alertname: HaNoPrimary}
      - {eval_time: 14m, alertname: HaFailover}

  - name: nobody takes writes
    interval: 15s
    input_series:
      - {series: 'ha_cluster_issue{job="ha",instance="a",code="HA-NO-PRIMARY",severity="critical",node=""}', values: '1x10'}
    alert_rule_test:
      - {eval_time: 15s, alertname: HaNoPrimary}
      - eval_time: 30s
        alertname: HaNoPrimary
        exp_alerts:
          - exp_labels: {severity: critical, job: ha, code: HA-NO-PRIMARY}
            exp_annotations:
              summary: 'ha: No server accepts writes. (HA-NO-PRIMARY)'
              description: 'Wait if a failover is in progress. Otherwise start the hosts listed after `next:`. Run `ha status` for details.'

  - name: a replica is late, and another agent begins to coordinate; what is for information is no alert
    interval: 15s
    input_series:
      - {series: 'ha_cluster_issue{job="ha",instance="a",code="HA-LAG",severity="warning",node="db2"}', values: '1x8 stale'}
      - {series: 'ha_cluster_issue{job="ha",instance="b",code="HA-LAG",severity="warning",node="db2"}', values: '_x8 1x40'}
      - {series: 'ha_cluster_issue{job="ha",instance="a",code="HA-REBUILD",severity="info",node="db3"}', values: '1x48'}
    alert_rule_test:
      - {eval_time: 4m, alertname: HaLag}
      - {eval_time: 10m, alertname: HaRebuild}
      - eval_time: 5m
        alertname: HaLag
        exp_alerts:
          - exp_labels: {severity: warning, job: ha, code: HA-LAG, node: db2}
            exp_annotations:
              summary: 'ha, db2: The replication lag of a replica exceeds `max_acker_lag`. (HA-LAG)'
              description: 'Check the load of db2, and look for tables without a primary key. Run `ha status` for details.'

  - name: the quorum is gone, and two agents with it
    interval: 15s
    input_series:
      - {series: 'ha_raft_leader_known{job="ha",instance="a",node="db1"}', values: '1x4 0x20'}
      - {series: 'ha_raft_leader_known{job="ha",instance="b",node="db2"}', values: '1x4 stale'}
      - {series: 'ha_raft_leader_known{job="other",instance="c",node="x"}', values: '1x24'}
      - {series: 'ha_epoch{job="ha",instance="b",node="db2"}', values: '3x4 stale'}
      - {series: 'up{job="ha",instance="b"}', values: '1x4 0x20'}
      - {series: 'up{job="mail",instance="b"}', values: '0x24'}
    alert_rule_test:
      - {eval_time: 1m, alertname: HaNoQuorum}
      - eval_time: 2m
        alertname: HaNoQuorum
        exp_alerts:
          - exp_labels: {severity: critical, job: ha}
            exp_annotations:
              summary: 'HA-NO-QUORUM: no agent of ha knows a coordinator, so nothing can be decided'
              description: 'Start the silent agents that `ha status` names.'
      - eval_time: 3m
        alertname: HaAgentNotScraped
        exp_alerts:
          - exp_labels: {severity: warning, job: ha, instance: b}
            exp_annotations:
              summary: 'The agent at b does not answer Prometheus'
              description: 'If the agent is down, run `systemctl start ha`. mysqld keeps running without the agent, but is not restarted if it exits. If the agent is running, check the token and the certificate in the scrape configuration.'

  - name: agents of which the last day has no sample
    interval: 1m
    input_series:
      - {series: 'up{job="ha-shop",instance="a"}', values: '0x4'}
      - {series: 'up{job="orders",instance="b"}', values: '1x4'}
      - {series: 'ha_epoch{job="orders",instance="b",node="db1"}', values: '3x4'}
      - {series: 'up{job="orders",instance="c"}', values: '0x4'}
      - {series: 'up{job="haproxy",instance="d"}', values: '0x4'}
    alert_rule_test:
      - eval_time: 3m
        alertname: HaAgentNotScraped
        exp_alerts:
          - exp_labels: {severity: warning, job: ha-shop, instance: a}
            exp_annotations:
              summary: 'The agent at a does not answer Prometheus'
              description: 'If the agent is down, run `systemctl start ha`. mysqld keeps running without the agent, but is not restarted if it exits. If the agent is running, check the token and the certificate in the scrape configuration.'
          - exp_labels: {severity: warning, job: orders, instance: c}
            exp_annotations:
              summary: 'The agent at c does not answer Prometheus'
              description: 'If the agent is down, run `systemctl start ha`. mysqld keeps running without the agent, but is not restarted if it exits. If the agent is running, check the token and the certificate in the scrape configuration.'

  - name: a code without an alert of its own
    interval: 15s
    input_series:
      - {series: 'ha_cluster_issue{job="ha",instance="a",code="HA-NO-FAILOVER",severity="warning",node=""}', values: '1x30'}
      - {series: 'ha_cluster_issue{job="ha",instance="a",code="HA-LAG",severity="warning",node="db2"}', values: '1x30'}
    alert_rule_test:
      - eval_time: 6m
        alertname: HaOtherWarning
        exp_alerts:
          - exp_labels: {severity: warning, job: ha, code: HA-NO-FAILOVER}
            exp_annotations:
              summary: 'ha: HA-NO-FAILOVER'
              description: '`ha status` shows what is wrong and what to do.'

  - name: two servers take writes
    interval: 15s
    input_series:
      - {series: 'ha_role{job="ha",instance="a",node="db1",role="primary"}', values: '1x10'}
      - {series: 'ha_role{job="ha",instance="b",node="db2",role="primary"}', values: '0 1x10'}
    alert_rule_test:
      - {eval_time: 15s, alertname: HaTwoPrimaries}
      - eval_time: 30s
        alertname: HaTwoPrimaries
        exp_alerts:
          - exp_labels: {severity: critical, job: ha}
            exp_annotations:
              summary: '2 servers of ha take writes'
              description: 'Check whether the job scrapes more than one cluster. If it does not, route clients only to the primary that `ha status` names.'

  - name: a disk fills up, and backups have ended
    interval: 10m
    input_series:
      - {series: 'ha_disk_free_bytes{job="ha",instance="a",node="db1"}', values: '100000000000-1000000000x20'}
      - {series: 'ha_disk_free_bytes{job="ha",instance="b",node="db2"}', values: '100000000000-100000000x20'}
      - {series: 'ha_backup_last_timestamp_seconds{job="ha",instance="b",node="db2"}', values: '-169200x60'}
    alert_rule_test:
      - eval_time: 2h
        alertname: HaDiskFullSoon
        exp_alerts:
          - exp_labels: {severity: warning, job: ha, instance: a, node: db1}
            exp_annotations:
              summary: 'The disk of db1 will be full within a day'
              description: 'Free up space on the file system of `mysql.data_dir`.'
      - {eval_time: 1h, alertname: HaBackupOld}
      - eval_time: 2h
        alertname: HaBackupOld
        exp_alerts:
          - exp_labels: {severity: warning, job: ha}
            exp_annotations:
              summary: 'The last backup of ha is 2d 1h 0m 0s old'
              description: 'Find out why the job that runs `ha backup` fails, or take a backup manually.'

  - name: the recovery point advances for ten minutes, and then its node goes silent
    interval: 1m
    input_series:
      - {series: 'ha_recovery_point_timestamp_seconds{job="ha",instance="a",node="db1"}', values: '0+60x10 stale'}
    alert_rule_test:
      - {eval_time: 14m, alertname: HaRecoveryPointBehind}
      - eval_time: 20m
        alertname: HaRecoveryPointBehind
        exp_alerts:
          - exp_labels: {severity: warning, job: ha}
            exp_annotations:
              summary: 'If all hosts of ha were lost now, the last 10m 0s could not be restored'
              description: 'Run `ha status` to see why binary logs or backups do not reach their store.'

  - name: router a is cut off and nearly full, b sees a short failover, and c stops
    interval: 15s
    input_series:
      - {series: 'ha_router_primary_known{job="routers",instance="a"}', values: '0x40'}
      - {series: 'ha_router_primary_known{job="routers",instance="b"}', values: '1x39 0'}
      - {series: 'ha_router_agents{job="routers",instance="a"}', values: '0x40'}
      - {series: 'ha_router_agents{job="routers",instance="b"}', values: '1x40'}
      - {series: 'ha_router_sessions{job="routers",instance="a",port="write"}', values: '50x40'}
      - {series: 'ha_router_sessions{job="routers",instance="a",port="read"}', values: '45x40'}
      - {series: 'ha_router_sessions{job="routers",instance="b",port="write"}', values: '50x40'}
      - {series: 'ha_router_sessions_limit{job="routers",instance="a"}', values: '100x40'}
      - {series: 'ha_router_sessions_limit{job="routers",instance="b"}', values: '100x40'}
      - {series: 'ha_router_info{job="routers",instance="c"}', values: '1x4 stale'}
      - {series: 'up{job="routers",instance="c"}', values: '1x4 0x40'}
    alert_rule_test:
      - eval_time: 10m
        alertname: HaRouterNotScraped
        exp_alerts:
          - exp_labels: {severity: critical, job: routers, instance: c}
            exp_annotations:
              summary: 'The router at c does not answer Prometheus'
              description: 'If it is down, its applications cannot reach MySQL. Run `systemctl status ha-router` on its host.'
      - eval_time: 10m
        alertname: HaRouterWithoutPrimary
        exp_alerts:
          - exp_labels: {severity: critical, job: routers, instance: a}
            exp_annotations:
              summary: 'The router at a knows no primary'
              description: 'Run `ha status`. If the cluster has a primary, read the log of the router.'
      - eval_time: 10m
        alertname: HaRouterWithoutAgents
        exp_alerts:
          - exp_labels: {severity: warning, job: routers, instance: a}
            exp_annotations:
              summary: 'The router at a reaches no agent, and would miss a failover'
              description: 'Check the network to the agents. After `ha secret rotate`, give the router a new credential.'
      - eval_time: 10m
        alertname: HaRouterNearlyFull
        exp_alerts:
          - exp_labels: {severity: warning, job: routers, instance: a}
            exp_annotations:
              summary: 'The router at a uses over 90% of its connections'
              description: 'Look for an application that leaks connections, or raise `--max-connections`.'
