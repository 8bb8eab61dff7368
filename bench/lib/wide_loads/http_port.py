"""The loads of HTTP: the operation's id in web/openapi.json, the target, and perhaps a header or a body."""

import http.client
import json
from collections.abc import Iterable
from typing import Any

from lib.processes import Failed
from lib.wide_loads.data import Data
from lib.wide_loads.load import Load, Round

TIMEOUT_SECONDS = 120
BATCH_OPERATIONS = 50
# These methods share the code of GET, or touch no data.
UNMEASURED_METHODS = ("head", "options", "parameters")

LOADS = [
    Load("get /store/{key}", "GET {key}"),
    Load("get /store/{string}?raw Range:bytes=100-199", "GETRANGE {string} 100 199"),
    Load("get /store/{string}?raw", "GET {string}", is_whole=True),
    Load("get /store/{string}", "GET {string}", is_whole=True),
    Load("get /store/{hash}?members_after=&limit=10", "HSCAN {hash} 0 COUNT 10"),
    Load("get /store/{list}?members_after=&limit=10", "LRANGE {list} 0 9"),
    Load("get /store/{zset}?members_after=&limit=10", "ZRANGE {zset} 0 9 WITHSCORES"),
    Load("get /store/{stream}?members_after=&limit=10", "XRANGE {stream} - + COUNT 10"),
    Load("putRaw /store/{key} {value}", "SET {key} {value}"),
    Load('putJson /store {{"key":"{key}","value":"{value}"}}', "SET {key} {value}"),
    Load("delete /store/{set}", "DEL {set}", is_whole=True, refills="set"),
    Load('batch /batch {{"op":"get","key":"{key}"}}'),
    Load('batch /batch {{"op":"put","key":"{key}","value":"{value}"}}'),
    Load('batch /batch {{"op":"add","key":"{counter}"}}'),
    Load("list /store?prefix={keys}&limit=50"),
    Load("list /store?prefix={keys}&limit=50&keys_only=true", "SCAN 0 COUNT 50"),
    Load("list /store?prefix={keys}&delimiter=:"),
    Load("list /store?prefix={keys}&count=true", is_whole=True),
    Load("list /store?prefix={keys} Accept:application/x-ndjson", is_whole=True),
    Load("deletePrefix /store?prefix={doomed_keys}", is_whole=True, refills="doomed_keys"),
    Load("operation /operations/VERSION?key={counter}:operation"),
    Load("watch /watch?prefix={keys}"),
    Load("queueLengths /queues/lengths?key={list}", "LLEN {list}"),
    Load("queueWaiting /queues/waiting"),
    Load("queueGroups /queues/groups?key={stream}", "XINFO GROUPS {stream}"),
    Load("queuePending /queues/pending?key={stream}&group=group&limit=10", "XPENDING {stream} group - + 10"),
    Load("access /access"),
    Load("cluster /cluster"),
    Load("clusterHistory /cluster/history"),
    Load("slow /slow"),
    Load("live /health/live", "PING"),
    Load("ready /health/ready", "PING"),
    Load("metrics /metrics", "INFO"),
    Load("openapi /openapi.json"),
    Load("console /"),
    Load("consoleFile /ui/main.js"),
    Load("swaggerUi /swagger-ui"),
    Load("swaggerUiFile /swagger-ui/index.html"),
]


class HttpPort:
    def __init__(self, data: Data, port: int) -> None:
        self._data = data
        self._connection = http.client.HTTPConnection("127.0.0.1", port, timeout=TIMEOUT_SECONDS)
        paths: dict[str, dict[str, Any]] = json.loads(self._send("GET", "/openapi.json"))["paths"]
        self._methods = {
            operation["operationId"]: method.upper()
            for path in paths.values()
            for method, operation in path.items()
            if method not in UNMEASURED_METHODS
        }

    def offered(self) -> set[str]:
        return set(self._methods)

    def covered_by(self, load: Load) -> Iterable[str]:
        return load.text.split()[:1]

    def prepare(self, load: Load) -> Round:
        operation, target, *rest = self._data.expand(load.text).split()
        method = self._methods[operation]
        body, headers = None, {}
        if operation == "batch":
            operations = (self._data.expand(load.text.split()[2]) for _ in range(BATCH_OPERATIONS))
            rest = ['{"operations":[' + ",".join(operations) + "]}"]
        if operation == "operation":
            written = self._send("PUT", "/store/" + target.partition("key=")[2], "1")
            target = target.replace("VERSION", json.loads(written)["version"])
        if rest and method == "GET":
            headers = dict([rest[0].split(":", 1)])
        elif rest:
            body, headers = rest[0], {"Content-Type": "text/plain" if operation == "putRaw" else "application/json"}
        takes_steps = operation == "deletePrefix" or "count=" in target

        def send() -> int:
            answer = self._send(method, target, body, headers)
            while takes_steps and (after := json.loads(answer).get("next")):
                answer = self._send(method, f"{target}&after={after}")
            return 1

        return send

    def _send(self, method: str, target: str, body: str | None = None, headers: dict[str, str] | None = None) -> bytes:
        self._connection.request(method, target, body, headers or {})
        with self._connection.getresponse() as answer:
            if answer.status >= http.HTTPStatus.BAD_REQUEST:
                raise Failed(f"{method} {target}: {answer.status} {answer.read()[:300]!r}")
            if not target.startswith("/watch"):
                return answer.read()
            first_line = answer.readline()
        self._connection.close()
        return first_line

    def client_nanoseconds(self) -> int:
        return 0

    def close(self) -> None:
        self._connection.close()
