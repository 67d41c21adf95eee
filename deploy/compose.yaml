# A cluster on one machine that forms by itself: three config servers, two groups with a replica each, and a proxy.
# Build the image as the Dockerfile says. Then, in this folder:
#
#   mkdir -m 700 secrets
#   for name in password internal; do openssl rand -hex 24 > secrets/$name; done
#   chmod 644 secrets/*
#   docker compose up --wait
#   redis-cli -a "$(cat secrets/password)" set greeting hello
#   docker compose exec proxy slotcache status
#
# After a wrong command, `slotcache events` has the command that undoes it. Run it in the same way:
#
#   docker compose exec proxy slotcache backups restore --at 10m
#
# The folder keeps other users out. Its files must be readable for all, because the containers run as user 1000.
name: slotcache

x-daemon: &daemon
  image: slotcache
  pull_policy: never
  restart: unless-stopped
  read_only: true
  cap_drop: [ALL]
  security_opt: ['no-new-privileges:true']
  # A master hands its role over and writes its last changes before it ends.
  stop_grace_period: 1m
  secrets: [internal]
  environment: &environment # Eight daemons share the cores of the machine.
    NODE_OPTIONS: --v8-pool-size=1
    CACHECTL_SERVERS: config-1:6390,config-2:6390,config-3:6390
    CACHECTL_PASSWORD_FILE: /run/secrets/internal
  healthcheck:
    test:
      - CMD
      - node
      - --eval
      - require('http').get('http://127.0.0.1:9121/ready', (answer) => process.exit(+(answer.statusCode !== 200)))
    interval: 10s
    start_period: 2m

x-config: &config
  <<: *daemon
  entrypoint: >-
    cache-config --port 6390 --metrics-port 9121
    --peers config-1:16390,config-2:16390,config-3:16390
    --groups 2 --replicas 1 --cluster-settings down-after-ms=3000
    --cluster-secret-file /run/secrets/internal
    --requirepass-file /run/secrets/internal
    --server-password-file /run/secrets/internal

x-server: &server
  <<: *daemon
  # `maxmemory auto` follows this limit.
  mem_limit: 512m
  # Compose stops services in the opposite order, so the config servers are the last.
  depends_on: [config-1, config-2, config-3]
  entrypoint: >-
    cache-server --port 6379 --metrics-port 9121
    --config-servers config-1:6390,config-2:6390,config-3:6390
    --maxmemory auto --appendonly yes --repl-diskless-sync-delay 0 --repl-backlog-size 16mb
    --config-password-file /run/secrets/internal
    --requirepass-file /run/secrets/internal
    --masterauth-file /run/secrets/internal

services:
  config-1:
    <<: *config
    hostname: config-1
    command: --announce-host config-1
    volumes: ['config-1:/data']
  config-2:
    <<: *config
    hostname: config-2
    command: --announce-host config-2
    volumes: ['config-2:/data']
  config-3:
    <<: *config
    hostname: config-3
    command: --announce-host config-3
    volumes: ['config-3:/data']
  server-1a:
    <<: *server
    hostname: server-1a
    command: --announce-host server-1a --group 1
    volumes: ['server-1a:/data']
  server-1b:
    <<: *server
    hostname: server-1b
    command: --announce-host server-1b --group 1
    volumes: ['server-1b:/data']
  server-2a:
    <<: *server
    hostname: server-2a
    command: --announce-host server-2a --group 2
    volumes: ['server-2a:/data']
  server-2b:
    <<: *server
    hostname: server-2b
    command: --announce-host server-2b --group 2
    volumes: ['server-2b:/data']
  proxy:
    <<: *daemon
    hostname: proxy
    depends_on: [server-1a, server-1b, server-2a, server-2b]
    entrypoint: >-
      cache-proxy --port 6379 --metrics-port 9121
      --config-servers config-1:6390,config-2:6390,config-3:6390
      --config-password-file /run/secrets/internal
      --server-password-file /run/secrets/internal
      --requirepass-file /run/secrets/password
    secrets: [internal, password]
    environment:
      <<: *environment
      # A restore sends its keys through the proxy, and needs a folder on a disk for the files that it replays.
      CACHECTL_PROXY_PASSWORD_FILE: /run/secrets/password
      TMPDIR: /data
    volumes: ['proxy:/data']
    ports: ['127.0.0.1:6379:6379']

secrets:
  # Applications get this password. Only the daemons and the command line have the other.
  password: { file: ./secrets/password }
  internal: { file: ./secrets/internal }

volumes:
  config-1:
  config-2:
  config-3:
  server-1a:
  server-1b:
  server-2a:
  server-2b:
  proxy:
