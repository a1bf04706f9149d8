# Three brokers, Prometheus, and Grafana with the dashboard, to try a cluster on one machine:
#
#   make image
#   docker compose -f deploy/compose/compose.yaml up --wait
#
# The console is at http://localhost:9644.
# Nobody has to log in, so all ports are published on 127.0.0.1 only. See docs/operating/containers.md.
name: thalweg

x-environment: &environment
  # The same list on all brokers: they form the cluster once all three run.
  THALWEG_JOIN: broker-1:29092,broker-2:29092,broker-3:29092
  THALWEG_CLUSTER_SECRET_FILE: /run/secrets/cluster
  # Everybody who reaches a port may read and delete everything.
  THALWEG_ACCESS__MODE: open
  # A broker serves the console and the HTTP API beyond loopback only with this setting.
  THALWEG_HTTP_API: write

x-broker: &broker
  image: ${BROKER_IMAGE:-thalweg:latest}
  # The image is built locally. An image of this name in a registry would be somebody else's.
  pull_policy: never
  restart: unless-stopped
  # A stopping broker hands its leaderships over and closes its logs.
  stop_grace_period: 60s
  mem_limit: 1g
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  secrets: [cluster]

services:
  broker-1:
    <<: *broker
    hostname: broker-1
    environment:
      <<: *environment
      THALWEG_NODE_ID: 1
      THALWEG_ADVERTISE: 127.0.0.1:9092
    ports: ["127.0.0.1:9092:9092", "127.0.0.1:9644:9644"]
    volumes: ["broker-1:/var/lib/thalweg"]

  broker-2:
    <<: *broker
    hostname: broker-2
    environment:
      <<: *environment
      THALWEG_NODE_ID: 2
      THALWEG_ADVERTISE: 127.0.0.1:9093
    ports: ["127.0.0.1:9093:9092", "127.0.0.1:9645:9644"]
    volumes: ["broker-2:/var/lib/thalweg"]

  broker-3:
    <<: *broker
    hostname: broker-3
    environment:
      <<: *environment
      THALWEG_NODE_ID: 3
      THALWEG_ADVERTISE: 127.0.0.1:9094
    ports: ["127.0.0.1:9094:9092", "127.0.0.1:9646:9644"]
    volumes: ["broker-3:/var/lib/thalweg"]

  prometheus:
    image: docker.io/prom/prometheus:v3.5.0
    restart: unless-stopped
    ports: ["127.0.0.1:9090:9090"]
    volumes:
      - ./prometheus.yml:/etc/prometheus/prometheus.yml:ro
      - ../../config/prometheus/alerts.yml:/etc/prometheus/alerts.yml:ro
      - prometheus:/prometheus

  grafana:
    image: docker.io/grafana/grafana:12.1.0
    restart: unless-stopped
    depends_on: [prometheus]
    environment:
      # Everybody may look at the dashboard, which is the home page.
      GF_AUTH_ANONYMOUS_ENABLED: "true"
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /var/lib/grafana/dashboards/thalweg/thalweg.json
    ports: ["127.0.0.1:3000:3000"]
    volumes:
      - ./datasource.yml:/etc/grafana/provisioning/datasources/thalweg.yml:ro
      - ../../config/grafana/provisioning/dashboards:/etc/grafana/provisioning/dashboards:ro
      - ../../config/grafana/thalweg.json:/var/lib/grafana/dashboards/thalweg/thalweg.json:ro

secrets:
  cluster:
    # Everybody knows the default file. It only lets the brokers accept each other across containers.
    file: ${CLUSTER_SECRET_FILE:-./example-secret}

volumes:
  broker-1:
  broker-2:
  broker-3:
  prometheus:
