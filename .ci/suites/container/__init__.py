"""The Dockerfile, built and run with buildah."""
