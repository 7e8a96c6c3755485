# Three nodes and a router. docs/guides/containers.md shows how to build the image and create the secrets.
name: ha

x-container: &container
  image: localhost/ha
  restart: unless-stopped
  read_only: true
  cap_drop: [ALL]
  security_opt: [no-new-privileges]
  stop_grace_period: 60s

x-node: &node
  <<: *container
  tmpfs: ["/run/mysqld:mode=1777", "/tmp:mode=1777"]
  secrets: [cluster, root-password, app-password]
  environment:
    HA_GRACE_PERIOD: 60s # the same as stop_grace_period
    HA_CFG_JOIN: db1,db2,db3
    HA_CFG_BOOTSTRAP_EXPECT: "3"
    HA_CFG_SECRET_FILE: /run/secrets/cluster
    MYSQL_ROOT_PASSWORD_FILE: /run/secrets/root-password
    MYSQL_DATABASE: app
    MYSQL_USER: app
    MYSQL_PASSWORD_FILE: /run/secrets/app-password

services:
  db1:
    <<: *node
    hostname: db1
    volumes: ["db1:/var/lib/mysql"]
  db2:
    <<: *node
    hostname: db2
    volumes: ["db2:/var/lib/mysql"]
  db3:
    <<: *node
    hostname: db3
    volumes: ["db3:/var/lib/mysql"]
  router:
    <<: *container
    hostname: router
    command: [router]
    ports: ["127.0.0.1:6446:6446"]
    volumes: ["router:/var/lib/mysql"]
    secrets: [router]
    environment:
      HA_ROUTER_AGENT: db1,db2,db3
      HA_ROUTER_CREDENTIAL_FILE: /run/secrets/router
      HA_ROUTER_LISTEN: 0.0.0.0:6446
      HA_ROUTER_ALLOW_REMOTE: "true"
      HA_ROUTER_STATE_DIR: /var/lib/mysql/router

volumes:
  db1:
  db2:
  db3:
  router:

secrets:
  cluster: {file: secrets/cluster}
  router: {file: secrets/router}
  root-password: {file: secrets/root-password}
  app-password: {file: secrets/app-password}
