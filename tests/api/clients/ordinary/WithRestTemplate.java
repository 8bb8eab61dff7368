// `java -cp SPRING:JACKSON WithRestTemplate.java URL FOLDER`: see ../test_ordinary_clients.py.
import java.net.URI;
import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
import java.time.OffsetDateTime;
import java.time.ZoneOffset;
import java.util.List;
import java.util.Map;
import org.springframework.web.client.RestTemplate;

public class WithRestTemplate {
  public record Put(String key, String value, Integer ttl) {}

  public record Touch(String op, String key, Integer ttl, String expiresAt, String ifMatch) {}

  public static void main(String[] arguments) throws Exception {
    String root = arguments[0];
    String folder = arguments[1];
    RestTemplate rest = new RestTemplate();
    rest.put(root + "/store", new Put(folder + "/1", "Ol\u00e1", null));
    rest.put(root + "/store/{key}", "Ol\u00e1", folder + "/2");
    OffsetDateTime expiry = OffsetDateTime.of(2099, 6, 1, 13, 0, 0, 0, ZoneOffset.ofHours(1));
    Touch touch = new Touch("touch", folder + "/2", null, expiry.toString(), null);
    rest.postForObject(root + "/batch", Map.of("operations", List.of(touch)), Map.class);
    URI list = URI.create(root + "/store?prefix=" + URLEncoder.encode(folder + "/", StandardCharsets.UTF_8));
    System.out.write(rest.getForObject(list, byte[].class));
    System.out.flush();
  }
}
