"""Configuration and secrets of every service, as files that Compose mounts."""
import contextlib
import os
from dataclasses import replace
from pathlib import Path

from cluster import operator_settings, patroni, postgres, rabbitmq, redis, templates
from cluster.archive import options as archive_options
from cluster.armazem import write_config
from cluster.cockroach import roles
from cluster.guard.archive.repository import SETTINGS_FILE
from cluster.nginx import SHUTDOWN_SECONDS
from cluster.redundancy_checks import MONITOR
from cluster.settings import ROOT, write_private
from containers.layout import COCKROACH, ETCD, PATRONI, RABBITMQ, REDIS

EVERYWHERE = "0.0.0.0"
# For the console. Docker's resolver knows the addresses of all processes.
PEERS = "http://api:8000,http://worker:8000"
AMQP_PORT, SQL_PORT, PATRONI_PORT, STATS_PORT = 5672, 5432, 8008, 8404
# Of the APIs and of HAProxy, as in compose.yaml.
REDIS_PROTOCOL_PORT = 6379
# Of Armazém and NGINX: as many as 'cpus' in compose.yaml. That limit hides no cores, and each thread costs memory and
# a connection to the store.
THREADS = 2
SHARED_BUFFERS = "128MB"  # The memory of a container is fixed in compose.yaml.
NOBODY_TO_BECOME = "# one unprivileged user from the beginning"
# Shorter than --drain, so that no connection closes while NGINX sends a write on it.
DRAIN, API_KEEPALIVE = "6s", "    keepalive_timeout 2s;\n    keepalive_time 10s;"
# Requests from this machine arrive from Docker's gateway.
PRIVATE_NETWORKS = "\n".join(f"      allow {net};" for net in ("10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16"))
PEM, KEYS = "front.pem", "keys.jsonl"  # in a service's folder /etc/armazem
GUARD = ROOT / "scripts/cluster/guard"
ARCHIVE_MOUNT = "/archive"  # It is that of deploy/compose/archive-directory.yaml.
LOCKS = "postgres-locks"  # see guard/ended_container.py
# With TLS, NGINX's health check still needs plain HTTP. No other container reaches this address.
PLAIN_HEALTH = """  server {
    listen 127.0.0.1:8000;
    location = /health/ready {
      proxy_pass http://api;
    }
    location / {
      return 404;
    }
  }
"""


def render(deployment):
    _armazem(deployment)
    _nginx(deployment)
    _haproxy(deployment)
    for name in REDIS:
        _redis(deployment, name)
    _brokers(deployment)
    {"postgres": _postgres, "patroni": _patroni, "cockroach": _cockroach}[deployment.choices.store](deployment)
    _copy(deployment, "redis-cluster", "redis/form-cluster.sh")
    write_private(_config(deployment, "redis-cluster") / "password", deployment.secret("redis-operator"))
    for service in "nginx", "haproxy", *RABBITMQ:
        _copy(deployment, service, "health.sh")
    _own(deployment)


def render_brokers(deployment):
    """After a start. From now on, a broker that Docker restarts with an empty disk joins the others."""
    _brokers(deployment)
    _own(deployment)


def _config(deployment, service):
    return deployment.directory(f"config/{service}")


def _copy(deployment, service, script):
    """A container mounts nothing of the checkout, which its user may be unable to read."""
    write_private(_config(deployment, service) / Path(script).name, (ROOT / "deploy" / script).read_bytes())


def _login(deployment, service, user, secret):
    """Gives a one-shot its login."""
    write_private(_config(deployment, service) / "user", deployment.account(user))
    write_private(_config(deployment, service) / "password", deployment.secret(secret))


def _redis_addresses(deployment):
    return [deployment.address(141 + at) for at in range(len(REDIS))]


def _rabbitmq_addresses(deployment):
    return [deployment.address(151 + at) for at in range(len(RABBITMQ))]


def balancer(deployment):
    """HAProxy by its address. If it is down, Docker's resolver would delay every lookup of its name."""
    return deployment.address(133)


