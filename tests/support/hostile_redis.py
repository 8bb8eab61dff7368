"""What a hostile client can do on the Redis port, for a server of the caller's own."""

import contextlib
import multiprocessing
import threading
from collections.abc import Iterator
from dataclasses import dataclass

from support.hostile_scripts import ENDLESS, HUNGRY
from support.resp import RespConnection, encode

PROCESSES = 2
ATTACK_SECONDS_MAX = 120


@dataclass(frozen=True)
class Attack:
    wire: bytes
    answers: int  # that it reads before it sends the same again; 0: it sends once and stays
    connections: int = 2


def of_script(source: str, arguments: list[bytes]) -> Attack:
    return Attack(encode("EVAL", source, 1, "hostile:key", *arguments), 1)


SCRIPTS = {name: of_script(*script) for name, script in {**ENDLESS, **HUNGRY}.items()}
BRIEF_SCRIPT = encode("EVAL", "for i = 1, 500000 do end", 1, "hostile:key")
LIGHT_SCRIPT = encode("EVAL", "for i = 1, 50000 do end", 1, "hostile:key")
OTHERS = {
    "pipelined-scripts": Attack(BRIEF_SCRIPT * 100, 100),
    "light-scripts": Attack(LIGHT_SCRIPT * 100, 100, connections=10),
    "scripts-in-exec": Attack(encode("MULTI") + BRIEF_SCRIPT * 100 + encode("EXEC"), 102),
    "pipelined-compiling": Attack(encode("SCRIPT", "LOAD", "return a" + " and a" * 2000 + "(") * 50, 50),
    "pipelined-reads": Attack(encode("STRLEN", "hostile:large") * 500, 500),
    "pipelined-writes": Attack(encode("INCR", "hostile:count") * 5000, 5000),
    "large-sets": Attack(encode("SINTERSTORE", "hostile:result", *["hostile:set"] * 50), 1),
    "patterns": Attack(encode("SSCAN", "hostile:long", 0, "MATCH", "*" + "a" * 60 + "b") * 10, 10),
    "many-keys": Attack(encode("DEL", *(f"hostile:{number}" for number in range(20_000))), 1),
    "unread-values": Attack(encode("GET", "hostile:large") * 200, 0, connections=10),
    "unfinished-commands": Attack(b"*2\r\n$4\r\nECHO\r\n$8000000\r\n" + b"x" * 3_000_000, 0, connections=10),
}


def prepare(redis: RespConnection) -> None:
    assert redis("SET", "hostile:large", b"x" * 1_000_000) == "OK"
    assert redis("SADD", "hostile:set", *range(100_000)) == 100_000
    assert redis("SADD", "hostile:long", b"a" * 1_000_000) == 1


def perform(attack: Attack, address: tuple[str, int], api_key: str, begun: threading.Semaphore) -> None:
    with contextlib.ExitStack() as stack:
        connections = [stack.enter_context(RespConnection(address)) for _ in range(attack.connections)]
        for redis in connections:
            assert redis("AUTH", api_key) == "OK"
            with contextlib.suppress(ConnectionError):
                redis.send(attack.wire)
        begun.release()
        while attack.answers:
            for redis in connections:
                for _ in range(attack.answers):
                    redis.read()
                redis.send(attack.wire)
        threading.Event().wait(ATTACK_SECONDS_MAX)


@contextlib.contextmanager
def under_attack(attack: Attack, address: tuple[str, int], api_key: str) -> Iterator[None]:
    # Not threads: Python runs one at a time, and the other client would wait for their turns.
    context = multiprocessing.get_context("fork")
    begun = context.Semaphore(0)
    arguments = (attack, address, api_key, begun)
    processes = [context.Process(target=perform, args=arguments, daemon=True) for _ in range(PROCESSES)]
    for process in processes:
        process.start()
    try:
        assert all(begun.acquire(timeout=ATTACK_SECONDS_MAX) for _ in processes), "the attack did not begin"
        yield
        assert all(process.is_alive() for process in processes), "the attack has ended early"
    finally:
        for process in processes:
            process.kill()
            process.join()
