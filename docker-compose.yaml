# Three database nodes and a gateway: docker compose up --build, then curl localhost:8080/api/user/count
#
# Settings, from the environment or a .env file:
#   TANDEM_HTTP_ADDRESS                 host address of the gateway, by default 127.0.0.1; 0.0.0.0 opens it to the
#                                       network, where anyone then has all rights unless you set TANDEM_TOKENS
#   TANDEM_HTTP_PORT            8080    host port of the gateway
#   TANDEM_ALLOWED_HOSTS                host names with dots by which clients address a gateway without tokens
#   TANDEM_CLUSTER              tandem  cluster name; a node rejects another cluster's data
#   TANDEM_SHARDS               24      number of shards; fixed at the first start
#   TANDEM_INDEXES              email   indexes that a new cluster starts with, such as email:unique,created; empty for none
#   TANDEM_HEAL_AFTER           30m     when a dead node's replicas are rebuilt on the others, or never
#   TANDEM_TOKENS                       path of a token file, such as ./tokens; the gateway then requires tokens
#   TANDEM_TOKEN                        the token that commands in the containers send; see docs/compose.md
#   TANDEM_BACKUPS                      host directory for the backups, by default ./_backups; they are in a
#                                       subdirectory that is named after the gateway's container
#   TANDEM_PROMETHEUS_PORT      9090    host port in the observability profile
#   TANDEM_GRAFANA_PORT         3000    host port in the observability profile
#   TANDEM_MONITOR_TOKEN_FILE           path of a file with a monitor token for Prometheus, if the gateway needs one
#   TANDEM_PREFIX                       prefix of the container names; a second cluster on the same engine also needs
#                                       its own COMPOSE_PROJECT_NAME and TANDEM_HTTP_PORT
#   TANDEM_EVENT_RETENTION              how long the nodes keep events for the change feed; they remember the last
#                                       value, and a new cluster keeps none
#   TANDEM_AGGREGATORS                  aggregators that serve reads; events.env sets it for the events profile
#   TANDEM_FOUND                true    false makes empty nodes wait for "tandem init" instead of founding a cluster
#   TANDEM_MIGRATE              false   true migrates the volumes of a release before v0.11.0; see docs/upgrade.md
#   COMMIT                              commit that --version reports
#   GOLANG_IMAGE, DEBIAN_IMAGE          base images; SECURITY.md explains how to pin them

x-container: &container
  restart: unless-stopped
  init: true
  read_only: true
  tmpfs:
    - /tmp
  cap_drop:
    - ALL
  security_opt:
    - no-new-privileges:true
  stop_grace_period: 30s
  logging:
    driver: json-file
    options:
      max-size: 10m
      max-file: "3"

x-founders: &founders db-0=db-0:7400,db-1=db-1:7400,db-2=db-2:7400

x-settings: &settings
  TANDEM_CLUSTER: ${TANDEM_CLUSTER:-tandem}
  TANDEM_SHARDS: ${TANDEM_SHARDS:-24}
  TANDEM_INSECURE_LISTEN: "true" # only this project's containers and the published ports reach a container

# Not a volume, which "docker compose down -v" would delete together with the users. Go's tools skip a name with "_".
x-backups: &backups ${TANDEM_BACKUPS:-./_backups}/${TANDEM_PREFIX:-}gateway:/backups:z

x-build-args: &build-args
  COMMIT: ${COMMIT:-}
  GOLANG_IMAGE: ${GOLANG_IMAGE:-golang:1.27-trixie}

x-node: &node
  <<: *container
  image: tandem-db
  pull_policy: never
  # For text commands. Loopback only, because a node asks for no token. The engine picks a free host port, so that
  # several clusters can run at once; "docker compose port db-0 7400" prints it.
  ports:
    - "127.0.0.1::7400"
  healthcheck:
    # Starting a second node program takes tens of ms from the container's CPU quota, which can make requests late.
    # So it runs only to speak TLS, or to say what is wrong.
    test:
      - CMD
      - bash
      - -c
      - >-
        [[ -z $$TANDEM_CERTS ]] && { echo READY >&0 && read -rt 5; } <>/dev/tcp/127.0.0.1/7400 &&
        [[ $$REPLY == *'"ready":true'* ]] || exec node --health
    interval: 3s
    timeout: 10s
    retries: 5
    start_period: 30s

