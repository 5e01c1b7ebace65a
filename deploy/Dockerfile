# docker build -f deploy/Dockerfile -t rapport:0.8.0 --build-arg RAPPORT_COMMIT="$(git rev-parse --short HEAD)" .
FROM rust:1.100-bookworm AS build
WORKDIR /src
COPY . .
# With no, the build omits profile-guided optimisation, and takes half the time.
ARG GUIDED=yes
# For `rapport --version`: the build context has no .git.
ARG RAPPORT_COMMIT
RUN if [ "$GUIDED" = yes ]; then rustup component add llvm-tools && deploy/build --pgo --locked; \
    else deploy/build --locked; fi

# Makes certificates for compose.yaml; no part of the image of a node. The authority stays in /authority, where its key is; what
# nodes need goes to /certificates.
FROM debian:bookworm-slim AS certificates
RUN apt-get update && apt-get install -y --no-install-recommends openssl && rm -rf /var/lib/apt/lists/*
COPY deploy/make-certificates /usr/local/bin/
ENTRYPOINT ["/bin/sh", "-c", "make-certificates /authority \"$@\" && find /authority -type f ! -name authority.key -exec install -o 999 -g 999 -m 400 -t /certificates {} +", "--"]

FROM debian:bookworm-slim
# The authorities that sign the certificates of gateways with an https address.
RUN apt-get update && apt-get install -y --no-install-recommends ca-certificates && rm -rf /var/lib/apt/lists/*
RUN useradd --system --uid 999 --create-home --home-dir /var/lib/rapport rapport
COPY --from=build /src/target/dist/rapport /usr/local/bin/rapport
COPY --from=build /src/playbooks /usr/share/rapport/playbooks
COPY --from=build /src/deploy/warehouse /usr/share/rapport/warehouse
# For volumes with the admin token and the journal, which the nodes share.
RUN install -d -o rapport -m 700 /admin /var/lib/rapport-journal
USER rapport
ENV RAPPORT_HTTP=0.0.0.0:8080 RAPPORT_DATA_DIR=/var/lib/rapport RAPPORT_LOG_FORMAT=json
EXPOSE 8080 7080
# SIGTERM hands the shards over and finishes what is in hand, at most drain_ms (15 s): give the container longer than that.
STOPSIGNAL SIGTERM
ENTRYPOINT ["rapport"]
CMD ["node"]
