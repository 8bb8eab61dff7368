"""S3 in memory, for the faults and delays that MinIO cannot show. It checks no signatures."""

import hashlib
import re
import threading
from collections.abc import Callable
from dataclasses import dataclass
from urllib.parse import parse_qsl, urlsplit


def answer(status: int, body: bytes = b"", header: str = "") -> bytes:
    return f"HTTP/1.1 {status} X\r\nContent-Length: {len(body)}\r\n{header}\r\n".encode() + body


def error(status: int, code: str) -> bytes:
    return answer(status, f"<Error><Code>{code}</Code></Error>".encode())


@dataclass
class Call:
    method: str
    name: str
    query: dict[str, str]
    headers: dict[str, str]
    body: bytes

    @property
    def is_object(self) -> bool:
        return bool(re.search(r"\d{8}/\d{4}$", self.name))

    @property
    def is_upload(self) -> bool:
        return self.method == "PUT" and self.is_object


class MockS3:
    """It is the function of a FakeUpstream. `fault` sees each call first, and may answer it."""

    def __init__(self, path: str = "/bucket/") -> None:
        self.path = path
        self.objects: dict[str, bytes] = {}
        self.fault: Callable[[Call], bytes | None] = lambda _: None
        self._lock = threading.Lock()

    def __call__(self, request: bytes) -> bytes:
        head, _, body = request.partition(b"\r\n\r\n")
        first, *lines = head.decode().split("\r\n")
        method, target, _ = first.split(" ")
        url = urlsplit(target)
        if not url.path.startswith(self.path):
            return error(404, "NoSuchBucket")
        headers = {name.lower(): value for name, _, value in (line.partition(": ") for line in lines)}
        call = Call(method, url.path.removeprefix(self.path), dict(parse_qsl(url.query)), headers, body)
        if said := self.fault(call):
            return said
        with self._lock:
            return self._serve(call) if call.name else self._list(call.query)

    def _serve(self, call: Call) -> bytes:
        if call.method == "PUT":
            if "if-none-match" in call.headers and call.name in self.objects:
                return error(412, "PreconditionFailed")
            self.objects[call.name] = call.body
            return answer(200, header=f'ETag: "{hashlib.sha256(call.body).hexdigest()}"\r\n')
        if call.method == "DELETE":
            self.objects.pop(call.name, None)
            return answer(204)
        if call.name not in self.objects:
            return error(404, "NoSuchKey")
        if wanted := call.headers.get("range"):
            return answer(206, self.objects[call.name][: int(wanted.removeprefix("bytes=0-")) + 1])
        return answer(200, self.objects[call.name])

    def _list(self, query: dict[str, str]) -> bytes:
        after, count = query.get("continuation-token", query.get("start-after", "")), int(query["max-keys"])
        names = [name for name in sorted(self.objects) if name.startswith(query["prefix"]) and name > after]
        return listing(
            {name: len(self.objects[name]) for name in names[:count]}, names[count - 1] if names[count:] else ""
        )


def listing(sizes: dict[str, int], token: str) -> bytes:
    text = "".join(f"<Contents><Key>{name}</Key><Size>{size}</Size></Contents>" for name, size in sizes.items())
    text += f"<IsTruncated>{'true' if token else 'false'}</IsTruncated>"
    text += f"<NextContinuationToken>{token}</NextContinuationToken>" if token else ""
    return answer(200, f"<ListBucketResult>{text}</ListBucketResult>".encode())
