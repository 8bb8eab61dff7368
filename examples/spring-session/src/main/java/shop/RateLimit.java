package shop;

import java.time.Duration;
import java.util.List;
import org.springframework.data.redis.core.StringRedisTemplate;
import org.springframework.data.redis.core.script.RedisScript;
import org.springframework.stereotype.Component;

/** Admits five requests of a client in the hour after its first one. */
@Component
class RateLimit {
    private static final int REQUESTS = 5;
    private static final Duration WINDOW = Duration.ofHours(1);

    // A script is one transaction, so a crash cannot leave a counter that never expires.
    private static final RedisScript<Long> COUNT = RedisScript.of("""
            local count = redis.call('INCR', KEYS[1])
            if count == 1 then redis.call('EXPIRE', KEYS[1], ARGV[1]) end
            return count
            """, Long.class);

    private final StringRedisTemplate redis;

    RateLimit(StringRedisTemplate redis) {
        this.redis = redis;
    }

    boolean admits(String client) {
        return redis.execute(COUNT, List.of("limit:" + client), Long.toString(WINDOW.toSeconds())) <= REQUESTS;
    }
}
