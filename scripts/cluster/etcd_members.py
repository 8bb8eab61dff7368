"""Brings an etcd node back that has lost its disk.

It must not return under its old identity, because it no longer has the votes and entries that the others count on. So
they remove the old member and add a new one, which then copies their data.
"""

from __future__ import annotations

import http.client
import json
from typing import Any

from cluster.ports import LOOPBACK
from cluster.waiting import until_well

# etcd adds a member only when the others have been connected for 5 s.
REPLACE_SECONDS = 60


def ask(port: int, path: str, body: dict[str, Any], token: str = "") -> Any:
    connection = http.client.HTTPConnection(LOOPBACK, port, timeout=10)
    try:
        connection.request("POST", f"/v3/{path}", json.dumps(body), {"Authorization": token} if token else {})
        response = connection.getresponse()
        answer = json.loads(response.read())
    except (http.client.HTTPException, ValueError) as error:
        raise OSError(f"etcd gives no valid answer: {error}") from None
    finally:
        connection.close()
    if response.status != 200:
        raise OSError(f"etcd: {answer.get('message', answer)}")
    return answer


def log_in(port: int, password: str) -> str:
    """The token for `ask`. Empty if an interrupted first start has not set the password yet."""
    try:
        return ask(port, "auth/authenticate", {"name": "root", "password": password})["token"]
    except OSError as error:
        if "authentication is not enabled" in str(error):
            return ""
        raise


def replace(port: int, password: str, peer_url: str) -> bool:
    """Asks the node at `port` to expect a new member at `peer_url`. Continues an interrupted attempt.

    False for a founder that is only late. It cannot join as a new member while the others have no common version yet.
    """
    is_founder = False

    def problem() -> str | None:
        nonlocal is_founder
        try:
            token = log_in(port, password)
            for member in ask(port, "cluster/member/list", {}, token)["members"]:
                if peer_url in member["peerURLs"]:
                    if not member.get("clientURLs"):
                        is_founder = bool(member.get("name"))  # An added member has none yet.
                        return None  # It has never run.
                    ask(port, "cluster/member/remove", {"ID": member["ID"]}, token)
            ask(port, "cluster/member/add", {"peerURLs": [peer_url]}, token)
        except OSError as error:
            return f"it has no data, and the two other nodes must run to take it back: {error}"
        return None

    until_well(problem, REPLACE_SECONDS, every=0.5)
    return not is_founder
