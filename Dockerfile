# beegate as a container, without a shell and without root. It replaces `camunda/zeebe`
# started with ZEEBE_STANDALONE_GATEWAY=true: same ports, variables, probes (deploy/README.md).
# Build with `docker build -t beegate .`

FROM rust:1.95-bookworm AS build
WORKDIR /beegate
COPY . .
RUN cargo build --profile dist --locked

FROM gcr.io/distroless/cc-debian12:nonroot
COPY --from=build /beegate/target/dist/beegate /usr/local/bin/beegate
COPY --from=build /beegate/LICENSE /usr/share/doc/beegate/LICENSE

# A config.toml mounted here is read. Nothing is written, unless `documents.store` is `file`, so the
# root file system may be read-only.
WORKDIR /etc/beegate
# gRPC, REST, monitoring, cluster. The admin port 9601 is on loopback.
EXPOSE 26500 8080 9600 26502/tcp 26502/udp
# `nonroot`, by number: Kubernetes cannot verify that a name is not root.
USER 65532:65532

# For Docker and Compose; Kubernetes ignores it and uses its own probes.
HEALTHCHECK --interval=10s --timeout=3s --start-period=5s --retries=3 \
    CMD ["/usr/local/bin/beegate", "health"]

ENTRYPOINT ["/usr/local/bin/beegate"]