def store_url(deployment, database="armazem"):
    name = "cockroach" if deployment.choices.store == "cockroach" else "postgres"
    url = f"postgres://{deployment.account('armazem')}:{deployment.secret(f'{name}-armazem')}@{balancer(deployment)}:{SQL_PORT}/{database}"
    return url + ("?sslmode=verify-full&sslrootcert=/etc/cockroach/ca.crt" if name == "cockroach" else "")


def _amqp(deployment, user, hosts):
    return f"amqp://{deployment.account(user)}:{deployment.secret('rabbitmq-' + user.removeprefix('armazem-'))}@{hosts}/{rabbitmq.VHOST}"


def _failover_settings(deployment):
    """Where the APIs and the status ask whether the loss of one more node is survived."""
    def nodes(names, first, port):
        return ",".join(f"{name}=http://{deployment.address(first + at)}:{port}" for at, name in enumerate(names))
    settings = dict(queue_management=nodes(RABBITMQ, 151, 15672), queue_management_user=deployment.account(MONITOR))
    if deployment.choices.store == "patroni":
        settings.update(patroni=nodes(PATRONI, 161, PATRONI_PORT), etcd=nodes(ETCD, 181, 2379))
    return settings


def _armazem(deployment):
    deployment.directory("cockroach/ca")
    hosts = ",".join(f"{address}:6379" for address in _redis_addresses(deployment))
    cache = f"redis://armazem:{deployment.secret('redis-armazem')}@{hosts}"
    common = dict(store=store_url(deployment), cache=cache, queue=_amqp(deployment, "armazem", f"{balancer(deployment)}:{AMQP_PORT}"),
                  listen=EVERYWHERE, port=8000, threads=THREADS)
    # Only NGINX can reach the APIs, in the network between them. HAProxy is trusted in both of its networks:
    # an API would take an untrusted PROXY line for a command.
    own = dict(common, drain=DRAIN, peers=PEERS, trusted_proxies=f"{deployment.choices.net}.0/25,{balancer(deployment)}")
    if deployment.choices.store == "cockroach":
        own["value_max"] = "1MiB"  # CockroachDB advises no more.
    if deployment.choices.redis_port:
        own["redis_port"] = REDIS_PROTOCOL_PORT
    own |= _failover_settings(deployment)
    values, share = deployment.choices.values, operator_settings.share
    write_config(_config(deployment, "api") / "armazem.toml", **(own | share(values, operator_settings.OF_APIS) | _keys(deployment)))
    write_config(_config(deployment, "worker") / "armazem.toml", **(common | share(values, operator_settings.OF_WORKERS)))
    brokers = ",".join(f"{address}:{AMQP_PORT}" for address in _rabbitmq_addresses(deployment))
    write_config(_config(deployment, "migrate") / "armazem.toml", store=store_url(deployment),
                 queue=_amqp(deployment, "armazem-admin", brokers), **share(values, operator_settings.OF_MIGRATE))


def _keys(deployment):
    """The containers' user cannot read the operator's files, so the APIs get copies. Running ones load the keys at once."""
    if not deployment.front.has_keys:
        return {"without_keys": "true"}
    copies = {}
    for setting, name in ("keys", KEYS), (operator_settings.PASSWORD_FILE, "redis-password"):
        if file := deployment.choices.values.get(setting):
            write_private(_config(deployment, "api") / name, Path(file).read_bytes(), deployment.user())
            copies[setting.replace("-", "_")] = f"/etc/armazem/{name}"
    return copies


def _pem(deployment, service):
    """The path of certificate and key in the container."""
    for path, text in deployment.front.files_of_proxy(_config(deployment, service) / PEM).items():
        write_private(path, text)
    return f"/etc/armazem/{PEM}"


