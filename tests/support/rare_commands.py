"""Commands on lists and sorted sets that chance would hardly draw. Each case begins with an empty database."""

import shlex

from support.random_commands import forms_of

LARGEST = 2**63 - 1
CASES = [
    # Lists with the extremes of each number, and moves within one list.
    f"""
    rpush l a b a c a | lrange l -{LARGEST} {LARGEST} | lrange l {LARGEST} -{LARGEST} | lindex l -{LARGEST + 1}
    lset l 5 x | lset l -6 x | lset absent 0 x | lindex absent x | lindex l x | lpos l a rank 0
    lpos l a rank -{LARGEST} | lindex l {LARGEST} | linsert l between a x | linsert absent before a x
    lpos l a rank -2 count 0 | lpos l a count 0 maxlen 3 | lpos l a rank -1 count 2 maxlen 2 | lpos absent a count 1
    lpos l a count -1 | lpos l a maxlen -1 | lpos l a rank | lpop l 0 | lpop absent 0 | lpop absent 1 | lpop l 1 1
    lmove l l left right | lmove l l right right | rpoplpush l l | lrange l 0 -1 | lmove l l up left
    lmpop 0 l left | lmpop 2 l left | lmpop {LARGEST} l left | lmpop 1 l left count 0 | lmpop 2 absent l right count 2
    lrem l -{LARGEST} a | ltrim l -{LARGEST} {LARGEST} | lrange l 0 -1 | rpop l {LARGEST} | exists l
    lrem l -{LARGEST + 1} a | lpos l a rank -{LARGEST + 1}
    """,
    # A list keeps its expiry, even if its only element moves within it. A move to another type changes nothing.
    """
    rpush l a | expireat l 4102444800 | rpoplpush l l | expiretime l | lmove l l left left | expiretime l
    set a 1 | lmove l a left left | lmove absent a left left | lmpop 2 a l left | lmpop 2 l a left | exists l
    """,
    # Timeouts, and which mistake a blocking command reports first.
    f"""
    rpush l a b c d e f g h | zadd z 1 a 2 b 3 c | set a 1 | blpop l x | blpop l '' | blpop l -1 | blpop l nan
    blpop l ' 1' | blpop l 0 | blpop l 1e3 | brpop l 0x10 | brpop absent l a 0 | brpop a l 0 | brpop a x | blpop l
    blmove l l up left x | blmove l l left left x | blmove l a left left 0 | blmove absent a left left .001
    brpoplpush l l 0 | brpoplpush l l -1 | blmpop x 0 l left | blmpop x 1 l up | blmpop x 1 l left | blmpop 0 2 l left
    blmpop 0 {LARGEST} l left | blmpop 0 1 l left count 0 | blmpop 0 1 l right count {LARGEST} | exists l
    bzpopmin z -1 | bzpopmin a z 0 | bzpopmax absent z 0 | bzmpop x 1 z middle | bzmpop x 1 z min
    bzmpop 0 2 absent z min count 5 | bzmpop .001 1 z max | multi | blpop l 0 | brpoplpush l l 0 | bzpopmin z 0 | exec
    """,
    # A transaction with a value that neither server can hold.
    f"multi | rpush l a | setrange a {LARGEST} 0 | exec",
    # What is a score, and how it is written.
    """
    zadd z 1e308 a 1e-308 b 123456789012345678 c 0.30000000000000004 d 1e15 e 1e17 f 1e21 g .5 h 5. i +3 j 1E2 k
    zadd z 4503599627370497 l 0.00001 m 1e-7 n -1234.5678 o Infinity p -INF q | zrange z 0 -1 withscores
    zadd z 1e400 x | zadd z '' x | zadd z ' 1' x | zadd z '1 ' x | zadd z 1e x | zadd z nan x | zadd z 1 x y y
    zscore z x | zincrby z 1e308 a | zincrby z -inf a | zadd z incr -inf p | zscore z a | zincrby new nan a | exists new
    zadd zero -0 b 0 a 0 c | zrange zero 0 -1 | zcount zero -0 0 | zcount zero (-0 1 | zadd zero ch 0 b
    """,
    # Scores for which Redis 7.2 chooses another notation or further digits, and the whole ones next to them.
    f"""
    zadd z {LARGEST} a 1e23 b 1.23456789012e19 c 0.0001234 d 1700000000.1234567 e {2**62} f -{2**62} g {2**53} h
    zscore z a | zscore z b | zscore z c | zscore z d | zscore z e | zmscore z f g h | zmpop 1 z max count 8
    """,
    # The options of ZADD.
    """
    zadd z xx 1 a | exists z | zadd z xx incr 1 a | zadd z nx xx 1 a | zadd z gt lt 1 a | zadd z nx gt 1 a
    zadd z incr 1 a 2 b | zadd z nx ch | zadd z ch 1 a 2 a 2 a | zadd z gt ch 1 a 3 a 0 b | zadd z lt incr 1 a
    zadd z gt incr 0 a | zadd z incr 0 a | zadd z nx incr 1 a | zadd z xx gt ch 9 a 9 c | zrange z 0 -1 withscores
    """,
    # Ranges, and options that do not go together.
    f"""
    zadd z 0 a 0 b 0 c 0 '' | set a 1 | zrange z - + bylex withscores | zrange z 0 1 byscore bylex
    zrange z 0 1 rev rev | zrange z 0 1 limit 0 -1 | zrange z 0 1 limit 0 1 | zrange z 0 1 byscore limit 0
    zrangebyscore z 0 1 rev | zrevrange z 0 1 byscore | zrangebylex z - + withscores | zrangestore d z 0 1 withscores
    zrangebyscore z 0 1 limit {LARGEST} {LARGEST} | zrangebyscore z 0 1 limit 1 {LARGEST}
    zrangebyscore z 0 1 limit -1 2 | zrangebyscore z 0 1 limit 1 -{LARGEST} | zrange z -{LARGEST} {LARGEST}
    zcount z (0 (0 | zcount z ((0 1 | zcount z [0 1 | zcount z 0 nan | zcount absent x y | zlexcount z [ [
    zlexcount z ( + | zlexcount z + - | zlexcount z - - | zlexcount z + + | zlexcount z (a (a | zlexcount a - +
    zlexcount a x y | zrangebylex a - + | zremrangebylex a - + | zrevrangebylex z + - limit 1 2
    zrangestore a absent 0 -1 | exists a | zrangestore z z 1 2 | zrange z 0 -1 | zpopmin z 0 | zpopmin z 1 1
    zmpop 0 z min | zmpop 2 z min | zmpop 1 z middle | zmpop 1 z min count 1 count 1 | zpopmax z {LARGEST}
    """,
    # Combinations of three inputs, of infinite scores, and into one of their inputs.
    f"""
    zadd x 1 a 2 b 3 c | zadd y 10 b 20 c | sadd s c d | zadd high inf a | zadd low -inf a | set a 1
    zunion 3 x y s withscores | zinter 3 x y s weights 2 3 4 withscores | zunion 2 high low withscores
    zinter 2 high low withscores | zunion 1 high weights 0 withscores | zinter 1 high weights 0 withscores
    zunion 2 x y weights 0 0 withscores | zunion 2 x y weights 1 | zunion 1 x weights nan | zunion 1 x aggregate
    zunion 1 x aggregate mean | zdiff 1 x weights 1 | zdiff 1 x aggregate min | zunionstore d 1 x withscores
    zunion 0 x | zunionstore d 0 x | zintercard 0 x | zunion 3 x y | zunion {LARGEST} x | zinter 2 absent a
    zintercard 1 x withscores | zintercard 1 x limit -1 | zintercard 2 x y limit 1 | zdiff 2 x x | zinter 2 x x
    expireat x 4102444800 | zunionstore x 3 x x y | expiretime x | zrange x 0 -1 withscores
    zinterstore a 2 x absent | exists a | zdiffstore s 2 s y | type s | zrange s 0 -1 withscores
    """,
]
RARE_CASES = [[shlex.split(form) for form in forms_of(case)] for case in CASES]
