import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;

/** A worker of workers.sh with Kafka's share consumer: ShareWorker BROKERS QUEUE. Any exception ends it, which fails the run. */
public class ShareWorker {
    public static void main(String[] arguments) throws InterruptedException {
        Map<String, Object> settings = Map.of("bootstrap.servers", arguments[0], "group.id", arguments[1],
                "share.acknowledgement.mode", "explicit", "max.poll.records", 5);
        try (var consumer = new KafkaShareConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(arguments[1]));
            while (true) {
                for (var record : consumer.poll(Duration.ofSeconds(1))) {
                    int attempt = record.deliveryCount().orElseThrow();
                    System.out.print(System.currentTimeMillis() + " java " + attempt + " " + record.value() + "\n");
                    Thread.sleep(20);
                    consumer.acknowledge(record, verdict(record.value(), attempt));
                }
            }
        }
    }

    private static AcknowledgeType verdict(String value, int attempt) {
        String plan = value.substring(value.lastIndexOf(':') + 1);
        return switch (plan.charAt(Math.min(attempt, plan.length()) - 1)) {
            case 'a' -> AcknowledgeType.ACCEPT;
            case 'x' -> AcknowledgeType.REJECT;
            default -> AcknowledgeType.RELEASE;
        };
    }
}
