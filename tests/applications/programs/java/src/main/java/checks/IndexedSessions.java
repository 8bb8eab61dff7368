package checks;

import static checks.Checks.PREFIX;
import static checks.Checks.expect;
import static org.springframework.session.FindByIndexNameSessionRepository.PRINCIPAL_NAME_INDEX_NAME;

import java.time.Duration;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.context.event.EventListener;
import org.springframework.session.FindByIndexNameSessionRepository;
import org.springframework.session.Session;
import org.springframework.session.data.redis.config.annotation.web.http.EnableRedisIndexedHttpSession;
import org.springframework.session.events.AbstractSessionEvent;

/** One instance of an application changes sessions. Another learns of it from keyspace notifications. */
@EnableAutoConfiguration
@EnableRedisIndexedHttpSession(redisNamespace = "${KEY_PREFIX}session")
public class IndexedSessions {
    final Set<String> events = ConcurrentHashMap.newKeySet();

    @EventListener
    void note(AbstractSessionEvent event) {
        events.add(event.getClass().getSimpleName() + " " + event.getSessionId());
    }

    static <S extends Session> String logIn(FindByIndexNameSessionRepository<S> sessions, Duration lifetime) {
        S session = sessions.createSession();
        session.setAttribute(PRINCIPAL_NAME_INDEX_NAME, PREFIX + "ana");
        session.setMaxInactiveInterval(lifetime);
        sessions.save(session);
        return session.getId();
    }

    static void check() {
        var writer = SpringApplication.run(IndexedSessions.class, "--spring.data.redis.url=" + Checks.URL);
        var listener = SpringApplication.run(IndexedSessions.class, "--spring.data.redis.url=" + Checks.WORKER_URL);
        FindByIndexNameSessionRepository<?> sessions = writer.getBean(FindByIndexNameSessionRepository.class);
        var events = listener.getBean(IndexedSessions.class).events;

        String phone = logIn(sessions, Duration.ofHours(1)), laptop = logIn(sessions, Duration.ofHours(1));
        expect(sessions.findByPrincipalName(PREFIX + "ana").keySet(), Set.of(phone, laptop));
        Spring.await(() -> events.contains("SessionCreatedEvent " + phone));
        sessions.deleteById(phone);
        Spring.await(() -> events.contains("SessionDeletedEvent " + phone));

        String kiosk = logIn(sessions, Duration.ofSeconds(2));
        Spring.await(() -> events.contains("SessionExpiredEvent " + kiosk));
        expect(sessions.findByPrincipalName(PREFIX + "ana").keySet(), Set.of(laptop));
    }
}
