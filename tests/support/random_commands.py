"""Random Redis commands on a few keys, so that they meet each other's types and values. Some are spoiled on purpose.

No answer may depend on the moment: a key expires at once or after hours, and no two times to live are close.
SET gets no time that has passed: Redis would keep such a key for a while, which DBSIZE and WATCH show.
"""

from support import random_scripts

KEYS = ["a", "b", "ab", "h", "h:1", "s", "s:1", "é", "", b"\xac\xed\x00k", "[a]*", "l", "l:1", "z", "z:1"]
USUAL_KEYS = {"key": KEYS, "string": KEYS[:3], "hash": KEYS[3:5], "set": KEYS[5:8], "list": KEYS[11:13]}
USUAL_KEYS |= {"zset": KEYS[13:], "scored": [*KEYS[13:] * 2, "s"]}
# Redis defines ranges of names only if all scores are equal. They are in this sorted set.
EQUAL_SCORES = "lex"
MEMBERS = ["a", "b", "c", "ab", "1", "-7", "", b"\xff\x00", "é"]
INTEGERS = ["0", "1", "-1", "2", "41", "-300", "9223372036854775807", "-9223372036854775808", "9223372036854775806"]
DECIMALS = ["1.5", "-0.25", "0.1", "3", "1e3", "-0", ".5", "5.", "1e-20", "1e30", "0x10", "inf", "nan", "1e4932", "1 "]
VALUES = [*MEMBERS, *INTEGERS, *DECIMALS[:5], "hello world", "007", "a\r\nb", "x" * 200]
# None is a short time to live, or a count that makes a huge answer.
JUNK = ["", "x", "-1", "0", "1.5", " 1", "007", "+1", "-0", "nx", "9223372036854775807", "-9223372036854775808"]
JUNK += ["9223372036854775808", "a\r\nb"]
PATTERN_PARTS = ["*", "*", "?", "a", "b", "h", "s", ":", "1", "[", "]", "^", "-", "\\", "[a-h]", "[^a]", "[s-b]", "é"]
YEAR_2100 = 4_102_444_800
SECONDS_APART = 1000

