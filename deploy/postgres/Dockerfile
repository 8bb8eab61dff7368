# PostgreSQL, Patroni and etcd from Debian's packages, for compose.yaml. The major version
# is fixed, because another one cannot open existing data.
ARG BASE=debian:bookworm-slim
FROM ${BASE}
RUN apt-get update && export DEBIAN_FRONTEND=noninteractive \
 && apt-get install -y --no-install-recommends postgresql-common \
 && echo 'create_main_cluster = false' >>/etc/postgresql-common/createcluster.conf \
 && apt-get install -y --no-install-recommends postgresql-15 patroni python3-psycopg2 python3-etcd etcd-server etcd-client \
      pgbackrest curl ca-certificates \
 && rm -rf /var/lib/apt/lists/* \
 && useradd --uid 10001 --no-create-home --home-dir /tmp --shell /bin/false armazem \
 && ln -s /usr/lib/postgresql/15/bin /usr/local/lib/postgresql
ENV PATH=/usr/local/lib/postgresql:$PATH LANG=C.UTF-8
