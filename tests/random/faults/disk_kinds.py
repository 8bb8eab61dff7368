"""Faults of disks: each kind of node with a full disk, with one that hangs, and returning with an empty one."""

from faults.kinds import kind, one_of, rabbitmq_node, redis_of_role
from faults.postgres_kinds import etcd_leader, primary, standby, wait_until_replaced
from support import disks, freezable_disks

# All but the primary, which has its own kind for a full disk.
NODES = {
    "PostgreSQL standby": standby,
    "etcd leader": etcd_leader,
    "RabbitMQ node": rabbitmq_node,
    "Redis primary": redis_of_role("master"),
    "API": one_of("api"),
    "worker": one_of("worker"),
    "HAProxy": one_of("haproxy"),
    "NGINX": one_of("nginx"),
}
# They write all the time, but need a while to reach the end of the files that they have.
WRITERS = ("PostgreSQL standby", "etcd leader", "RabbitMQ node")


def no_disks(campaign):
    return None if campaign.own_disks else "a disk for each node needs root and a mount namespace"


@kind("disk full: PostgreSQL primary", quick=False, needs=no_disks, early=True)
def primary_full(campaign, random):
    old = primary(campaign)
    with disks.full(campaign.cluster.components[old]), campaign.outage("the primary's disk is full"):
        wait_until_replaced(campaign, old)
    yield old, 0


def add_full_kind(title, choose):
    @kind(f"disk full: {title}", quick=False, needs=no_disks, early=True)
    def full(campaign, random):
        name = choose(campaign, random)
        seconds = random.uniform(8, 12) if title in WRITERS else random.uniform(1, 3)
        with disks.full(campaign.cluster.components[name]):
            yield f"{name} {seconds:.1f} s", seconds
        campaign.cluster.start(name)


def add_empty_kind(title, choose):
    @kind(f"empty disk: {title}", quick=False, early=True)
    def empty(campaign, random):
        name = choose(campaign, random)
        disks.lose(campaign.cluster.components[name])
        yield name, random.uniform(0, 3)
        campaign.cluster.start(name)


def no_hanging_disks(campaign):
    return no_disks(campaign) or campaign.no_hanging_disks


@kind("disk hangs: PostgreSQL primary", quick=False, needs=no_hanging_disks, early=True)
def primary_hangs(campaign, random):
    old = primary(campaign)
    with freezable_disks.frozen(campaign.cluster.components[old].home), campaign.outage("the primary's disk hangs"):
        wait_until_replaced(campaign, old)
    yield old, 0
    campaign.cluster.start(old)


def add_hanging_kind(title, choose):
    @kind(f"disk hangs: {title}", quick=False, needs=no_hanging_disks, early=title in WRITERS)
    def hangs(campaign, random):
        name = choose(campaign, random)
        seconds = random.uniform(12, 20) if title in WRITERS else random.uniform(1, 3)
        with freezable_disks.frozen(campaign.cluster.components[name].home):
            yield f"{name} {seconds:.1f} s", seconds
            campaign.wait_until_served()


for each in NODES.items():
    add_hanging_kind(*each)
    add_full_kind(*each)
for each in {"PostgreSQL primary": primary, **NODES}.items():
    add_empty_kind(*each)
