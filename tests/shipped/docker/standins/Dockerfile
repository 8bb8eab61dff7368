# One server from Debian's packages, in the place of a public image: enough of that image's interface for
# compose.yaml, no more. Never tagged with the public image's name.
ARG BASE
FROM ${BASE}
ARG PACKAGES
RUN apt-get update && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends ${PACKAGES} \
 && rm -rf /var/lib/apt/lists/* /etc/rabbitmq/rabbitmq-env.conf
# Before Debian's wrappers in /usr/sbin, which change to the system's users.
ENV PATH=/usr/lib/rabbitmq/bin:/usr/lib/postgresql/15/bin:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin \
    LANG=C.UTF-8
# As the public images have them: a tmpfs takes over the mode of the directory that it covers.
RUN for directory in /var/run/postgresql /var/log/rabbitmq; do [ ! -d $directory ] || chmod 3777 $directory; done
COPY entrypoint.sh /usr/local/bin/
ENTRYPOINT ["entrypoint.sh"]
