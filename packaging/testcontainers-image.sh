#!/usr/bin/env bash
# Builds the image thalweg-testcontainers:latest of deploy/testcontainers/Dockerfile, with the binary of an image from image.sh.
#
#   packaging/testcontainers-image.sh [IMAGE]     default: thalweg:latest
#
#   BASE       an image with Bash and the usual commands (default: Debian's, which the engine pulls)
#   ENGINE     docker, podman or buildah (default: the first of these that works)
set -euo pipefail
cd "$(dirname "$0")/.."
source packaging/image/engine.sh

engine=$(find_engine docker podman buildah)
# The module for Node reads the tag as a version of Confluent's image, and expects ZooKeeper below 8.0.0.
"$engine" build --build-arg "THALWEG=${1:-thalweg:latest}" ${BASE:+--build-arg "BASE=$BASE"} \
    --tag thalweg-testcontainers:latest --tag thalweg-testcontainers:8.0.0 deploy/testcontainers
echo "image: built thalweg-testcontainers:latest and :8.0.0 with $engine"
