package shop;

import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpSession;
import java.util.ArrayList;
import java.util.List;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.http.HttpStatus;
import org.springframework.http.ResponseEntity;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RequestParam;
import org.springframework.web.bind.annotation.RestController;
import org.springframework.web.bind.annotation.SessionAttribute;

/** A cart in the session, and a limit on guessing coupons. */
@SpringBootApplication
@RestController
public class Shop {
    private final RateLimit guesses;

    Shop(RateLimit guesses) {
        this.guesses = guesses;
    }

    @GetMapping("/cart")
    List<String> cart(@SessionAttribute(required = false) List<String> cart) {
        return cart == null ? List.of() : cart;
    }

    @PostMapping("/cart")
    List<String> add(
            @RequestParam String item, @SessionAttribute(required = false) List<String> cart, HttpSession session) {
        var items = new ArrayList<>(cart(cart));
        items.add(item);
        session.setAttribute("cart", items);
        return items;
    }

    @PostMapping("/coupon")
    ResponseEntity<String> coupon(@RequestParam String code, HttpServletRequest request) {
        if (!guesses.admits(request.getRemoteAddr())) {
            return ResponseEntity.status(HttpStatus.TOO_MANY_REQUESTS).body("Too many tries. Come back in an hour.\n");
        }
        if (!code.equals("OLA")) {
            return ResponseEntity.status(HttpStatus.NOT_FOUND).body("There is no such coupon.\n");
        }
        return ResponseEntity.ok("10% off.\n");
    }

    public static void main(String[] arguments) {
        SpringApplication.run(Shop.class, arguments);
    }
}
