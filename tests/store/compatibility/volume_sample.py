"""What the fixtures hold of a volume that Redis has left to `armazem redis-server`."""

from support.redis_content import content_of
from support.redis_volume import Volume

KINDS = {"dump": (), "aof": ("--appendonly", "yes")}
OF_REDIS = """SET origin redis; RPUSH jobs a b; HSET user name ana; SADD tags x; ZADD due 1.5 a; XADD events 1 job a;
    SET deleted 1; SELECT 5; SET other 1"""
LATER = "APPEND origin +later; LPOP jobs; DEL deleted"
# One volume keeps the dump that Redis wrote. In the other, SAVE has replaced the files of Redis.
AFTER_THE_MOVE = {"dump": LATER, "aof": f"APPEND origin +saved; SAVE; {LATER}"}


def observe(volume: Volume) -> dict[str, str]:
    content = content_of(volume.address)
    return {f"{database}: {name.decode()}": repr(content[database, name]) for database, name in sorted(content)}
