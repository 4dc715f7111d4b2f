# Three nodes for development, without authentication: docker compose -f broker/compose.cluster.yaml up --wait
# Clients use localhost:9092 to 9094 on the host, and ottla-1:19092 to ottla-3:19092 in other containers.
name: ottla-cluster

x-node: &node
  build: {context: .., dockerfile: broker/Dockerfile}
  healthcheck: {test: [CMD, ottla, topic, list], interval: 2s, timeout: 10s, retries: 30}
  stop_grace_period: 45s
  depends_on: {ottla-volumes: {condition: service_completed_successfully}}

x-settings: &settings
  KAFKA_PROCESS_ROLES: broker,controller
  KAFKA_CONTROLLER_QUORUM_VOTERS: 1@ottla-1:19093,2@ottla-2:19093,3@ottla-3:19093
  KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
  KAFKA_LISTENERS: HOST://:9092,CONTAINERS://:19092,CONTROLLER://:19093
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: HOST:PLAINTEXT,CONTAINERS:PLAINTEXT,CONTROLLER:PLAINTEXT
  KAFKA_INTER_BROKER_LISTENER_NAME: CONTAINERS
  KAFKA_DEFAULT_REPLICATION_FACTOR: 3
  KAFKA_MIN_INSYNC_REPLICAS: 2
  KAFKA_SCHEMA_REGISTRY_LISTENERS: http://0.0.0.0:8081
  KAFKA_SCHEMA_REGISTRY_ALLOW_ANONYMOUS: "true"
  OTTLA_CONSOLE_ALLOW_ANONYMOUS: "true"
  # For the health check, and for commands under `docker compose exec`.
  OTTLA_BOOTSTRAP: localhost:19092

services:
  ottla-1:
    <<: *node
    ports: ["127.0.0.1:9092:9092", "127.0.0.1:8081:8081", "127.0.0.1:9644:9644"]
    volumes: ["ottla-data-1:/var/lib/kafka/data"]
    environment:
      <<: *settings
      KAFKA_NODE_ID: 1
      KAFKA_ADVERTISED_LISTENERS: HOST://localhost:9092,CONTAINERS://ottla-1:19092
  ottla-2:
    <<: *node
    ports: ["127.0.0.1:9093:9092"]
    volumes: ["ottla-data-2:/var/lib/kafka/data"]
    environment:
      <<: *settings
      KAFKA_NODE_ID: 2
      KAFKA_ADVERTISED_LISTENERS: HOST://localhost:9093,CONTAINERS://ottla-2:19092
  ottla-3:
    <<: *node
    ports: ["127.0.0.1:9094:9092"]
    volumes: ["ottla-data-3:/var/lib/kafka/data"]
    environment:
      <<: *settings
      KAFKA_NODE_ID: 3
      KAFKA_ADVERTISED_LISTENERS: HOST://localhost:9094,CONTAINERS://ottla-3:19092
  # Copies the data of 0.3.0 from its volumes once, and ends.
  ottla-volumes:
    build: {context: .., dockerfile: broker/Dockerfile, target: upgrade-volumes}
    network_mode: none
    volumes:
      - ottla-data-1:/new/data-1
      - data-1:/old/data-1:ro
      - ottla-data-2:/new/data-2
      - data-2:/old/data-2:ro
      - ottla-data-3:/new/data-3
      - data-3:/old/data-3:ro

volumes:
  ottla-data-1:
  ottla-data-2:
  ottla-data-3:
  # The volumes of 0.3.0. They are only read, because an application that includes this file can have its own of these names.
  data-1:
  data-2:
  data-3:
