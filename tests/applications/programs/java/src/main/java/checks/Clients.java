package checks;

import static checks.Checks.PREFIX;
import static checks.Checks.expect;

import io.lettuce.core.LettuceFutures;
import io.lettuce.core.RedisFuture;
import io.lettuce.core.ScanArgs;
import io.lettuce.core.ScanIterator;
import io.lettuce.core.ScriptOutputType;
import io.lettuce.core.SetArgs;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import redis.clients.jedis.DefaultJedisClientConfig;
import redis.clients.jedis.params.SetParams;

class Clients {
    static final String TEXT = PREFIX + "text";
    static final String COUNT = PREFIX + "count";
    static final String HASH = PREFIX + "hash";
    static final String SET = PREFIX + "set";
    static final Map<String, String> FIELDS = Map.of("a", "1", "b", "Olá");
    static final Set<String> MANY =
            IntStream.range(0, 250).mapToObj(i -> PREFIX + "many:" + i).collect(Collectors.toSet());
    static final String ADD = "return redis.call('INCRBY', KEYS[1], ARGV[1]) -- " + PREFIX;

    static void jedis() {
        // Its default timeout of two seconds would judge the machine's speed.
        var config = DefaultJedisClientConfig.builder().password(Checks.PASSWORD).timeoutMillis(30_000).build();
        var client = redis.clients.jedis.RedisClient.builder()
                .hostAndPort(Checks.HOST, Checks.PORT).clientConfig(config).build();
        client.set(TEXT, "Olá", SetParams.setParams().ex(3600));
        expect(client.get(TEXT), "Olá");
        expect(client.ttl(TEXT) > 3000, true);
        expect(client.get(PREFIX + "absent"), null);

        client.hset(HASH, FIELDS);
        expect(client.hgetAll(HASH), FIELDS);
        client.sadd(SET, "a", "a");
        expect(client.smembers(SET), Set.of("a"));

        try (var pipeline = client.pipelined()) {
            MANY.forEach(key -> pipeline.set(key, "x"));
        }
        expect(client.scanIteration(20, PREFIX + "many:*").collect(new HashSet<>()), MANY);

        for (boolean disturbed : List.of(false, true)) {
            try (var transaction = client.transaction(false)) {
                transaction.watch(COUNT);
                if (disturbed) {
                    client.incrBy(COUNT, 10);
                }
                transaction.multi();
                transaction.incr(COUNT);
                expect(transaction.exec(), disturbed ? null : List.of(1L));
            }
        }
        expect(client.evalsha(client.scriptLoad(ADD), List.of(COUNT), List.of("100")), 111L);
    }

    static void lettuce() {
        var connections = io.lettuce.core.RedisClient.create(Checks.URL);
        var client = connections.connect().sync();
        var other = connections.connect();
        client.set(TEXT, "Olá", SetArgs.Builder.ex(3600));
        expect(client.get(TEXT), "Olá");
        expect(client.ttl(TEXT) > 3000, true);
        expect(client.get(PREFIX + "absent"), null);

        client.hset(HASH, FIELDS);
        expect(client.hgetall(HASH), FIELDS);
        client.sadd(SET, "a", "a");
        expect(client.smembers(SET), Set.of("a"));

        var writes = MANY.stream().map(key -> other.async().set(key, "x")).toArray(RedisFuture[]::new);
        expect(LettuceFutures.awaitAll(Duration.ofMinutes(1), writes), true);
        var keys = ScanIterator.scan(client, ScanArgs.Builder.matches(PREFIX + "many:*").limit(20));
        expect(keys.stream().collect(Collectors.toSet()), MANY);

        for (boolean disturbed : List.of(false, true)) {
            client.watch(COUNT);
            if (disturbed) {
                other.sync().incrby(COUNT, 10);
            }
            client.multi();
            client.incr(COUNT);
            expect(client.exec().wasDiscarded(), disturbed);
        }
        Long sum = client.evalsha(client.scriptLoad(ADD), ScriptOutputType.INTEGER, new String[] {COUNT}, "100");
        expect(sum, 111L);
    }
}
