# One node for development, without authentication: docker compose -f broker/compose.yaml up --wait
# Clients use localhost:9092 on the host, and ottla:19092 in other containers.
name: ottla

services:
  ottla:
    build: {context: .., dockerfile: broker/Dockerfile}
    ports: ["127.0.0.1:9092:9092", "127.0.0.1:8081:8081", "127.0.0.1:9644:9644"]
    volumes: ["ottla-data:/var/lib/kafka/data"]
    environment:
      KAFKA_LISTENERS: HOST://:9092,CONTAINERS://:19092
      KAFKA_ADVERTISED_LISTENERS: HOST://localhost:9092,CONTAINERS://ottla:19092
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: HOST:PLAINTEXT,CONTAINERS:PLAINTEXT,CONTROLLER:PLAINTEXT
      KAFKA_INTER_BROKER_LISTENER_NAME: CONTAINERS
      KAFKA_SCHEMA_REGISTRY_LISTENERS: http://0.0.0.0:8081
      KAFKA_SCHEMA_REGISTRY_ALLOW_ANONYMOUS: "true"
      OTTLA_CONSOLE_ALLOW_ANONYMOUS: "true"
      # For the health check, and for commands under `docker compose exec`.
      OTTLA_BOOTSTRAP: localhost:19092
    healthcheck: {test: [CMD, ottla, topic, list], interval: 2s, timeout: 10s, retries: 30}
    stop_grace_period: 45s
    depends_on: {ottla-volumes: {condition: service_completed_successfully}}
  # Copies the data of 0.3.0 from its volume once, and ends.
  ottla-volumes:
    build: {context: .., dockerfile: broker/Dockerfile, target: upgrade-volumes}
    network_mode: none
    volumes: ["ottla-data:/new/data", "data:/old/data:ro"]

volumes:
  ottla-data:
  # The volume of 0.3.0. It is only read, because an application that includes this file can have its own of this name.
  data:
