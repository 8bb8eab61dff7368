"""Partitions that concern one API process alone, so that the others still reach what it cannot."""

from faults.kinds import dropping, kind, no_packet_filter, one_of, redis_of_role

FIRST_GROUP = 53100


def tell_apart(apis):
    """Each API process runs with a group of its own, by which nft knows the sender of a packet."""
    for api in apis:
        api.as_user = lambda command, api=api: [
            "setpriv",
            "--regid",
            group_of(api.name),
            "--clear-groups",
            "--",
            *command,
        ]


def group_of(name):
    return str(FIRST_GROUP + int(name.removeprefix("api-")))


def add_kind(title, target, tolerated):
    @kind(f"partition: one API from {title}", needs=no_packet_filter, early=True, unnoticed=tolerated)
    def parted(campaign, random):
        api, proxy = one_of("api")(campaign, random), target(campaign, random)
        with dropping(f"meta skgid {group_of(api)} tcp dport {campaign.proxies.port[proxy]}", hook="output"):
            yield f"{api} from {proxy}", random.uniform(3, 8)


add_kind("one cache node", redis_of_role("master"), tolerated=True)
add_kind("the database", lambda campaign, random: "sql", tolerated=False)
