package checks;

import java.util.Map;
import java.util.Objects;

/** Runs the check that the argument names. tests/applications/endpoint.py describes the environment. */
public class Checks {
    static final String HOST = System.getenv("REDIS_HOST");
    static final int PORT = Integer.parseInt(System.getenv("REDIS_PORT"));
    static final String PASSWORD = System.getenv("REDIS_PASSWORD");
    static final String URL = System.getenv("REDIS_URL");
    static final int WORKER_PORT = Integer.parseInt(System.getenv("REDIS_WORKER_PORT"));
    static final String WORKER_URL = System.getenv("REDIS_WORKER_URL");
    static final String PREFIX = System.getenv("KEY_PREFIX");

    static void expect(Object got, Object wanted) {
        if (!Objects.equals(got, wanted)) {
            throw new AssertionError("got " + got + ", wanted " + wanted);
        }
    }

    public static void main(String[] arguments) {
        Map<String, Runnable> checks = Map.of(
                "jedis", Clients::jedis,
                "lettuce", Clients::lettuce,
                "spring-cache", Spring::cache,
                "spring-redis-template", Spring::template,
                "spring-session", Spring::session,
                "spring-indexed-session", IndexedSessions::check,
                "redisson", RedissonObjects::check);
        try {
            checks.get(arguments[0]).run();
        } catch (Throwable failure) {
            failure.printStackTrace();
            System.exit(1);
        }
        System.out.println("passed " + arguments[0]);
        System.exit(0);
    }
}
