#!/bin/bash
# Starts a node in a container as the image of Apache Kafka does: KAFKA_LOG_RETENTION_HOURS sets log.retention.hours.
set -euo pipefail

mounted=/mnt/shared/config/server.properties
settings=$'\n'
if [ -e $mounted ]; then settings+=$(<$mounted)$'\n\n'; fi

add() {
  local value=${2//\\/\\\\}
  settings+="$1=${value//$'\n'/\\n}"$'\n'
}
is_given() { [[ $settings =~ [$'\n\r'][[:blank:]]*($1)[[:blank:]=:] ]]; }

advertised=${KAFKA_ADVERTISED_LISTENERS:-}
for variable in "${!KAFKA_@}"; do
  case $variable in
  # Options of the JVM, and what Kubernetes tells of a service named kafka.
  *_OPTS | KAFKA_VERSION | KAFKA_JMX_* | *_LOG4J_* | *_SERVICE_HOST | *_SERVICE_PORT* | *_PORT | *_PORT_[0-9]*) ;;
  *)
    name=${variable#KAFKA_}
    name=${name#CFG_}
    name=${name//_/.}
    name=${name//.../-}
    name=${name//../_}
    add "${name,,}" "${!variable}"
    ;;
  esac
  unset "$variable"
done

is_given 'log\.dirs?' || add log.dirs /var/lib/kafka/data
is_given 'ottla\.http\.listener' || add ottla.http.listener 0.0.0.0:9644
# Compose files for Kafka rely on the id that its image has by default.
is_given 'cluster\.id' || add cluster.id "${CLUSTER_ID:-5L6g3nShT-eMCtK--X86sw}"
if ! is_given listeners && [ -z "${OTTLA_LISTENERS:-}" ]; then
  # As in Kafka's image, each advertised port is listened on, at all addresses.
  listeners=
  IFS=, read -ra addresses <<<"${advertised:-PLAINTEXT://:9092}"
  for address in "${addresses[@]}"; do listeners+=",${address%%://*}://:${address##*:}"; done
  add listeners "${listeners#,}"
  is_given 'advertised\.listeners' || add advertised.listeners PLAINTEXT://localhost:9092
fi

# Testcontainers waits for one of these two phrases.
exec ottla serve --config /dev/stdin --announce 'Transitioning from RECOVERY to RUNNING: Kafka Server started' "$@" <<<"$settings"