x-node-settings: &node-settings
  <<: *settings
  TANDEM_LISTEN: 0.0.0.0:7400
  TANDEM_DATA: /var/lib/tandem
  TANDEM_COLOCATED: 4
  TANDEM_METRICS_LISTEN: 0.0.0.0:7500
  TANDEM_INDEXES: ${TANDEM_INDEXES-email}
  TANDEM_HEAL_AFTER: ${TANDEM_HEAL_AFTER:-30m}
  TANDEM_EVENT_RETENTION: ${TANDEM_EVENT_RETENTION:-}
  TANDEM_FOUND: ${TANDEM_FOUND:-true}
  TANDEM_MIGRATE: ${TANDEM_MIGRATE:-false}

x-aggregator: &aggregator
  <<: *container
  profiles:
    - events
  image: tandem-gateway
  pull_policy: never
  command: ["aggregator"]
  depends_on:
    - gateway
  healthcheck:
    test: ["CMD", "gateway", "aggregator", "--health"]
    interval: 3s
    timeout: 10s
    retries: 5
    start_period: 30s

x-aggregator-settings: &aggregator-settings
  TANDEM_CLUSTER: ${TANDEM_CLUSTER:-tandem}
  TANDEM_GATEWAY: http://gateway:8080
  TANDEM_INSECURE_LISTEN: "true"
  TANDEM_LISTEN: 0.0.0.0:7600
  TANDEM_METRICS_LISTEN: 0.0.0.0:7500
  TANDEM_DATA: /snapshots

