"""When two answers to a Redis command count as the same, and the lists of the known differences."""

import itertools
import re
from collections.abc import Callable
from dataclasses import dataclass

from support.random_commands import BLOCKING_FORMS, SECONDS_APART, forms_of
from support.random_scripts import command_inside
from support.resp import NULL, NULL_3, Error, Typed

AT_RANDOM = {"spop", "srandmember", "hrandfield", "zrandmember"}
UNORDERED = {"keys", "hkeys", "hvals", "smembers", "sinter", "sunion", "sdiff", *AT_RANDOM}
WORDS_OF_A_MEMBER = {"sscan": 1, "hscan": 2, "zscan": 2}
SCANS = {"scan", *WORDS_OF_A_MEMBER}
BLOCKING_NAMES = {form.split()[0] for form in forms_of(BLOCKING_FORMS)}
MILLISECONDS_OF_UNIT = {"ttl": 1000, "pttl": 1, "expiretime": 1000, "pexpiretime": 1}
YEAR_2099_MS = 4_070_908_800_000  # later times were given as such, and do not depend on a clock


@dataclass(frozen=True)
class Exchange:
    command: list
    ours: object
    theirs: object
    version: tuple[int, int]  # of the other server

    @property
    def words(self):
        return command_inside(self.command)

    @property
    def name(self):
        return self.words[0].lower()

    def we_say(self, text):
        return isinstance(self.ours, Error) and re.search(text, self.ours.text) is not None

    def both_refuse(self):
        return isinstance(self.ours, Error) and isinstance(self.theirs, Error)


def in_order(answer, group=1):
    if isinstance(answer, Typed) and isinstance(answer.value, list):
        return Typed(answer.kind, in_order(answer.value))
    if not isinstance(answer, list):
        return answer
    return sorted((answer[at : at + group] for at in range(0, len(answer), group)), key=repr)


def shape_of(answer):
    if isinstance(answer, Typed):
        return Typed(answer.kind, None if answer.kind == "," else shape_of(answer.value))
    if isinstance(answer, list):
        return [shape_of(item) for item in answer]
    return b"" if isinstance(answer, bytes) else answer


def with_numbers(answer, change):
    """Applies `change` to the text of everything that may be a score."""
    if isinstance(answer, list):
        return [with_numbers(item, change) for item in answer]
    if isinstance(answer, Typed) and answer.kind == ",":
        return Typed(",", with_numbers(answer.value.encode(), change))
    is_number = isinstance(answer, bytes) and re.fullmatch(rb"-?\d+(\.\d+)?(e[-+]\d+)?", answer)
    return change(answer) if is_number else answer


def members_of_page(name, page):
    """Redis writes a score in ZSCAN with more digits if the sorted set is large."""
    members = in_order(page, WORDS_OF_A_MEMBER.get(name, 1))
    return [[member, float(score) + 0.0] for member, score in members] if name == "zscan" else members


def without_order(name, answer):
    if name in SCANS and isinstance(answer, list):
        return [answer[0], members_of_page(name, answer[1])]
    if name == "hgetall":
        return in_order(answer, 2)
    return in_order(answer) if name in UNORDERED else answer


def without_named_command(answer):
    """Our errors of scripts go on after the words of Redis."""
    if not isinstance(answer, Error):
        return answer
    return Error(re.sub(r"(@user_script:\d+\.) Command '.*", r"\1", answer.text))


def expires_after_9999(exchange):
    """Both servers give the same answer, but they keep different times."""
    words = [str(word).lower() for word in exchange.words]
    is_absolute = exchange.name == "pexpireat" or "pxat" in words
    return is_absolute and "9223372036854775807" in words and not exchange.both_refuse()


def is_same(exchange):
    """But for what Redis does not promise: the order of members, and the time between two servers' answers."""
    name, ours, theirs = exchange.name, without_named_command(exchange.ours), exchange.theirs
    if expires_after_9999(exchange):
        return False
    unit = MILLISECONDS_OF_UNIT.get(name)
    if unit and all(isinstance(time, int) and 0 < time * unit < YEAR_2099_MS for time in (ours, theirs)):
        return abs(ours - theirs) * unit < SECONDS_APART * 1000 / 4
    return repr(without_order(name, ours)) == repr(without_order(name, theirs))


