# The image of Thalweg: the two static programs, and the few files that they expect of a system.
# `make image` (packaging/image.sh) prepares the folders that are copied here, and builds it.
FROM scratch

ARG VERSION
LABEL org.opencontainers.image.title="Thalweg" \
      org.opencontainers.image.description="A replicated log broker that speaks Kafka's protocol" \
      org.opencontainers.image.version="$VERSION"

COPY system/ /
# A new volume takes over the owner of this folder. Group 0 may write, too, for platforms that choose the user at random.
COPY --chown=65532:0 state/ /var/lib/
COPY thalweg thalweg-export /usr/bin/

# A number, so that Kubernetes can verify `runAsNonRoot`.
USER 65532:65532
ENV PATH=/usr/bin HOME=/var/lib/thalweg THALWEG_CONTAINER=true
WORKDIR /var/lib/thalweg
VOLUME /var/lib/thalweg

# For the host, for other containers, and for metrics, health checks and, with THALWEG_HTTP_API, the console.
EXPOSE 9092 29092 9644

# The start period covers the recovery after a crash; the first success ends it.
HEALTHCHECK --interval=5s --timeout=10s --start-period=5m --retries=3 CMD ["/usr/bin/thalweg", "ready"]

ENTRYPOINT ["/usr/bin/thalweg"]
CMD ["serve"]
