"""Large requests that an API refuses before it has read their bodies."""

from support.http_raw import RawConnection, request_bytes

# Each has a target, headers, and the status that it must get.
REFUSALS: list[tuple[str, dict[str, str], int]] = [
    ("/stor/x", {}, 404),
    ("/store/x", {"Armazem-TTL": "soon"}, 400),
    ("/health/live", {}, 405),
    ("/store/" + "x" * 9000, {}, 414),
]


def send_refused_uploads(address: tuple[str, int], count: int, size: int = 20 << 20) -> None:
    body = bytes(size)
    for number in range(count):
        target, headers, status = REFUSALS[number % len(REFUSALS)]
        with RawConnection(address) as connection:
            answer = connection.exchange(request_bytes("PUT", target, headers, body))
        assert answer.status == status, f"upload {number} got {answer.status}, not {status}"
