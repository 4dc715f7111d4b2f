"""The Compose files. Docker Compose reads each file, and its services run as pods."""

import contextlib
import json
import re
import urllib.request
from pathlib import Path

from support import install, servers
from support.paths import ROOT
from support.waiting import DEADLINE_SECONDS

from suites.kubernetes import images
from suites.kubernetes.api import Object, path_of
from suites.kubernetes.release import Release, expect, is_ready

DOCKERFILE = ROOT / "broker/Dockerfile"
IMPLEMENTED = {"build", "depends_on", "environment", "healthcheck", "networks", "ports", "stop_grace_period", "volumes"}
RESTRICTED = {
    "runAsNonRoot": True,
    "allowPrivilegeEscalation": False,
    "capabilities": {"drop": ["ALL"]},
    "seccompProfile": {"type": "RuntimeDefault"},
}


def check_dockerfile() -> None:
    """The image must start as the pods here do. The suite `container` builds it."""
    text = DOCKERFILE.read_text()
    user = f"USER {images.USER}:{images.USER}"
    expect(text, user, f"CMD {json.dumps(images.COMMAND)}", f"ENV PATH={images.VARIABLES['PATH']}", "/source/rootfs/ /")
    expect((ROOT / "Cargo.toml").read_text(), *(f'rust-version = "{found}"' for found in re.findall(r"rust:([\d.]+)", text)))


def start(release: Release, name: str, container: Object) -> None:
    """Starts a container that others reach by its name."""
    volumes = [{"name": mount["name"], "emptyDir": {}} for mount in container.get("volumeMounts", [])]
    containers = [{"name": name, "image": "ottla", "securityContext": RESTRICTED, **container}]
    metadata = {"name": name, "labels": {"service": name}}
    specs = {
        "services": {"clusterIP": "None", "selector": {"service": name}, "publishNotReadyAddresses": True},
        "pods": {"enableServiceLinks": False, "containers": containers, "volumes": volumes},
    }
    for resource, spec in specs.items():
        release.cluster.api.call("POST", path_of(resource, release.namespace), {"metadata": metadata, "spec": spec})


def container_of(service: Object) -> Object:
    assert {key for key, value in service.items() if value} <= IMPLEMENTED, service
    assert Path(service["build"]["context"], service["build"]["dockerfile"]) == DOCKERFILE, service
    return {
        "env": [{"name": name, "value": value} for name, value in service["environment"].items()],
        "volumeMounts": [{"name": volume["source"], "mountPath": volume["target"]} for volume in service["volumes"]],
        "readinessProbe": {"exec": {"command": service["healthcheck"]["test"][1:]}, "periodSeconds": 2, "timeoutSeconds": 10},
    }


def fetch(url: str) -> str:
    try:
        with urllib.request.urlopen(url, timeout=DEADLINE_SECONDS) as response:
            return response.read().decode()
    except OSError as error:
        raise AssertionError(f"{url}: {error}") from None


def check_file(release: Release, file: str) -> None:
    processes = release.processes
    model = json.loads(processes.output(install.compose(), "-f", ROOT / "broker" / file, "config", "--format=json"))
    # These volumes are new, so there is nothing to upgrade. The suite `container` runs that service.
    services = {name: service for name, service in model["services"].items() if name != "ottla-volumes"}
    for name, service in services.items():
        start(release, name, container_of(service))
    release.wait("a service is not healthy", lambda: all(map(is_ready, release.objects("pods").values())))
    with contextlib.ExitStack() as published:
        for name, service in services.items():
            address = release.objects("pods")[name]["status"]["podIP"]
            for port in service["ports"]:
                listen = f"TCP-LISTEN:{port['published']},bind={port['host_ip']},fork,reuseaddr"
                published.callback(processes.start("socat", ["socat", listen, f"TCP:{address}:{port['target']}"]).kill)
        host = processes.properties("host", {"bootstrap.servers": "localhost:9092"})
        release.ottla(host, "topic", "create", "greetings", "--partitions=3", "--if-not-exists")
        for partition in range(3):
            release.ottla(host, "produce", "greetings", f"--partition={partition}", stdin=f"hello {partition}\n")
        read = release.kubectl("exec", "client", "--", "ottla", "consume", "greetings", "-b", f"{min(services)}:19092")
        expect(read, "hello 0", "hello 1", "hello 2")
        release.wait(
            "it is not whole", lambda: servers.is_whole(release.ottla(host, "cluster", "status", "-ojson"), len(services))
        )
        release.eventually(lambda: expect(fetch("http://localhost:8081/subjects"), "[]"))
        release.eventually(lambda: expect(fetch("http://localhost:9644/"), "19092"))


def check(release: Release) -> str:
    check_dockerfile()
    start(release, "client", {"command": ["sleep", "infinity"]})
    for file in ("compose.yaml", "compose.cluster.yaml"):
        check_file(release, file)
    return "one node and three serve the host and another container"
