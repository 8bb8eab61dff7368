"""Faults of the three PostgreSQL nodes, of etcd, and of the way to the primary."""
from cluster.patroni import call
from faults.kinds import add_pause_kind, add_process_kinds, add_whole_tier_kind, dropping, kind, no_packet_filter
from support.wait import until

REPLACED_SECONDS = 60  # Patroni gives a silent primary 20 s
FIRST_GROUP = 53000


def tell_apart(nodes):
    """Each node runs with a group of its own, by which nft knows the sender of a packet."""
    for node in nodes:
        def as_user(command, drop_root=node.as_user, group=FIRST_GROUP + node.number):
            words = drop_root(command)
            words[words.index("--regid") + 1] = str(group)
            return words
        node.as_user = as_user


def primary(campaign, random=None):
    return campaign.cluster.tiers["sql"].primary().name


def standby(campaign, random):
    """The synchronous one half of the time: commits wait for it."""
    sql = campaign.cluster.tiers["sql"]
    chosen = sql.synchronous_standby()
    return chosen.name if random.random() < 0.5 else next(
        node.name for node in sql.servers if node not in (chosen, sql.primary()))


def etcd_leader(campaign, random):
    def leads(node):
        status = call(node.port, "POST", "/v3/maintenance/status", {"": ""})[1]
        return status["leader"] == status["header"]["member_id"]
    return next(node.name for node in campaign.cluster.tiers["sql"].etcd if leads(node))


add_process_kinds("PostgreSQL primary", primary, quick=False, pause=lambda random: random.uniform(1, 30))
add_pause_kind("pause: PostgreSQL primary, briefly", primary, quick=True, pause=lambda random: random.uniform(0.3, 8))
add_pause_kind("pause: PostgreSQL primary, for a minute", primary, quick=False, pause=lambda random: 60)
add_process_kinds("PostgreSQL standby", standby, quick=False)
add_process_kinds("etcd leader", etcd_leader, quick=False)
add_whole_tier_kind("PostgreSQL and etcd nodes", "sql", False)


@kind("kill -9: two of three PostgreSQL and etcd nodes", quick=False)
def two_killed(campaign, random):
    names = [f"{server}-{number}" for number in random.sample((1, 2, 3), 2) for server in ("postgres", "etcd")]
    campaign.view.away(names, "stopped")
    yield ", ".join(names), random.uniform(1, 30)
    campaign.cluster.start(*names)


@kind("AMQP: half-open connections while PostgreSQL refuses connections", quick=False)
def both_lost(campaign, random):
    """As when a proxy in front of both loses its state. A server must find the broker again before writes time out."""
    campaign.proxies.command("amqp", "strand")
    campaign.proxies.command("sql", "refuse", "on")
    yield "amqp, sql", random.uniform(8, 12)
    campaign.proxies.command("sql", "refuse", "off")


def wait_until_replaced(campaign, old):
    sql = campaign.cluster.tiers["sql"]
    until(lambda: getattr(sql.primary(), "name", old) != old, REPLACED_SECONDS, f"another primary than {old}")


def add_lost_kind(name, outage, with_guard):
    """The recovery time of the table begins when the old primary returns."""
    @kind(f"PostgreSQL: {name}", quick=False, early=True)
    def lost(campaign, random):
        old = primary(campaign)
        if with_guard:
            campaign.cluster.components[old].guard.kill()
        with campaign.outage(outage):
            campaign.cluster.kill(old)
            wait_until_replaced(campaign, old)
        yield old, 0
        campaign.cluster.start(old)


add_lost_kind("the primary is lost", "the primary's processes are killed", False)
add_lost_kind("the primary's machine is lost", "the primary's machine is lost", True)


@kind("PostgreSQL: switchover", quick=False)
def switched(campaign, random):
    old = primary(campaign)
    campaign.view.switch_over()
    yield f"from {old}", 0
    wait_until_replaced(campaign, old)


def any_of(what, numbers):
    return f"{what} {{ {', '.join(map(str, numbers))} }}"


def sent_to(nodes):
    return any_of("tcp dport", (port for node in nodes for port in node.listens()))


def sent_by(nodes):
    return any_of("meta skgid", (FIRST_GROUP + node.number for node in nodes))


@kind("PostgreSQL: switchover that HAProxy notices late", quick=False, needs=no_packet_filter)
def noticed_late(campaign, random):
    old = primary(campaign)
    checks = any_of("tcp dport", (node.patroni_port for node in campaign.cluster.tiers["sql"].servers))
    with dropping(f"meta skuid haproxy {checks}", hook="output"):
        campaign.view.switch_over()
        yield f"from {old}", random.uniform(0, 5)
    wait_until_replaced(campaign, old)


def add_partition_kind(name, match):
    """`match(primary, standbys, etcd)`. All have the same address, so the sender decides what is dropped."""
    @kind(f"partition: PostgreSQL primary from {name}", quick=False, needs=no_packet_filter)
    def parted(campaign, random):
        sql = campaign.cluster.tiers["sql"]
        node = sql.primary()
        with dropping(match(node, [other for other in sql.servers if other is not node], sql.etcd), hook="output"):
            yield node.name, random.uniform(1, 30)


add_partition_kind("etcd", lambda node, standbys, etcd: f"{sent_by([node])} {sent_to(etcd)}")
add_partition_kind("its standbys", lambda node, standbys, etcd: f"{sent_by(standbys)} {sent_to([node])}")
add_partition_kind("HAProxy", lambda node, standbys, etcd: f"meta skuid haproxy {sent_to([node])}")
