package checks;

import static checks.Checks.PREFIX;
import static checks.Checks.expect;

import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BooleanSupplier;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.cache.CacheManager;
import org.springframework.cache.annotation.Cacheable;
import org.springframework.cache.annotation.EnableCaching;
import org.springframework.context.ApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.data.redis.cache.RedisCacheConfiguration;
import org.springframework.data.redis.cache.RedisCacheManager;
import org.springframework.data.redis.connection.RedisConnectionFactory;
import org.springframework.data.redis.core.RedisTemplate;
import org.springframework.data.redis.core.ScanOptions;
import org.springframework.session.Session;
import org.springframework.session.SessionRepository;
import org.springframework.session.data.redis.RedisSessionRepository;

@EnableAutoConfiguration
@EnableCaching
public class Spring {
    public static class Prices {
        private int lookups;

        @Cacheable("prices")
        public String of(String item) {
            return item + " " + ++lookups;
        }
    }

    @Bean
    Prices prices() {
        return new Prices();
    }

    @Bean
    CacheManager cacheManager(RedisConnectionFactory connections) {
        var defaults = RedisCacheConfiguration.defaultCacheConfig()
                .prefixCacheNameWith(PREFIX).entryTtl(Duration.ofHours(1));
        return RedisCacheManager.builder(connections).cacheDefaults(defaults).build();
    }

    static ApplicationContext start() {
        return SpringApplication.run(Spring.class, "--spring.data.redis.url=" + Checks.URL);
    }

    @SuppressWarnings("unchecked")
    static <K> RedisTemplate<K, Object> defaultTemplate(ApplicationContext context) {
        return context.getBean("redisTemplate", RedisTemplate.class);
    }

    /** Spring Cache does not wait for the answers to its writes. */
    static void await(BooleanSupplier condition) {
        var deadline = Instant.now().plusSeconds(30);
        while (!condition.getAsBoolean()) {
            expect(Instant.now().isBefore(deadline), true);
            LockSupport.parkNanos(10_000_000);
        }
    }

    static void cache() {
        var context = start();
        var prices = context.getBean(Prices.class);
        var cache = context.getBean(CacheManager.class).getCache("prices");
        expect(List.of(prices.of("café"), prices.of("chá")), List.of("café 1", "chá 2"));
        await(() -> cache.get("café") != null && cache.get("chá") != null);
        expect(prices.of("café"), "café 1");
        expect(cache.putIfAbsent("chá", "other").get(), "chá 2");
        cache.evict("café");
        await(() -> cache.get("café") == null);
        expect(prices.of("chá"), "chá 2");
        cache.clear();
        await(() -> cache.get("chá") == null);
        expect(prices.of("chá"), "chá 3");
    }

    /** Its keys are serialized Java objects, which are not text. */
    static void template() {
        RedisTemplate<Object, Object> template = defaultTemplate(start());
        var values = template.opsForValue();
        expect(values.setIfAbsent(PREFIX + "order", List.of(1, 2), Duration.ofHours(1)), true);
        expect(values.setIfAbsent(PREFIX + "order", List.of(3)), false);
        template.rename(PREFIX + "order", PREFIX + "paid");
        expect(values.get(PREFIX + "paid"), List.of(1, 2));
        expect(template.getExpire(PREFIX + "paid") > 3000, true);
        template.opsForHash().putAll(PREFIX + "hash", Map.of(1, "um", 2, "dois"));
        expect(template.opsForHash().entries(PREFIX + "hash"), Map.of(1, "um", 2, "dois"));
        template.opsForSet().add(PREFIX + "set", 1, 1, 2);
        expect(template.opsForSet().members(PREFIX + "set"), Set.of(1, 2));

        Set<Object> keys = Set.of(PREFIX + "paid", PREFIX + "hash", PREFIX + "set");
        try (var found = template.scan(ScanOptions.scanOptions().match("*" + PREFIX + "*").count(1000).build())) {
            expect(Set.copyOf(found.stream().toList()), keys);
        }
        expect(template.delete(keys), 3L);
    }

    static void session() {
        RedisTemplate<String, Object> template = defaultTemplate(start());
        template.setKeySerializer(template.getStringSerializer());
        template.setHashKeySerializer(template.getStringSerializer());
        useSessions(new RedisSessionRepository(template), template);
    }

    static <S extends Session> void useSessions(SessionRepository<S> sessions, RedisTemplate<String, Object> template) {
        S created = sessions.createSession();
        created.setAttribute("user", "ana");
        created.setAttribute("step", 1);
        sessions.save(created);

        S loaded = sessions.findById(created.getId());
        loaded.removeAttribute("step");
        String afterLogin = loaded.changeSessionId();
        sessions.save(loaded);
        expect(sessions.findById(created.getId()), null);
        expect(sessions.findById(afterLogin).getAttributeNames(), Set.of("user"));
        expect(sessions.findById(afterLogin).getAttribute("user"), "ana");
        expect(template.getExpire("spring:session:sessions:" + afterLogin) > 1500, true);

        sessions.deleteById(afterLogin);
        expect(sessions.findById(afterLogin), null);
    }
}
