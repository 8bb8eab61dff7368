"""Random Redis commands on a few keys, so that they meet each other's types and values. Some are spoiled on purpose.

No answer may depend on the moment: a key expires at once or after hours, and no two times to live are close.
SET gets no time that has passed: Redis would keep such a key for a while, which DBSIZE and WATCH show.
"""

from support import random_scripts

KEYS = ["a", "b", "ab", "h", "h:1", "s", "s:1", "é", "", b"\xac\xed\x00k", "[a]*"]
USUAL_KEYS = {"key": KEYS, "string": KEYS[:3], "hash": KEYS[3:5], "set": KEYS[5:8]}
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
DATA_FORMS = """
set <string> <value> | set <string> <value> {<set_option>} | set <key> <value> [<set_option>] | get <string>
setex <string> <seconds> <value> | psetex <string> <milliseconds> <value> | setnx <string> <value>
getset <string> <value> | getdel <string> | getex <string> [<getex_option>] [<getex_option>] | mget {<key>}
mset {<string> <value>} | msetnx {<key> <value>} | append <string> <value> | strlen <string>
getrange <string> <index> <index> | substr <string> <index> <index> | setrange <string> <offset> <value>
incr <string> | decr <string> | incrby <string> <integer> | decrby <string> <integer> | incrbyfloat <string> <decimal>
del {<key>} | unlink <key> | exists {<key>} | touch {<key>} | type <key> | rename <key> <key> | renamenx <key> <key>
copy <key> <key> [replace] | persist <key> | ttl <key> | pttl <key> | expiretime <key> | pexpiretime <key>
expire <key> <seconds> [<condition>] [<condition>] | pexpire <key> <milliseconds> [<condition>]
expireat <key> <second> [<condition>] | pexpireat <key> <millisecond> [<condition>] | expireat <key> 1 [<condition>]
hset <hash> {<member> <value>} | hmset <hash> {<member> <value>} | hsetnx <hash> <member> <value> | hlen <hash>
hget <hash> <member> | hmget <hash> {<member>} | hgetall <hash> | hkeys <hash> | hvals <hash> | hdel <hash> {<member>}
hexists <hash> <member> | hstrlen <hash> <member> | hincrby <hash> <member> <integer>
hincrbyfloat <hash> <member> <decimal> | hrandfield <hash> [<count>] | hrandfield <hash> <count> withvalues
hscan <hash> 0 count 1000 [match <pattern>] | sscan <set> 0 count 1000 [match <pattern>]
sadd <set> {<member>} | sadd <set> {<member>} | srem <set> {<member>} | scard <set> | smembers <set>
sismember <set> <member> | smismember <set> {<member>} | smove <set> <set> <member> | spop <set> [<count>]
srandmember <set> [<count>] | sinter {<set>} | sunion {<set>} | sdiff {<set>} | sinterstore <key> {<set>}
sunionstore <key> {<set>} | sdiffstore <key> {<set>} | sintercard 2 <set> <set> [limit <index>] | sintercard 1 <set>
ping [<value>] | echo <value>
"""
# These are not spoiled, which could lead them to a database that is not the test's.
DATABASE_FORMS = "select <database> | move <key> <database> | copy <key> <key> db <database> [replace]"
KEYSPACE_FORMS = "keys <pattern> | keys * | scan 0 count 1000 [match <pattern>] [type <type>] | dbsize"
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
    "type": ["string", "hash", "set", "HASH", "list"],
    "flush_mode": ["sync", "async"],
}
EXPIRY_OPTIONS = ["ex <seconds>", "px <milliseconds>", "exat <second>", "pxat <millisecond>"]


def forms_of(text):
    return [form.strip() for form in text.strip().replace("\n", "|").split("|")]


class RandomCommands:
    def __init__(self, random, databases):
        self.random = random
        self.databases = databases
        self.times_drawn = 0

    def batch(self):
        """Commands to send at once."""
        draw = self.random.random()
        if draw < 0.1:
            return [self.of(["watch {<key>}"])]
        if draw < 0.3:
            queued = [self.command(in_multi=True) for _ in range(self.random.randrange(5))]
            return [["multi"], *queued, ["exec" if draw < 0.28 else "discard"]]
        return [self.command() for _ in range(self.random.choice([1, 1, 3, 12]))]

    def command(self, in_multi=False):
        draw = self.random.random()
        if draw < 0.04:
            return self.of(forms_of(DATABASE_FORMS))
        if draw < 0.06:
            return self.sometimes_spoiled(self.of(forms_of(RARE_FORMS)))
        if draw < 0.12 and not in_multi:
            return self.sometimes_spoiled(self.of(forms_of(KEYSPACE_FORMS)))
        if draw < 0.18:
            return random_scripts.computation(self.random)
        command = self.sometimes_spoiled(self.of(forms_of(DATA_FORMS)))
        return random_scripts.around(self.random, command, KEYS) if draw < 0.3 else command

    def look_at_everything(self):
        readers = ("type", "get", "hgetall", "smembers", "pexpiretime")
        for database in self.databases:
            yield from (["select", database], ["keys", "*"])
            yield from ([reader, key] for key in KEYS for reader in readers)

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
        return [self.random.choice(CHOICES[name])] if name in CHOICES else getattr(self, name)()

    def set_option(self):
        return self.of([*EXPIRY_OPTIONS, "nx", "XX", "get", "keepttl"])

    def getex_option(self):
        return self.of([*EXPIRY_OPTIONS, "persist", "pxat 1"])

    def database(self):
        return [self.random.choice([*self.databases * 4, "16", "-1", "x", "4294967296"])]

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
