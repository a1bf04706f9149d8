# An image for tests only. It has a shell, runs as root, and has the scripts that Testcontainers' Kafka modules call.
# `make testcontainers-image` (packaging/testcontainers-image.sh) builds it.
ARG THALWEG=thalweg:latest
ARG BASE=docker.io/library/debian:12-slim

FROM $THALWEG AS thalweg

FROM $BASE
LABEL org.opencontainers.image.title="Thalweg for Testcontainers" \
      org.opencontainers.image.description="A broker for tests, in place of an image of Kafka"

COPY --from=thalweg /usr/bin/thalweg /usr/bin/thalweg
COPY run /etc/kafka/docker/run
# Modules for Confluent's images append Kafka's commands to `configure`, so that script must end before them.
RUN mkdir -p /etc/confluent/docker /var/lib/thalweg && cd /etc/confluent/docker && touch bash-config && \
    printf '#!/bin/sh\nexit 0\n' >configure && chmod 755 configure && \
    ln -s /etc/kafka/docker/run run && ln -s run launch

# The data ends with the test, and the disks of test machines are often nearly full.
ENV HOME=/var/lib/thalweg THALWEG_CONTAINER=true THALWEG_WITHOUT_VOLUME=true THALWEG_STORAGE__FREE_BYTES_MIN=1MiB
WORKDIR /var/lib/thalweg
EXPOSE 9092 9644
CMD ["/etc/kafka/docker/run"]