@dataclass(frozen=True)
class Difference:
    what: str
    applies: Callable[[Exchange], bool]
    changes_data: bool = False  # afterwards the two servers may hold different data


def picks_others(exchange):
    return exchange.name in AT_RANDOM and shape_of(exchange.ours) == shape_of(exchange.theirs)


def has_other_pages(exchange):
    answers = exchange.ours, exchange.theirs
    if exchange.name not in SCANS or not all(isinstance(answer, list) for answer in answers):
        return False
    return any(answer[0] != b"0" for answer in answers)


def repeats_members(exchange):
    name, ours, theirs = exchange.name, exchange.ours, exchange.theirs
    if name not in SCANS or not isinstance(ours, list) or not isinstance(theirs, list):
        return False
    once = [member for member, _ in itertools.groupby(members_of_page(name, theirs[1]))]
    return members_of_page(name, ours[1]) == once


def has_same_scores(exchange, change):
    answers = exchange.ours, exchange.theirs
    ours, theirs = (repr(with_numbers(answer, change)) for answer in answers)
    return exchange.name.startswith(("z", "bz")) and ours == theirs


def as_number_unless_whole(score):
    """Programs read whole scores as integers, so up to 2**62 their text must be the same, but for -0."""
    number = float(score)
    if number.is_integer() and abs(number) <= 2**62:
        return b"0" if score == b"-0" else score
    return number


def finds_the_empty_name(exchange):
    def without_it(answer):
        names = answer if exchange.name == "keys" else answer[1]
        return [member for member in members_of_page(exchange.name, names) if member[0] != b""]

    has_stars = any(re.fullmatch(r"\*\*+", str(word)) for word in exchange.words)
    has_names = isinstance(exchange.ours, list) and isinstance(exchange.theirs, list)
    is_search = exchange.name in {"keys", *SCANS}
    return is_search and has_stars and has_names and without_it(exchange.ours) == without_it(exchange.theirs)


def has_range_beyond_ascii(exchange):
    return isinstance(exchange.ours, list) and any(re.search(r"\[.*(é-|-é)", str(word)) for word in exchange.words)


def is_no_score(exchange):
    return exchange.both_refuse() and exchange.we_say("not a valid float") and exchange.words[2] == "nx"


def is_huge(exchange):
    return abs(int(exchange.words[2])) >= 2**31


def discards_for_a_huge_value(exchange):
    return exchange.we_say("^EXECABORT .*--value-max") and "exceeds maximum allowed size" in str(exchange.theirs)


def lacks_withscore(exchange):
    return exchange.version < (7, 2) and exchange.name in ("zrank", "zrevrank") and len(exchange.words) > 3


def lacks_blocking_in_scripts(exchange):
    is_refused = isinstance(exchange.theirs, Error) and "not allowed from script" in exchange.theirs.text
    return exchange.version < (7, 2) and exchange.name in BLOCKING_NAMES and is_refused


def has_negative_offset(exchange):
    return any(word == "limit" and str(offset).startswith("-") for word, offset in itertools.pairwise(exchange.words))


def has_other_wording(exchange):
    return exchange.both_refuse() and exchange.ours.text.split()[:1] == exchange.theirs.text.split()[:1]


