package shop;

import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.Assertions.assertEquals;

import java.io.IOException;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.boot.test.system.CapturedOutput;
import org.springframework.boot.test.system.OutputCaptureExtension;
import org.springframework.kafka.core.KafkaTemplate;
import org.springframework.test.annotation.DirtiesContext;
import org.springframework.test.context.DynamicPropertyRegistry;
import org.springframework.test.context.DynamicPropertySource;

@SpringBootTest(classes = Shop.class, properties = {
    "spring.main.banner-mode=off", "logging.pattern.console=%m%n", "logging.level.root=error",
    "logging.level.org.apache.kafka=error", "logging.level.shop.Mailer=info"})
@DirtiesContext
@ExtendWith(OutputCaptureExtension.class)
class ShopTest {
    /** Starts a broker that ends with the JVM. */
    @DynamicPropertySource
    static void startBroker(DynamicPropertyRegistry registry) throws Exception {
        String line = thalweg("serve", "--temporary", "--exit-with-parent").inputReader().readLine();
        String address = line.split(" ")[0];
        assertEquals(0, thalweg("topic", "create", "orders", "--broker", address).waitFor());
        assertEquals(0, thalweg("queue", "create", "mailers", "--topic", "mails", "--create-topics",
                "--broker", address).waitFor());
        registry.add("spring.kafka.bootstrap-servers", () -> address);
    }

    @Test
    void orderLeadsToAMail(@Autowired KafkaTemplate<String, String> kafka, CapturedOutput output) {
        kafka.send("orders", "ann", "0.1").join();
        await().atMost(Duration.ofMinutes(1)).until(() -> output.getOut().contains("sent ann"));
    }

    private static Process thalweg(String... arguments) throws IOException {
        var command = new ProcessBuilder(System.getenv().getOrDefault("THALWEG", "thalweg"));
        command.command().addAll(List.of(arguments));
        return command.redirectError(ProcessBuilder.Redirect.INHERIT).start();
    }
}
