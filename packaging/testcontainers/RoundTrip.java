import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.testcontainers.containers.GenericContainer;
import org.testcontainers.kafka.ConfluentKafkaContainer;
import org.testcontainers.kafka.KafkaContainer;
import org.testcontainers.utility.DockerImageName;

/** Publishes a record, and reads it in a group, with both classes of Testcontainers' module. */
public class RoundTrip {
    public static void main(String[] arguments) throws Exception {
        var image = DockerImageName.parse("thalweg-testcontainers");
        try (var kafka = new KafkaContainer(image.asCompatibleSubstituteFor("apache/kafka"))) {
            kafka.start();
            check(kafka, kafka.getBootstrapServers());
        }
        try (var kafka = new ConfluentKafkaContainer(image.asCompatibleSubstituteFor("confluentinc/cp-kafka"))) {
            kafka.start();
            check(kafka, kafka.getBootstrapServers());
        }
    }

    private static void check(GenericContainer<?> container, String brokers) throws Exception {
        Map<String, Object> settings = Map.of("bootstrap.servers", brokers, "group.id", "billing", "auto.offset.reset", "earliest");
        try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
                var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            producer.send(new ProducerRecord<>("orders", "tea")).get();
            consumer.subscribe(List.of("orders"));
            var records = consumer.poll(Duration.ofMinutes(1));
            if (records.count() != 1 || !records.iterator().next().value().equals("tea")) {
                throw new AssertionError("the group has not read the record:\n" + container.getLogs());
            }
            consumer.commitSync();
        }
        System.out.println("ok: Java's " + container.getClass().getSimpleName());
    }
}