def _nginx(deployment):
    deployment.directory("nginx")
    home, front = _config(deployment, "nginx"), deployment.front
    of_front = front.nginx_values(_pem(deployment, "nginx"), files_max=16384)
    of_front["TLS"] += PLAIN_HEALTH * front.tls
    haproxy = f"    server {deployment.address(5)}:8000 max_fails=0;"
    templates.render("nginx/nginx.conf.in", home / "nginx.conf", LISTEN=EVERYWHERE, PORT=8000, DIRECTORY="/var/cache/nginx",
                     HOSTS=deployment.choices.hosts.replace(",", " "), WORKERS=THREADS, ALSO_IPV4="",
                     PRIVILEGES=NOBODY_TO_BECOME, **of_front, SHUTDOWN_SECONDS=SHUTDOWN_SECONDS,
                     ACCESS_LOG="/dev/stdout", METRICS_ALLOWED="      allow all;" if front.has_keys else PRIVATE_NETWORKS,
                     API_SERVERS=haproxy, EVERY_API=haproxy, API_KEEPALIVE=API_KEEPALIVE)
    templates.render("nginx/problems.conf.in", home / "problems.conf")


def _haproxy(deployment):
    """Offers broker and database only in the network of their clients. NGINX, which everyone can reach, is in the
    others."""
    brokers = _rabbitmq_addresses(deployment)
    if deployment.choices.store == "postgres":
        check = "  option pgsql-check user haproxy\n  default-server on-marked-down shutdown-sessions"
        servers = [f"  server postgres {deployment.address(161)}:5432 check"]
    elif deployment.choices.store == "patroni":
        check = patroni.HAPROXY_CHECK
        servers = [f"  server {name} {deployment.address(161 + at)}:{SQL_PORT} check port {PATRONI_PORT} rise 1"
                   for at, name in enumerate(PATRONI)]
    else:
        check = "  option httpchk GET /health?ready=1"
        servers = [f"  server {name} {deployment.address(171 + at)}:26257 check port 8080 check-ssl verify required "
                   "ca-file /etc/cockroach/ca.crt" for at, name in enumerate(COCKROACH)]
    base = templates.text(
        "haproxy/haproxy.cfg.in", LISTEN=balancer(deployment), PRIVILEGES=f"  {NOBODY_TO_BECOME}", AMQP_PORT=AMQP_PORT, SQL_PORT=SQL_PORT,
        STATS_PORT=STATS_PORT, SQL_CHECK=check, SQL_SERVERS="\n".join(servers),
        AMQP_SERVERS="\n".join(f"  server {name} {address}:5672 check" for name, address in zip(RABBITMQ, brokers)))
    more = templates.text(
        "haproxy/containers.cfg.in", LISTEN=deployment.address(5),
        CONSOLE_SERVERS="\n".join(f"  server {name} {address}:15672 check" for name, address in zip(RABBITMQ, brokers)))
    if deployment.choices.redis_port:
        # Docker publishes this port, from a network whose addresses are not fixed.
        apis = f"  server-template api- 1-24 api:{REDIS_PROTOCOL_PORT} check port 8000 resolvers docker init-addr none"
        more += templates.text("haproxy/redis-protocol.cfg.in", LISTEN=EVERYWHERE, PORT=REDIS_PROTOCOL_PORT, SERVERS=apis,
                               **deployment.front.haproxy_values(_pem(deployment, "haproxy")))
    write_private(_config(deployment, "haproxy") / "haproxy.cfg", base + more)


def _redis(deployment, name):
    deployment.directory(name)
    templates.render(
        "redis/redis.conf.in", _config(deployment, name) / "redis.conf", LISTEN=EVERYWHERE, PORT=6379, BUS_PORT=16379,
        ANNOUNCE=deployment.address(140 + int(name[-1])), DIRECTORY="/data", MAXMEMORY="256mb", **redis.passwords(deployment))


def _brokers(deployment):
    disks = deployment.broker_disks()
    disks.remember()
    for disk in disks.disks:
        _rabbitmq(deployment, disks, disk)


def _rabbitmq(deployment, disks, disk):
    config = _config(deployment, disk.name)
    rabbitmq.erlang_home(deployment, disk.name)
    write_private(config / "erlang.cookie", deployment.secret("erlang-cookie"))  # the other copy is lost with the disk
    disks.write_start_script(disk, config)
    templates.render(
        "rabbitmq/rabbitmq.conf.in", config / "rabbitmq.conf", LISTEN=EVERYWHERE, PORT=AMQP_PORT, MANAGEMENT_PORT=15672,
        DEFINITIONS="/etc/armazem/definitions.json", MEMORY_LIMIT="600MB",
        PEERS=disks.peer_settings(disk))
    templates.render("rabbitmq/advanced.config.in", config / "advanced.config")
    templates.render("rabbitmq/enabled_plugins.in", config / "enabled_plugins")
    templates.render("rabbitmq/fail_stop.erl", config / "fail_stop.erl")
    write_private(config / "definitions.json", rabbitmq.definitions(deployment))


