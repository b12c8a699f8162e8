# The tests use no container engine. tests/site/test_debian13.py runs these steps in a Debian 13 folder instead.
# docs/containers.md describes how to use the image.
FROM docker.io/library/debian:13-slim AS build
# Debian 13 has no GCC 16.
RUN apt-get update && apt-get install -y --no-install-recommends make clang-22
COPY . /src
RUN make -C /src deb CC=clang-22

FROM docker.io/library/debian:13-slim
COPY --from=build /src/build/deb/roost_*.deb /tmp/
# The ids are fixed, so that a later image can use the same volumes. The standalone tools keep systemd out of the image.
RUN groupadd --system --gid 905 roost && useradd --system --uid 905 --gid roost --home-dir /var/lib/roost roost \
    && apt-get update \
    && apt-get install -y --no-install-recommends systemd-standalone-sysusers systemd-standalone-tmpfiles ca-certificates /tmp/roost_*.deb \
    && install -d -o roost -g roost -m 750 /var/lib/roost /var/spool/roost \
    && rm -rf /tmp/roost_*.deb /var/lib/apt/lists/*
USER 905:905
ENV HOME=/var/lib/roost
ENV GLIBC_TUNABLES=glibc.malloc.tcache_count=0
VOLUME /var/lib/roost /var/spool/roost
ENTRYPOINT ["roost"]
CMD ["murder", "--site", "--dir", "/var/lib/roost/roost-murder"]
