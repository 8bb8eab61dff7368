"""Random Redis commands on collections that outgrow one record, and shrink again."""

from support.random_commands import (
    HASH_AND_SET_FORMS,
    LIST_FORMS,
    MEMBERS,
    SORTED_SET_FORMS,
    RandomCommands,
    forms_of,
)

NAMES = [f"m{number}" for number in range(300)]
# These are longer than a page, and differ only at their end. The last is too long for a collection in one record.
LONG_NAMES = [*("long" * 600 + end for end in ("", "a", "b", "ba")), "x" * 17_000]
AT_ONCE = [5, 40, 150, 300]

GROWING_FORMS = """
rpush <list> <members> | lpush <list> <members> | sadd <set> <members> | hset <hash> <fields>
zadd <zset> <scored_members> | zadd <zset> <scored_members> | zadd lex <equal_members>
"""
OTHER_FORMS = """
srem <set> <members> | hdel <hash> <members> | zrem <zset> <members> | zmscore <zset> <members> | del <key>
rename <key> <key> | renamenx <key> <key> | copy <key> <key> [replace] | copy <list> <list> replace | type <key>
copy <zset> <zset> replace | set <key> <value> [get] | expire <key> <seconds> | ttl <key> | persist <key>
"""


class LargeCollections(RandomCommands):
    # After SPOP the two servers hold different members, which would end the round before much has grown.
    data_forms = "|".join(
        form
        for forms in (HASH_AND_SET_FORMS, LIST_FORMS, SORTED_SET_FORMS, OTHER_FORMS)
        for form in forms_of(forms)
        if not form.startswith("spop")
    )

    def on_data(self):
        return self.of(forms_of(GROWING_FORMS)) if self.random.random() < 0.15 else super().on_data()

    def member(self):
        return [self.random.choice(self.random.choices([NAMES, MEMBERS, LONG_NAMES], [94, 5, 1])[0])]

    def score(self):
        """Many members share a score."""
        return [str(self.random.randrange(-40, 200) / 4) if self.random.random() < 0.99 else "inf"]

    def index(self):
        return [self.random.choice([0, -1, self.random.randrange(-20, 20), self.random.randrange(-400, 400)])]

    def count(self):
        return [self.random.choice([0, 1, 2, 3, 30, 140, 1000, -1, -2, -30])]

    def several(self, form):
        return [word for _ in range(self.random.choice(AT_ONCE)) for word in self.expand(form)]

    def members(self):
        return self.several("<member>")

    def fields(self):
        return self.several("<member> <value>")

    def scored_members(self):
        return self.several("<score> <member>")

    def equal_members(self):
        return self.several("0 <member>")