# docs/reference/redis-commands.md tells users of each.
INTENDED = [
    Difference("SPOP picks at random", lambda it: it.name == "spop" and picks_others(it), changes_data=True),
    Difference("members are picked at random", picks_others),
    Difference("`**` matches the empty name", finds_the_empty_name),
    Difference("a range in a pattern orders bytes from 0 to 255", has_range_beyond_ascii),
    Difference("the SCAN commands have their own pages", has_other_pages),
    Difference("a walk gives no member twice", repeats_members),
    Difference("the same score can have another text", lambda it: has_same_scores(it, as_number_unless_whole)),
    Difference(
        "a cursor is a number without a sign",
        lambda it: it.we_say("^ERR invalid cursor") and not str(it.words[1 if it.name == "scan" else 2]).isdigit(),
    ),
    Difference(
        "SCAN begins again at a cursor that the server did not give",
        lambda it: it.name == "scan" and isinstance(it.ours, list) and it.words[1] != "0",
    ),
    Difference(
        "a cursor of SSCAN, HSCAN or ZSCAN stands for other members",
        lambda it: it.name in WORDS_OF_A_MEMBER and it.words[2] != "0" and isinstance(it.ours, list),
    ),
    Difference(
        "in MULTI, the arguments of a subcommand are checked when it runs",
        lambda it: it.name in ("client", "script") and it.ours == "QUEUED" and isinstance(it.theirs, Error),
        changes_data=True,
    ),
    Difference(
        "keys expire in the year 9999 at the latest",
        lambda it: expires_after_9999(it) and it.ours == it.theirs,
        changes_data=True,
    ),
    Difference(
        "LSET refuses a huge index, which Redis 7.2 cuts to 32 bits",
        lambda it: it.name == "lset" and it.we_say("^ERR index out of range") and it.theirs == "OK" and is_huge(it),
        changes_data=True,
    ),
    Difference(
        "LREM refuses the least integer, as Valkey does",
        lambda it: it.name == "lrem" and it.we_say("^ERR value is out of range") and int(it.words[2]) == -(2**63),
        changes_data=True,
    ),
    Difference("ZINCRBY takes no word for an option of ZADD", lambda it: it.name == "zincrby" and is_no_score(it)),
    Difference("values have a limit of their own", lambda it: it.both_refuse() and it.we_say("--value-max")),
    Difference("a value above the limit discards its whole transaction", discards_for_a_huge_value, changes_data=True),
    Difference("the name of a client has a limit", lambda it: it.we_say("^ERR Client names .* 256"), changes_data=True),
    Difference("repetitions have a limit", lambda it: it.both_refuse() and it.we_say("a count with repetitions")),
    Difference(
        "some commands are not allowed in MULTI",
        lambda it: it.we_say("^ERR Command not allowed inside a transaction") and it.name == "script",
        changes_data=True,
    ),
]

# Where the other server is not Redis 7.2.
OF_OTHER_VERSIONS = [
    Difference(
        "only later versions know + in XREAD",
        lambda it: it.name == "xread" and "+" in it.words and "Invalid stream ID" in str(it.theirs),
    ),
    Difference(
        "earlier versions write scores with 17 digits",
        lambda it: it.version < (7, 2) and has_same_scores(it, lambda text: float(text) + 0.0),
    ),
    Difference(
        "earlier versions have no WITHSCORE, and refuse it before EXEC",
        lambda it: lacks_withscore(it) and it.ours == "QUEUED",
        changes_data=True,
    ),
    Difference("earlier versions have no WITHSCORE", lacks_withscore),
    Difference(
        "earlier versions refuse a blocking command in a script, also one that takes nothing",
        lambda it: lacks_blocking_in_scripts(it) and (it.both_refuse() or it.ours in (NULL, NULL_3)),
    ),
    Difference("earlier versions refuse a blocking command in a script", lacks_blocking_in_scripts, changes_data=True),
    Difference(
        "earlier versions take the least integer in LPOS",
        lambda it: it.version < (7, 2) and it.name == "lpos" and str(-(2**63)) in it.words,
    ),
    Difference(
        "later versions word errors differently, also for pcall",
        lambda it: it.version > (7, 2) and it.name == "eval" and "pcall(redis.call, 'nosuch')" in it.words[1],
    ),
    Difference(
        "later versions check the time of GETEX before its key",
        lambda it: it.version > (7, 2) and it.name == "getex" and isinstance(it.theirs, Error),
    ),
    Difference(
        "later versions refuse an unknown type in SCAN",
        lambda it: it.version > (7, 2) and isinstance(it.theirs, Error) and "unknown type name" in it.theirs.text,
    ),
    Difference(
        "in later versions, MULTI or WATCH inside MULTI spoil the transaction",
        lambda it: it.version > (7, 2) and it.we_say("^ERR (MULTI calls can not be nested|WATCH inside MULTI)"),
        changes_data=True,
    ),
    Difference(
        "later versions refuse more cursors, and a blank before a score",
        lambda it: it.version > (7, 2) and re.match("ERR (invalid cursor|min or max)", getattr(it.theirs, "text", "")),
        changes_data=True,
    ),
    Difference(
        "later versions count a negative offset from the end of a large sorted set",
        lambda it: it.version > (7, 2) and it.name.startswith("z") and has_negative_offset(it),
        changes_data=True,
    ),
    Difference("later versions word errors differently", lambda it: it.version > (7, 2) and has_other_wording(it)),
]


def explanation(exchange):
    return next((known for known in INTENDED + OF_OTHER_VERSIONS if known.applies(exchange)), None)
