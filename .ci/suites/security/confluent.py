"""Does the jobs of clients.py with confluent-kafka."""

import json
import logging
import logging.handlers
import sys
import time
from typing import Any

from confluent_kafka import Consumer, KafkaError, KafkaException, Producer


def settings(job: dict[str, Any]) -> dict[str, Any]:
    tls = {"bootstrap.servers": job["address"], "ssl.ca.location": "ca.crt", "security.protocol": "SSL"}
    if job["certificate"]:
        tls |= {"ssl.certificate.location": job["certificate"], "ssl.key.location": job["certificate"]}
    if not job["mechanism"]:
        return tls
    sasl = tls | {"security.protocol": "SASL_SSL", "sasl.mechanism": job["mechanism"]}
    if job["mechanism"] == "OAUTHBEARER":
        # Every token is declared valid, so that it is the server which refuses an expired one.
        return sasl | {"oauth_cb": lambda _: (job["secret"], time.time() + 3600)}
    return sasl | {"sasl.username": job["user"], "sasl.password": job["secret"]}


def produce(job: dict[str, Any]) -> dict[str, Any]:
    outcomes: list[Any] = []
    throttles = [0.0]

    def note_refusal(error: KafkaError) -> None:
        # librdkafka would try again for ever.
        if error.code() in (KafkaError._AUTHENTICATION, KafkaError._SSL) or "alert" in error.str():
            outcomes.append(error)

    # Only its log tells of a re-authentication.
    lines = logging.handlers.BufferingHandler(sys.maxsize)
    logger = logging.getLogger("librdkafka")
    logger.setLevel(logging.DEBUG)
    logger.handlers = [lines, logging.StreamHandler()]
    callbacks = {"error_cb": note_refusal, "throttle_cb": lambda event: throttles.append(event.throttle_time)}
    producer = Producer(settings(job) | callbacks | {"logger": logger, "debug": "broker"})
    for value in job["values"]:
        producer.produce(job["topic"], value, on_delivery=lambda error, _: outcomes.append(error))
        while not outcomes:
            producer.poll(0.05)
        if error := outcomes.pop(0):
            raise KafkaException(error)
        time.sleep(job["pause"] / 1000)
    states = [line.getMessage().split()[-1] for line in lines.buffer if "changed state" in line.getMessage()]
    milestones = " ".join(state for state in states if state in ("REAUTH", "UP", "DOWN"))
    return {"throttle": max(throttles), "reauthentications": milestones.count("REAUTH UP")}


def consume(job: dict[str, Any]) -> dict[str, Any]:
    group = {"group.id": job["topic"], "auto.offset.reset": "earliest", "enable.auto.commit": False}
    consumer = Consumer(settings(job) | group)
    try:
        consumer.subscribe([job["topic"]])
        values: list[str] = []
        while len(values) < len(job["values"]):
            for message in consumer.consume(timeout=0.1):
                if message.error():
                    raise KafkaException(message.error())
                values.append(message.value().decode())
        consumer.commit(asynchronous=False)
        return {"values": values}
    finally:
        consumer.close()


for given in map(json.loads, sys.stdin):
    try:
        answer = {"produce": produce, "consume": consume}[given["action"]](given)
    except KafkaException as failure:
        answer = {"error": str(failure)}
    print(json.dumps(answer), flush=True)
