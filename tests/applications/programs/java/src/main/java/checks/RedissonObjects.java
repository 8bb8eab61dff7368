package checks;

import static checks.Checks.PREFIX;
import static checks.Checks.expect;
import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static java.util.concurrent.TimeUnit.SECONDS;

import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import org.redisson.Redisson;
import org.redisson.api.RateType;
import org.redisson.api.RedissonClient;
import org.redisson.config.Config;

/** Two clients wait for each other through Redisson's objects. */
class RedissonObjects {
    static RedissonClient connect(int port) {
        var config = new Config().setPassword(Checks.PASSWORD);
        config.useSingleServer().setAddress("redis://" + Checks.HOST + ":" + port).setTimeout(60_000);
        return Redisson.create(config);
    }

    static <T> T result(CompletionStage<T> stage) {
        return stage.toCompletableFuture().orTimeout(60, SECONDS).join();
    }

    static void locks(RedissonClient first, RedissonClient second) {
        var held = first.getLock(PREFIX + "lock");
        held.lock(600, SECONDS);
        expect(second.getLock(PREFIX + "lock").tryLock(), false);
        var taken = second.getLock(PREFIX + "lock").lockAsync();
        held.unlock();
        result(taken);
        expect(held.tryLock(), false);

        var permit = second.getSemaphore(PREFIX + "semaphore").acquireAsync();
        first.getSemaphore(PREFIX + "semaphore").release();
        result(permit);
        expect(first.getSemaphore(PREFIX + "semaphore").availablePermits(), 0);
    }

    static void messages(RedissonClient first, RedissonClient second) {
        var taken = second.<String>getBlockingQueue(PREFIX + "queue").takeAsync();
        first.getBlockingQueue(PREFIX + "queue").add("Olá");
        expect(result(taken), "Olá");

        first.getDelayedQueue(first.getBlockingQueue(PREFIX + "queue")).offer("late", 200, MILLISECONDS);
        expect(result(second.getBlockingQueue(PREFIX + "queue").takeAsync()), "late");

        var heard = new CompletableFuture<String>();
        second.getTopic(PREFIX + "topic").addListener(String.class, (channel, message) -> heard.complete(message));
        first.getTopic(PREFIX + "topic").publish("news");
        expect(result(heard), "news");
    }

    static void data(RedissonClient first, RedissonClient second) {
        first.getMapCache(PREFIX + "cache").put("short", 1, 100, MILLISECONDS);
        first.getMapCache(PREFIX + "cache").put("long", 2, 600, SECONDS);
        Spring.await(() -> second.getMapCache(PREFIX + "cache").get("short") == null);
        expect(second.getMapCache(PREFIX + "cache").get("long"), 2);

        first.getRateLimiter(PREFIX + "limit").trySetRate(RateType.OVERALL, 2, Duration.ofHours(1));
        expect(first.getRateLimiter(PREFIX + "limit").tryAcquire(2), true);
        expect(second.getRateLimiter(PREFIX + "limit").tryAcquire(), false);
    }

    static void check() {
        RedissonClient first = connect(Checks.PORT), second = connect(Checks.WORKER_PORT);
        locks(first, second);
        messages(first, second);
        data(first, second);
    }
}
