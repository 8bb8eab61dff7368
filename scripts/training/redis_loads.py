"""The training for the Redis protocol: caches, sessions, counters, rankings, messages and random commands."""

from collections.abc import Callable, Sequence
from random import Random

from support.random_algorithm_commands import FAMILIES, AlgorithmCommands
from support.random_commands import RandomCommands
from support.random_large_commands import LargeCollections
from support.random_stream_commands import StreamCommands
from support.resp import RespConnection
from support.server import Server
from training.clients import Command, checked, connections, exchange, send_from_crowds, text


def each_and_mixed(server: Server, chance: Random, commands: Sequence[Callable[[], Command]], rounds: int) -> None:
    """Pipelines of one kind of command take other paths than mixed ones."""
    for command in commands:
        send_from_crowds(server, command, rounds)
    send_from_crowds(server, lambda: chance.choice(commands)(), 2 * rounds)


def strings(server: Server, chance: Random) -> None:
    def key(kind: str = "page") -> str:
        return f"shop:{kind}:{int(30_000 * chance.random() ** 3)}"

    frequent: list[Callable[[], Command]] = [
        lambda: ("SET", key(), text(chance)),
        lambda: ("GET", key()),
        lambda: ("SET", key("cart"), text(chance), *chance.choice([("EX", 900), ("PX", 700)])),
        lambda: ("get", key("cart")),
    ]
    others: list[Callable[[], Command]] = [
        lambda: ("INCR", f"visits:{chance.randrange(5)}"),
        lambda: ("INCRBY", key("stock"), chance.randint(-9, 9)),
        lambda: ("SET", key("lock"), text(chance, 30), "NX", "PX", 500),
        lambda: ("SETEX", key("cart"), 600, text(chance)),
        lambda: ("MGET", *(key() for _ in range(6))),
        lambda: ("MSET", key(), text(chance), key(), text(chance)),
        lambda: (chance.choice(["EXISTS", "TTL", "DEL", "STRLEN"]), key()),
        lambda: ("EXPIRE", key("cart"), 1200),
        lambda: ("PING",),
    ]
    each_and_mixed(server, chance, frequent, rounds=70)
    each_and_mixed(server, chance, others, rounds=6)


def large_values(server: Server, chance: Random) -> None:
    """They add up to enough for several checkpoints."""
    with connections(server, 4) as clients:
        for _ in range(400):
            exchange(clients, lambda: [("SET", f"photo:{chance.randrange(900)}", chance.randbytes(size(chance)))])
            exchange(clients, lambda: [("GET", f"photo:{chance.randrange(900)}")])


def size(chance: Random) -> int:
    return chance.choice([3_000, 20_000, 90_000, 500_000])


def commands_on_collections(chance: Random, key: Callable[[str], str], members: int) -> list[Callable[[], Command]]:
    def member() -> str:
        return f"m{chance.randrange(members)}"

    return [
        lambda: ("HSET", key("user"), member(), text(chance, 60)),
        lambda: ("HSET", key("user"), member(), text(chance, 60), member(), text(chance, 20)),
        lambda: ("HINCRBY", key("user"), "logins", 1),
        lambda: (chance.choice(["HGET", "HGET", "HMGET", "HDEL"]), key("user"), member()),
        lambda: ("SADD", key("tags"), member()),
        lambda: (chance.choice(["SISMEMBER", "SISMEMBER", "SREM"]), key("tags"), member()),
        lambda: ("ZADD", key("rank"), chance.randrange(10**6), member()),
        lambda: ("ZINCRBY", key("rank"), round(chance.random(), 2), member()),
        lambda: (chance.choice(["ZSCORE", "ZRANK", "ZREM"]), key("rank"), member()),
        lambda: ("ZRANGE", key("rank"), 0, 7, "WITHSCORES"),
        lambda: (chance.choice(["LPUSH", "RPUSH"]), key("feed"), text(chance, 90)),
        lambda: chance.choice([("LRANGE", key("feed"), 0, 7), ("LPOP", key("feed")), ("RPOP", key("feed"))]),
    ]


def small_collections(server: Server, chance: Random) -> None:
    def key(kind: str) -> str:
        return f"{kind}:{chance.randrange(400)}"

    whole: list[Callable[[], Command]] = [lambda: ("HGETALL", key("user")), lambda: ("SMEMBERS", key("tags"))]
    each_and_mixed(server, chance, [*commands_on_collections(chance, key, 14), *whole], rounds=10)


def large_collections(server: Server, chance: Random) -> None:
    members = 30_000
    with connections(server, 1) as (client,):
        for first in range(0, members, 500):
            names = [f"m{number}" for number in range(first, first + 500)]
            pairs = [word for name in names for word in (chance.randrange(10**6), name)]
            checked(client("ZADD", "all:rank", *pairs))
            checked(client("HSET", "all:user", *reversed(pairs)))
            checked(client("SADD", "all:tags", *names))
            checked(client("RPUSH", "all:feed", *names))
    each_and_mixed(server, chance, commands_on_collections(chance, "all:{}".format, 2 * members), rounds=8)
    with connections(server, 1) as (client,):
        for walk in ("SCAN",), ("HSCAN", "all:user"), ("SSCAN", "all:tags"), ("ZSCAN", "all:rank"):
            cursor = checked(client(*walk, 0))[0]
            while cursor != b"0":
                cursor = checked(client(*walk, cursor, "COUNT", 300))[0]


def messages(server: Server, chance: Random) -> None:
    with connections(server, 5) as (publisher, *subscribers):
        exchange(subscribers[1:], lambda: [("SUBSCRIBE", "room:lobby")])
        checked(subscribers[0]("PSUBSCRIBE", "room:*"))
        for count in [1, 1, 12] * 100:
            exchange([publisher], lambda: [("PUBLISH", "room:lobby", text(chance))] * count)  # noqa: B023
            for subscriber in subscribers * count:
                subscriber.read()


def random_commands(server: Server, chance: Random) -> None:
    """These are the generators of the differential tests. They reach the rare commands, and some get errors."""
    with RespConnection(server.redis_address) as client:
        checked(client("SELECT", 1))
        for commands in RandomCommands(chance, ["1", "2"]), LargeCollections(chance, ["3"]):
            for _ in range(700):
                client.pipeline(commands.batch())
        families = [AlgorithmCommands(chance, family) for family in FAMILIES.values()]
        generators: list[AlgorithmCommands | StreamCommands] = [StreamCommands(chance), *families]
        for database, generator in enumerate(generators, 4):
            client.pipeline([("SELECT", database), *generator.setup()])
            for _ in range(100):
                client.pipeline([generator.next() for _ in range(8)])