# Words in angle brackets are drawn by the method of that name, or from CHOICES. `[…]` may be missing, `{…}` repeats.
STRING_FORMS = """
set <string> <value> | set <string> <value> {<set_option>} | set <key> <value> [<set_option>] | get <string>
setex <string> <seconds> <value> | psetex <string> <milliseconds> <value> | setnx <string> <value>
getset <string> <value> | getdel <string> | getex <string> [<getex_option>] [<getex_option>] | mget {<key>}
mset {<string> <value>} | msetnx {<key> <value>} | append <string> <value> | strlen <string>
getrange <string> <index> <index> | substr <string> <index> <index> | setrange <string> <offset> <value>
incr <string> | decr <string> | incrby <string> <integer> | decrby <string> <integer> | incrbyfloat <string> <decimal>
ping [<value>] | echo <value>
"""
KEY_FORMS = """
del {<key>} | unlink <key> | exists {<key>} | touch {<key>} | type <key> | rename <key> <key> | renamenx <key> <key>
copy <key> <key> [replace] | persist <key> | ttl <key> | pttl <key> | expiretime <key> | pexpiretime <key>
expire <key> <seconds> [<condition>] [<condition>] | pexpire <key> <milliseconds> [<condition>]
expireat <key> <second> [<condition>] | pexpireat <key> <millisecond> [<condition>] | expireat <key> 1 [<condition>]
"""
HASH_AND_SET_FORMS = """
hset <hash> {<member> <value>} | hmset <hash> {<member> <value>} | hsetnx <hash> <member> <value> | hlen <hash>
hget <hash> <member> | hmget <hash> {<member>} | hgetall <hash> | hkeys <hash> | hvals <hash> | hdel <hash> {<member>}
hexists <hash> <member> | hstrlen <hash> <member> | hincrby <hash> <member> <integer>
hincrbyfloat <hash> <member> <decimal> | hrandfield <hash> [<count>] | hrandfield <hash> <count> withvalues
hscan <hash> 0 count 1000 [match <pattern>] | sscan <set> 0 count 1000 [match <pattern>]
sadd <set> {<member>} | sadd <set> {<member>} | srem <set> {<member>} | scard <set> | smembers <set>
sismember <set> <member> | smismember <set> {<member>} | smove <set> <set> <member> | spop <set> [<count>]
srandmember <set> [<count>] | sinter {<set>} | sunion {<set>} | sdiff {<set>} | sinterstore <key> {<set>}
sunionstore <key> {<set>} | sdiffstore <key> {<set>} | sintercard 2 <set> <set> [limit <index>] | sintercard 1 <set>
"""
LIST_FORMS = """
lpush <list> {<member>} | rpush <list> {<member>} | lpush <list> {<member>} | rpush <list> {<member>}
lpushx <list> {<member>} | rpushx <list> {<member>} | lpop <list> [<count>] | rpop <list> [<count>] | llen <list>
lindex <list> <index> | lset <list> <index> <member> | lrange <list> <index> <index> | ltrim <list> <index> <index>
linsert <list> <side> <member> <member> | lrem <list> <count> <member> | lpos <list> <member> [<lpos_option>]
lpos <list> <member> {<lpos_option>} | rpoplpush <list> <list> | lmove <list> <list> <end> <end>
lmpop 1 <list> <end> [count <count>] | lmpop 2 <list> <list> <end> [count <count>] [count 1]
"""
SORTED_SET_FORMS = """
zadd <zset> {<score> <member>} | zadd <zset> {<score> <member>} | zadd <zset> [<zadd_option>] {<score> <member>}
zadd <zset> {<zadd_option>} <score> <member> | zadd <zset> [<zadd_option>] incr <score> <member>
zincrby <zset> <score> <member> | zrem <zset> {<member>} | zcard <zset> | zscore <zset> <member>
zmscore <zset> {<member>} | zcount <zset> <bound> <bound> | zrank <zset> <member> [withscore]
zrevrank <zset> <member> [withscore] | zrange <zset> <index> <index> [rev] [withscores]
zrange <zset> <index> <index> [limit <index> <count>] | zrevrange <zset> <index> <index> [withscores]
zrange <zset> <bound> <bound> byscore [rev] [limit <index> <count>] [withscores]
zrangebyscore <zset> <bound> <bound> [withscores] [limit <index> <count>]
zrevrangebyscore <zset> <bound> <bound> [limit <index> <count>] [withscores]
zrangestore <zset> <zset> <index> <index> [rev]
zrangestore <key> <zset> <bound> <bound> [rev] byscore [limit <index> <count>]
zremrangebyrank <zset> <index> <index> | zremrangebyscore <zset> <bound> <bound> | zpopmin <zset> [<count>]
zpopmax <zset> [<count>] | zmpop 1 <zset> <extreme> [count <count>] | zmpop 2 <zset> <zset> <extreme> [count <count>]
zrandmember <zset> [<count>] | zrandmember <zset> <count> withscores | zscan <zset> 0 count 1000 [match <pattern>]
zunion 2 <scored> <scored> [aggregate <aggregate>] [withscores] | zunion 1 <scored> [withscores]
zinter 2 <scored> <scored> [withscores] [aggregate <aggregate>] | zdiff 2 <scored> <scored> [withscores]
zunionstore <zset> 2 <scored> <scored> [aggregate <aggregate>] | zdiffstore <key> 2 <scored> <scored>
zinterstore <key> 2 <scored> <scored> [aggregate <aggregate>] | zdiff 3 <scored> <scored> <scored> [withscores]
zintercard 2 <scored> <scored> [limit <index>] | zintercard 1 <scored>
"""
# These are not spoiled, because the answer would depend on Redis's internal order. That is so with unequal scores in a
# range of names, with the weight 0 for an infinite score, and with the sum of three scores.
EXACT_FORMS = """
zadd lex {0 <member>} | zadd lex {0 <member>} | zlexcount lex <name_bound> <name_bound>
zrangebylex lex <name_bound> <name_bound> [limit <index> <count>] | zremrangebylex lex <name_bound> <name_bound>
zrevrangebylex lex <name_bound> <name_bound> [limit <index> <count>]
zrange lex <name_bound> <name_bound> bylex [rev] [limit <index> <count>]
zrangestore <zset> lex <name_bound> <name_bound> bylex [limit <index> <count>] [rev]
zunion 2 <scored> <scored> weights <weight> <weight> [aggregate <aggregate>] withscores
zinter 2 <scored> <scored> [aggregate <aggregate>] weights <weight> <weight> withscores
zunionstore <zset> 3 <scored> <scored> <scored> [weights <weight> <weight> <weight>] aggregate <extreme>
zinterstore <zset> 3 <scored> <scored> <scored> [weights <weight> <weight> <weight>] aggregate <extreme>
"""
# These are not spoiled either, because a timeout could become 0, which means for ever.
BLOCKING_FORMS = """
blpop {<list>} .001 | brpop {<list>} .001 | blmove <list> <list> <end> <end> .001 | brpoplpush <list> <list> .001
blmpop .001 2 <list> <list> <end> [count <count>] | bzpopmin {<zset>} .001 | bzpopmax {<zset>} .001
bzmpop .001 2 <zset> <zset> <extreme> [count <count>]
"""
DATA_FORMS = "|".join(
    forms.strip() for forms in (STRING_FORMS, KEY_FORMS, HASH_AND_SET_FORMS, LIST_FORMS, SORTED_SET_FORMS)
)
# These are not spoiled, which could lead them to a database that is not the test's.
DATABASE_FORMS = "select <database> | move <key> <database> | copy <key> <key> db <database> [replace]"
SEARCH_FORMS = "keys <pattern> | keys * | scan 0 count 1000 [match <pattern>] [type <type>]"
KEYSPACE_FORMS = f"{SEARCH_FORMS} | dbsize"
WALK_FORMS = """
hscan <hash> 0 [count <page>] [match <pattern>] | sscan <set> 0 [match <pattern>] [count <page>]
zscan <zset> 0 [count <page>] [match <pattern>]
"""
RARE_FORMS = """
multi | exec | discard | unwatch | watch {<key>} | flushdb [<flush_mode>] | nosuchcommand {<value>}
client setname <member> | client getname | script exists <value> | evalsha <value> 0
"""
CHOICES = {
    "value": VALUES,
    "member": MEMBERS,
    "integer": INTEGERS,
    "decimal": DECIMALS,
    "index": ["0", "1", "2", "5", "-1", "-2", "-5", "-100", "100"],
    "offset": ["0", "1", "3", "20"],
    "count": ["0", "1", "2", "100", "100", "-1", "-5"],
    "condition": ["nx", "xx", "gt", "lt"],
    "type": ["string", "hash", "set", "HASH", "list", "zset"],
    "page": ["1", "7", "100"],
    "side": ["before", "after", "AFTER"],
    "end": ["left", "right", "LEFT", "RIGHT"],
    "extreme": ["min", "max", "MAX"],
    "aggregate": ["sum", "min", "max", "SUM"],
    "weight": ["1", "2", "2", "-1", "-1", "0.5", "0.5", "3", "x"],
    "zadd_option": ["nx", "xx", "gt", "LT", "ch", "ch", "incr"],
    "score": ["0", "1", "1", "2", "-1", "2.5", "0.1", "-0.25", "1e3", "1e30", "1e-20", "inf", "-inf", "+inf", "nan"],
    "flush_mode": ["sync", "async"],
}
EXPIRY_OPTIONS = ["ex <seconds>", "px <milliseconds>", "exat <second>", "pxat <millisecond>"]