services:
  gateway:
    <<: *container
    container_name: ${TANDEM_PREFIX:-}gateway
    image: tandem-gateway
    build:
      context: .
      dockerfile: Dockerfile.gateway
      args: *build-args
    depends_on:
      db-0: {condition: service_started}
      db-1: {condition: service_started}
      db-2: {condition: service_started}
      backups: {condition: service_completed_successfully}
    ports:
      - "${TANDEM_HTTP_ADDRESS:-127.0.0.1}:${TANDEM_HTTP_PORT:-8080}:8080"
    environment:
      <<: *settings
      TANDEM_NODES: *founders
      TANDEM_LISTEN: 0.0.0.0:8080
      TANDEM_COLOCATED: 4
      TANDEM_AGGREGATORS: ${TANDEM_AGGREGATORS:-}
      TANDEM_CONSOLE_URL: http://localhost:${TANDEM_HTTP_PORT:-8080}/
      TANDEM_ALLOWED_HOSTS: ${TANDEM_ALLOWED_HOSTS:-}
      TANDEM_TOKENS: ${TANDEM_TOKENS:-}
      TANDEM_TOKEN: ${TANDEM_TOKEN:-} # for "docker compose exec gateway tandem"
    volumes:
      - *backups # docker compose exec gateway tandem backup /backups/NAME
      # The token file has the same path as on the host, relative to the working directory /, so that one variable both
      # names it and turns tokens on. docker-compose 1.29 has no ${VARIABLE:+text}.
      - type: bind
        source: ${TANDEM_TOKENS:-/dev/null}
        target: /${TANDEM_TOKENS:-no-tokens}
        read_only: true
    healthcheck:
      test: ["CMD", "gateway", "--health"]
      interval: 3s
      timeout: 10s
      retries: 5
      start_period: 30s

  # The engine creates the backups' directory for root. This gives it to the gateway's user, and exits. If the file
  # system refuses that, the cluster still starts.
  backups:
    <<: *container
    image: tandem-db
    pull_policy: never
    restart: "no"
    depends_on:
      - db-0 # only because db-0 builds the image
    user: "0:0"
    cap_add:
      - CHOWN
      - FOWNER
    network_mode: none
    entrypoint: ["sh", "-c", "install -d -o 10001 -g 10001 -m 700 /backups || true"]
    tmpfs:
      - /var/lib/tandem # instead of the image's anonymous volume
    volumes:
      - *backups

  # docker compose --profile load run load [bench arguments]
  load:
    <<: *container
    profiles:
      - load
    image: tandem-load
    build:
      context: .
      dockerfile: Dockerfile.gateway
      target: load
      args: *build-args
    restart: "no"
    depends_on:
      gateway:
        condition: service_healthy
    environment:
      TANDEM_BENCH_TOKEN: ${TANDEM_TOKEN:-}
    command: ["run", "--target", "http://gateway:8080", "--out", "/results"]
    volumes:
      - results:/results

  # docker compose --profile observability up: Prometheus and Grafana, with the dashboard and alerts in
  # deploy/. Their images are pulled from a registry.
  prometheus:
    <<: *container
    profiles:
      - observability
    image: docker.io/prom/prometheus:v3.5.0
    command:
      - --config.file=/etc/prometheus/prometheus.yaml
      - --storage.tsdb.path=/prometheus
    ports:
      - "127.0.0.1:${TANDEM_PROMETHEUS_PORT:-9090}:9090"
    volumes:
      - ./deploy/prometheus:/etc/prometheus:ro
      - ${TANDEM_MONITOR_TOKEN_FILE:-/dev/null}:/run/secrets/tandem-monitor-token:ro
      - prometheus:/prometheus

  grafana:
    <<: *container
    profiles:
      - observability
    image: docker.io/grafana/grafana:12.1.0
    depends_on:
      - prometheus
    environment:
      GF_AUTH_ANONYMOUS_ENABLED: "true"
      GF_AUTH_ANONYMOUS_ORG_ROLE: Viewer
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /var/lib/dashboards/tandem.json
    ports:
      - "127.0.0.1:${TANDEM_GRAFANA_PORT:-3000}:3000"
    volumes:
      - ./deploy/grafana/datasource.yaml:/etc/grafana/provisioning/datasources/tandem.yaml:ro
      - ./deploy/grafana/dashboards.yaml:/etc/grafana/provisioning/dashboards/tandem.yaml:ro
      - ./deploy/grafana/tandem.json:/var/lib/dashboards/tandem.json:ro
      - grafana:/var/lib/grafana

  db-0:
    <<: *node
    container_name: ${TANDEM_PREFIX:-}db-0
    # Only db-0 builds the image for all nodes, because parallel builds of one tag fail with the containerd image store.
    build:
      context: .
      dockerfile: Dockerfile.db
      args:
        <<: *build-args
        DEBIAN_IMAGE: ${DEBIAN_IMAGE:-debian:trixie-slim}
    environment:
      <<: *node-settings
      TANDEM_NAME: db-0
      TANDEM_NODES: *founders
    volumes:
      - db-0:/var/lib/tandem

  db-1:
    <<: *node
    container_name: ${TANDEM_PREFIX:-}db-1
    depends_on:
      - db-0 # only because db-0 builds the image
    environment:
      <<: *node-settings
      TANDEM_NAME: db-1
      TANDEM_NODES: *founders
    volumes:
      - db-1:/var/lib/tandem

  db-2:
    <<: *node
    container_name: ${TANDEM_PREFIX:-}db-2
    depends_on:
      - db-0 # only because db-0 builds the image
    environment:
      <<: *node-settings
      TANDEM_NAME: db-2
      TANDEM_NODES: *founders
    volumes:
      - db-2:/var/lib/tandem

  # A fourth node, which waits until it is added:
  #   docker compose --profile grow up -d
  #   docker compose exec gateway tandem nodes add db-3=db-3:7400 --wait
  # From then on it holds data, so pass --profile grow to every command until "tandem nodes drain db-3" has finished.
  db-3:
    <<: *node
    profiles:
      - grow
    container_name: ${TANDEM_PREFIX:-}db-3
    depends_on:
      - db-0 # only because db-0 builds the image
    environment:
      <<: *node-settings
      TANDEM_NAME: db-3
      TANDEM_JOIN: *founders
    volumes:
      - db-3:/var/lib/tandem

  # The event-sourced read side (docs/internals/events.md): docker compose --env-file events.env up --build
  aggregator-0:
    <<: *aggregator
    container_name: ${TANDEM_PREFIX:-}aggregator-0
    environment:
      <<: *aggregator-settings
      TANDEM_PARTITION: 0/3
    volumes:
      - aggregator-0:/snapshots

  aggregator-1:
    <<: *aggregator
    container_name: ${TANDEM_PREFIX:-}aggregator-1
    environment:
      <<: *aggregator-settings
      TANDEM_PARTITION: 1/3
    volumes:
      - aggregator-1:/snapshots

  aggregator-2:
    <<: *aggregator
    container_name: ${TANDEM_PREFIX:-}aggregator-2
    environment:
      <<: *aggregator-settings
      TANDEM_PARTITION: 2/3
    volumes:
      - aggregator-2:/snapshots

volumes:
  results:
  prometheus:
  grafana:
  db-0:
  db-1:
  db-2:
  db-3:
  aggregator-0:
  aggregator-1:
  aggregator-2:
