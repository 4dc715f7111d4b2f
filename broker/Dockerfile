# Build it in the repository's root: docker build -f broker/Dockerfile -t ottla .

# The Compose files run this before their nodes.
FROM debian:bookworm-slim AS upgrade-volumes
COPY broker/ottla/upgrade-volumes.sh /
CMD ["bash", "/upgrade-volumes.sh"]

FROM rust:1.100-slim-bookworm AS build
RUN apt-get update && apt-get install -y --no-install-recommends ca-certificates libgssapi-krb5-2 python3 tzdata
WORKDIR /source
COPY . .
RUN cargo build --locked --release
RUN python3 broker/ottla/package.py rootfs target/release/ottla

FROM scratch
COPY --from=build /source/rootfs/ /
LABEL org.opencontainers.image.title=Ottla org.opencontainers.image.licenses=Apache-2.0
ENV PATH=/usr/bin:/bin
USER 1000:1000
VOLUME /var/lib/kafka/data
EXPOSE 9092 9644
CMD ["/etc/kafka/docker/run"]
