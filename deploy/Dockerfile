# The image of Armazém, for all its commands: docker build -f deploy/Dockerfile -t armazem . (./start.sh --docker does
# this.) The classic builder works, too. The stage 'runtime' has everything except the program.
# With --target redis, it builds armazem-redis, which stands in for the image of Redis (docs/use/replace-redis.md).
ARG BASE=debian:bookworm-slim
# The stage 'tools' takes /bin/micromamba from this image, to install GCC and CMake from conda-forge.
ARG MICROMAMBA=mambaorg/micromamba:2.9.0
# The program is compiled in this stage or image. One that adds a filled ccache to the stage 'tools' saves most of the time.
ARG TOOLS=tools
ARG VERSION=0.7.0
FROM ${BASE} AS libraries
SHELL ["/bin/bash", "-o", "pipefail", "-c"]
COPY scripts/packages.sh /tmp/packages.sh
RUN . /tmp/packages.sh && apt-get update && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends $runtime_packages \
 && rm -rf /var/lib/apt/lists/* /var/cache/apt/*.bin /var/cache/apt/archives/*.deb /var/cache/debconf/*-old /var/log/*.log /tmp/packages.sh

FROM libraries AS runtime
# A new volume at /var/lib/armazem takes over the owner of this directory.
RUN useradd --system --uid 10001 --no-create-home --home-dir /nonexistent --shell /usr/sbin/nologin armazem \
 && install -d -o 10001 -g 10001 -m 700 /var/lib/armazem
ARG VERSION
ARG COMMIT
LABEL org.opencontainers.image.title=armazem org.opencontainers.image.version=$VERSION org.opencontainers.image.revision=$COMMIT
USER 10001:10001
STOPSIGNAL SIGTERM
EXPOSE 6379 8000
HEALTHCHECK --interval=10s --timeout=20s --start-period=30s CMD ["armazem", "health"]
ENTRYPOINT ["armazem-entry"]

FROM ${MICROMAMBA} AS micromamba

FROM ${BASE} AS tools
SHELL ["/bin/bash", "-o", "pipefail", "-c"]
COPY --from=micromamba /bin/micromamba /usr/local/bin/
COPY scripts/packages.sh scripts/toolchain.sh /source/scripts/
ENV PATH=/opt/bin:$PATH
RUN . /source/scripts/packages.sh && need_packages ca-certificates && /source/scripts/toolchain.sh /opt && need_packages build make
# This Node.js would not trust the authorities that BASE has added.
ENV NODE_EXTRA_CA_CERTS=/etc/ssl/certs/ca-certificates.crt

FROM ${TOOLS} AS build
WORKDIR /source
COPY CMakeLists.txt CMakePresets.json ./
COPY cmake cmake
COPY bench/load bench/load
COPY web web
COPY src src
# The manual and the commit come afterwards, so that a change of these only links the program again.
# One compiler for each 1.5 GB of memory: Docker Desktop often has many cores and little memory.
RUN jobs=$(awk '/^MemTotal/ { print int($2 / 1500000) }' /proc/meminfo) \
 && export CMAKE_BUILD_PARALLEL_LEVEL=$((jobs < 1 ? 1 : jobs < $(nproc) ? jobs : $(nproc))) \
 && cmake --preset package -DARMAZEM_SWAGGER_UI=OFF && cmake --build build/package --target armazem
COPY docs docs
COPY deploy/package/copyright.libstdc++ deploy/package/
ARG COMMIT
ARG REQUIRE_PROFILE=OFF
RUN cmake -B build/package -DARMAZEM_SWAGGER_UI=ON -DARMAZEM_COMMIT=$COMMIT -DARMAZEM_REQUIRE_PROFILE=$REQUIRE_PROFILE \
 && cmake --build build/package --target armazem profile_report \
 && cmake --install build/package --component programs --strip --prefix /programs

FROM libraries AS redis
# Services run `sh -c 'redis-server …'`, where dash would keep SIGTERM from the server.
RUN for name in redis valkey; do \
      groupadd --system --non-unique --gid 999 $name && useradd --system --non-unique --uid 999 --gid $name --home-dir /data $name \
   && ln -s armazem /usr/local/bin/$name-server && ln -s /usr/bin/redis-cli /usr/local/bin/$name-cli \
   && mkdir -p /opt/bitnami/scripts/$name && ln -s ../advice.sh /opt/bitnami/scripts/$name/entrypoint.sh \
   && ln -s ../advice.sh /opt/bitnami/scripts/$name/run.sh || exit; done \
 && apt-get update && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends redis-tools \
 && rm -rf /var/lib/apt/lists/* /var/cache/apt/*.bin /var/cache/apt/archives/*.deb /var/lib/redis \
 && install -d -o redis -g redis -m 1777 /data && ln -sf bash /bin/sh
COPY --from=build /programs/bin/armazem /usr/local/bin/
COPY --from=build /programs/lib /usr/local/lib
COPY --from=build /programs/share /usr/local/share
COPY deploy/redis-image/docker-entrypoint.sh /usr/local/bin/
COPY deploy/redis-image/bitnami.sh /opt/bitnami/scripts/advice.sh
RUN ["redis-server", "--version"]
ARG VERSION
ARG COMMIT
LABEL org.opencontainers.image.title=armazem-redis org.opencontainers.image.version=$VERSION org.opencontainers.image.revision=$COMMIT
ENV ARMAZEM_REDIS_IMAGE=true
# Without this, Compose would drop the anonymous volume of Redis when the image changes.
VOLUME /data
WORKDIR /data
EXPOSE 6379
ENTRYPOINT ["docker-entrypoint.sh"]
CMD ["redis-server"]

# The last stage is the default.
FROM runtime
COPY --from=build /programs /usr/local
COPY deploy/single-server.sh /usr/local/bin/armazem-single
COPY deploy/entry.sh /usr/local/bin/armazem-entry
# Fails the build if a library is missing.
RUN ["armazem", "--version"]
