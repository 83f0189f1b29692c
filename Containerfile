# Builds an image that runs one member:
#
#   podman build -t keel .            # or docker build -t keel -f Containerfile .
#   podman run -p 2379:2379 -v keel:/var/lib/keel keel
FROM debian:13-slim AS build
WORKDIR /src
COPY . .
RUN scripts/package /packages && mkdir -p /opt/keel /data && tar -C /opt/keel --strip-components=1 -xzf /packages/keel-*.tar.gz

# The programs ship with their libraries, so the base image needs only this glibc or a later one, and no shell.
FROM debian:13-slim
COPY --from=build /opt/keel /opt/keel
# An archive in S3 needs the public certificate authorities.
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
COPY --from=build --chown=10001:10001 /data /var/lib/keel
ENV PATH=/opt/keel/bin:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
# Flags and ETCD_ variables overrule these.
ENV KEEL_DEFAULT_LISTEN_CLIENT_URLS=http://0.0.0.0:2379
ENV KEEL_DEFAULT_ADVERTISE_CLIENT_URLS=http://localhost:2379
USER 10001:10001
# A member keeps its data in ./NAME.keel.
WORKDIR /var/lib/keel
VOLUME /var/lib/keel
EXPOSE 2379 2380
# On this signal a leader transfers its leadership before it stops.
STOPSIGNAL SIGTERM
HEALTHCHECK CMD ["keelctl", "endpoint", "health", "--http"]
ENTRYPOINT ["keeld"]