def forms_of(text):
    return [form.strip() for form in text.strip().replace("\n", "|").split("|")]


class RandomCommands:
    data_forms = DATA_FORMS

    def __init__(self, random, databases):
        self.random = random
        self.databases = databases
        self.times_drawn = 0

    def batch(self):
        """Commands to send at once."""
        draw = self.random.random()
        if draw < 0.1:
            return [self.of(["watch {<key>}"])]
        if draw < 0.14:
            walk = self.of(forms_of(WALK_FORMS))
            return [walk if draw < 0.12 else random_scripts.whole_walk(walk)]
        if draw < 0.34:
            queued = [self.command(in_multi=True) for _ in range(self.random.randrange(5))]
            return [["multi"], *queued, ["exec" if draw < 0.32 else "discard"]]
        return [self.command() for _ in range(self.random.choice([1, 1, 3, 12]))]

    def command(self, in_multi=False):
        draw = self.random.random()
        if draw < 0.04:
            return self.of(forms_of(DATABASE_FORMS))
        if draw < 0.06:
            return self.sometimes_spoiled(self.of(forms_of(RARE_FORMS)))
        if draw < 0.12 and not in_multi:
            return self.sometimes_spoiled(self.of(forms_of(KEYSPACE_FORMS)))
        if draw < 0.15:
            return random_scripts.computation(self.random)
        if draw < 0.2:
            return random_scripts.one_after_another([self.of_a_script() for _ in range(self.random.randint(2, 6))])
        return random_scripts.around(self.random, self.of_a_script(), KEYS) if draw < 0.32 else self.on_data()

    def on_data(self):
        if self.random.random() < 0.12:
            return self.of(forms_of(EXACT_FORMS))
        if self.random.random() < 0.025:
            return self.of(forms_of(BLOCKING_FORMS))
        return self.sometimes_spoiled(self.of(forms_of(self.data_forms)))

    def of_a_script(self):
        return self.of(forms_of(SEARCH_FORMS)) if self.random.random() < 0.1 else self.on_data()

    def look_at_everything(self):
        readers = ("type", "get", "hgetall", "smembers", "pexpiretime")
        for database in self.databases:
            yield from (["select", database], ["keys", "*"])
            yield from ([reader, key] for key in KEYS for reader in readers)
            yield from (["lrange", key, 0, -1] for key in KEYS)
            yield from (["zrange", key, 0, -1, "withscores"] for key in [*KEYS, EQUAL_SCORES])

    def sometimes_spoiled(self, command):
        draw = self.random.random()
        at = self.random.randrange(1, len(command) + 1)
        if draw < 0.03:
            return command[:at] + command[at + 1 :]
        if draw < 0.06:
            return [*command, self.random.choice(JUNK)]
        if draw < 0.16:
            return [*command[:at], self.random.choice(JUNK), *command[at + 1 :]]
        return [command[0].upper(), *command[1:]] if draw < 0.5 else command

    def of(self, forms):
        return self.expand(self.random.choice(forms))

    def expand(self, form):
        words = []
        while form := form.lstrip():
            if closing := {"[": "]", "{": "}"}.get(form[0]):
                inner, _, form = form[1:].partition(closing)
                for _ in range(self.random.randint(0, 1) if closing == "]" else self.random.randint(1, 3)):
                    words += self.expand(inner)
            else:
                word, _, form = form.partition(" ")
                words += self.draw(word[1:-1]) if word.startswith("<") else [word]
        return words

    def draw(self, name):
        if name in USUAL_KEYS:
            return [self.random.choice(USUAL_KEYS[name] if self.random.random() < 0.85 else KEYS)]
        return getattr(self, name)() if hasattr(self, name) else [self.random.choice(CHOICES[name])]

    def lpos_option(self):
        return self.of(["rank <count>", "count <count>", "maxlen <count>"])

    def bound(self):
        score = self.random.choice(["-inf", "+inf"]) if self.random.random() < 0.3 else self.draw("score")[0]
        return [self.random.choice(["", "", "("]) + score]

    def name_bound(self):
        if self.random.random() < 0.3:
            return [self.random.choice(["-", "+"] * 5 + ["", "a", "-a", "+a"])]
        (member,) = self.draw("member")
        return [self.random.choice([b"[", b"("]) + (member if isinstance(member, bytes) else member.encode())]

    def set_option(self):
        return self.of([*EXPIRY_OPTIONS, "nx", "XX", "get", "keepttl"])

    def getex_option(self):
        return self.of([*EXPIRY_OPTIONS, "persist", "pxat 1"])

    def database(self):
        return [self.random.choice([*self.databases * 4, "256", "-1", "x", "4294967296"])]

    def pattern(self):
        return ["".join(self.random.choices(PATTERN_PARTS, k=self.random.randint(1, 4)))]

    def seconds(self):
        self.times_drawn += 1
        steps = 10 + self.times_drawn * 7919 % 100_003  # every number once, in no order
        return [steps * SECONDS_APART if self.random.random() < 0.9 else -5]

    def milliseconds(self):
        return [self.seconds()[0] * 1000]

    def second(self):
        return [self.random.choice([YEAR_2100, YEAR_2100, YEAR_2100 + 1, YEAR_2100 + 60])]

    def millisecond(self):
        return [self.second()[0] * 1000 + self.random.choice([0, 499, 500])]
