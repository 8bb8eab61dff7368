"""Brings an etcd node back that has lost its disk.

It must not return under its old identity, because it no longer has the votes and entries that the others count on. So
they remove the old member and add a new one, which then copies their data.
"""

from __future__ import annotations

from cluster.guard.calls import Etcd
from cluster.waiting import until_well

# etcd adds a member only when the others have been connected for 5 s.
REPLACE_SECONDS = 60
CALL_SECONDS = 10


def replace(other: Etcd, peer_url: str) -> bool:
    """Asks the other node to expect a new member at `peer_url`. Continues an interrupted attempt.

    False for a founder that is only late. It cannot join as a new member while the others have no common version yet.
    """
    is_founder = False

    def problem() -> str | None:
        nonlocal is_founder
        try:
            for member in other.ask("cluster/member/list", {}, CALL_SECONDS)["members"]:
                if peer_url in member["peerURLs"]:
                    if not member.get("clientURLs"):
                        is_founder = bool(member.get("name"))  # An added member has none yet.
                        return None  # It has never run.
                    other.ask("cluster/member/remove", {"ID": member["ID"]}, CALL_SECONDS)
            other.ask("cluster/member/add", {"peerURLs": [peer_url]}, CALL_SECONDS)
        except OSError as error:
            return f"it has no data, and the two other nodes must run to take it back: {error}"
        return None

    until_well(problem, REPLACE_SECONDS, every=0.5)
    return not is_founder