def _postgres(deployment):
    deployment.directory("postgres")
    config = _config(deployment, "postgres")
    templates.render("postgres/postgresql.conf.in", config / "postgresql.conf", LISTEN="*", PORT=5432,
                     SHARED_BUFFERS=SHARED_BUFFERS)
    _roles(deployment)


def _roles(deployment):
    write_private(_config(deployment, "postgres") / "roles.sql", postgres.roles(deployment))
    _login(deployment, "postgres", "operator", "postgres-operator")


def write_passwd(deployment, folder):
    """PostgreSQL's programs need a name for their user."""
    write_private(folder / "passwd", "postgres:x:{}:{}::/tmp:/bin/false\n".format(*deployment.user()))


def write_guard(folder):
    for module in GUARD.rglob("*.py"):
        target = folder / module.relative_to(GUARD.parent)
        target.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
        write_private(target, module.read_bytes())


def archive_in_container(deployment):
    place = archive_options.place_of(deployment.choices.values)
    return place if place.bucket else replace(place, path=ARCHIVE_MOUNT)


def _patroni(deployment):
    _roles(deployment)
    write_passwd(deployment, _config(deployment, "postgres"))
    _login(deployment, "etcd-password", "root", "etcd")
    for service in "postgres", "etcd-password":
        _copy(deployment, service, "postgres/prepare.sh")
    write_guard(_config(deployment, "etcd-password"))
    _copy(deployment, "etcd", "health.sh")
    for name in (*ETCD, LOCKS):
        deployment.directory(name)
    for at, name in enumerate(PATRONI):
        config = _config(deployment, name)
        write_private(config / "patroni_node.py", patroni.NODE_PROGRAM.read_text("utf-8"))
        for script in "postgres/start-node.sh", "health.sh":
            _copy(deployment, name, script)
        write_guard(config)
        write_private(config / SETTINGS_FILE, archive_options.text_of(archive_in_container(deployment)), deployment.user())
        templates.render("postgres/postgresql.conf.in", deployment.directory(name) / "postgresql.conf", LISTEN="*", PORT=SQL_PORT,
                         SHARED_BUFFERS=SHARED_BUFFERS)
        templates.render(
            "postgres/patroni.yml.in", config / "patroni.yml", NAME=name, LISTEN=EVERYWHERE, ADDRESS=deployment.address(161 + at),
            PORT=SQL_PORT, PATRONI_PORT=PATRONI_PORT, DIRECTORY="/data", PROGRAMS="/usr/local/lib/postgresql", NETWORK="all",
            ETCD=",".join(f"{deployment.address(181 + node)}:2379" for node in range(len(ETCD))), **patroni.passwords(deployment))


def _cockroach(deployment):
    for name in ("cockroach/certs", *COCKROACH):
        deployment.directory(name)
    write_private(_config(deployment, "cockroach") / "roles.sql", roles(deployment))
    for script in "certificates.sh", "initialise.sh":
        _copy(deployment, "cockroach", f"cockroach/{script}")


def _own(deployment):
    """If root starts the system, its containers run as another user, who must be able to read these files."""
    if os.geteuid() != 0:
        return
    user, group = deployment.user()
    for name in ("config", "secrets", "cockroach", LOCKS, *deployment.services()):
        top = deployment.data / name
        if not top.exists():
            continue
        # A container may have put a link to any file of the host here.
        os.chown(top, user, group, follow_symlinks=False)
        for directory, directories, files in os.walk(top):
            for entry in (*directories, *files):
                with contextlib.suppress(FileNotFoundError):  # a running server has removed it
                    os.chown(os.path.join(directory, entry), user, group, follow_symlinks=False)
