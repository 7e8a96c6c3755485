apiVersion: v2
name: ha
description: MySQL or MariaDB with automatic failover, and no operator
type: application
version: 0.5.0
appVersion: 0.5.0
kubeVersion: ">=1.27.0-0"
