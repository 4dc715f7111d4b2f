"""The Helm chart in a Kubernetes cluster that needs no container engine.

etcd, the API server, the controller manager, the scheduler and kube-proxy are the real ones. Scripts play the kubelets of nine
nodes in three zones, the name server, the volumes and the load balancers. A container is a process in namespaces and cgroups of
its own, on the files of Ottla's image. Not implemented are seccomp profiles, network policies, the size of persistent volumes,
`kubectl port-forward` and `kubectl exec --tty`. A pod with a field that is not implemented is refused.

    lifecycle  the default chart forms a secured cluster. Under `ottla check` it is upgraded, grows to five brokers and shrinks
               again, refuses unsafe steps, loses all pods at once, and loses a volume. Without any volume, it waits
    features   separate controllers, several disks, tiered storage, Connect, a mirror and outside access
    values     the API server accepts the guide's values as restricted pods; bad values fail; text stays text
    decisions  the hook `prepare` keeps secrets, and refuses bad settings, deletions and changes that a cluster cannot follow
    compose    the services of both Compose files, each with an address of its own

--up runs no check, but keeps an empty cluster until it is interrupted, and prints how to use it.

Needs root, and micromamba for conda-forge's Kubernetes, etcd, Helm and SeaweedFS. Everything runs in namespaces of its own, from
which no route leads out. The logs are in run/ of the work directory, and the containers' in run/pods."""

import argparse
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from support import checks, install, options
from support.ports import Ports
from support.processes import Programs, supervised

from suites.kubernetes import compose, decisions, features, lifecycle, sandbox, values
from suites.kubernetes.cluster import Cluster
from suites.kubernetes.release import Release

# The slowest come first.
CHECKS = {
    "lifecycle": lifecycle.check,
    "features": features.check,
    "values": values.check,
    "decisions": decisions.check,
    "compose": compose.check,
}
AT_ONCE = 2
# The sandbox has its own network, so any ports will do.
FIRST_PORT = 20000


def keep_up(cluster: Cluster) -> bool:
    enter = cluster.processes.folder / "enter"
    print(f"The cluster is up. {enter} runs a command in its network, with helm, kubectl and ottla on the PATH:")
    print(f"    {enter} helm install ottla broker/chart --wait\n    {enter} kubectl get pods\n    {enter} bash")
    print("Ctrl-C or SIGTERM removes the cluster. Warnings of the kubelet follow.", flush=True)
    shown = 0
    while True:
        cluster.assert_alive()
        for incident in cluster.kubelet.incidents[shown:]:
            print(incident, flush=True)
            shown += 1
        time.sleep(1)


def run_check(cluster: Cluster, name: str) -> bool:
    """Each check has a namespace and a directory of its name."""
    with supervised(cluster.processes.folder / name, cluster.processes.programs, cluster.processes.ports) as processes:
        release = Release(cluster, processes, name)
        processes.cleanup.callback(cluster.kubelet.abandon, name)
        return checks.passes(name, lambda: CHECKS[name](release), release.diagnostics)


def main(given: argparse.Namespace, folder: Path) -> bool:
    with supervised(folder, Programs(given.ottla), Ports(FIRST_PORT)) as processes:
        cluster = Cluster(processes, dict(given.image))
        if given.up:
            return keep_up(cluster)
        with ThreadPoolExecutor(AT_ONCE) as pool:
            results = pool.map(lambda name: run_check(cluster, name), checks.select(CHECKS, given.only))
            return checks.conclude(list(results))


def tagged_program(text: str) -> tuple[str, Path]:
    tag, _, path = text.partition("=")
    if not Path(path).is_file():
        raise argparse.ArgumentTypeError(f"'{text}' is not TAG=PATH with the path of a program")
    return tag, Path(path).resolve()


ask = options.parser(__doc__)
options.add_ottla(ask)
options.add_only(ask, "values")
ask.add_argument("--up", action="store_true", help="keeps an empty cluster instead of running the checks")
text = "another program for this tag of the image; all other tags have that of --ottla"
ask.add_argument("--image", type=tagged_program, action="append", default=[], metavar="TAG=PATH", help=text)
options.add_work(ask)
arguments = ask.parse_args()
if inside := sandbox.folder_if_inside():
    sys.exit(0 if main(arguments, inside) else 1)
if not arguments.ottla.is_file():
    ask.error(f"{arguments.ottla} does not exist: build it, or give --ottla")
sandbox.require_namespaces()
# Nothing can be downloaded inside the sandbox.
programs = install.kubernetes()
if not arguments.up:
    install.seaweedfs()
    install.compose()
with options.run_directory(arguments.work) as directory:
    sys.exit(sandbox.run_again(directory, programs))
