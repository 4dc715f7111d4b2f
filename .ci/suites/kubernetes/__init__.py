"""The checks of .ci/kubernetes, and the Kubernetes cluster without a container engine that they run in."""
