import java.time.Duration;
import java.util.List;
import org.apache.kafka.clients.consumer.CommitFailedException;
import org.apache.kafka.clients.consumer.Consumer;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.Producer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.RebalanceInProgressException;
import org.apache.kafka.common.errors.TimeoutException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Bills each order, and publishes a mail for it. The producer is idempotent by default. */
final class Billing {
    private static final Logger log = LoggerFactory.getLogger(Billing.class);

    static void run() throws Exception {
        var settings = Shop.settings();
        settings.put("group.id", "billing");
        settings.put("auto.offset.reset", "earliest");
        settings.put("enable.auto.commit", "false");
        // All work between two polls must fit into this time, so each poll takes only one order.
        settings.put("max.poll.interval.ms", System.getenv().getOrDefault("MAX_POLL_INTERVAL_MS", "300000"));
        settings.put("max.poll.records", "1");
        var reader = new StringDeserializer();
        var writer = new StringSerializer();
        try (var consumer = new KafkaConsumer<>(settings, reader, reader);
                var producer = new KafkaProducer<>(Shop.settings(), writer, writer)) {
            consumer.subscribe(List.of("orders"));
            while (!Shop.stopping) {
                for (var order : consumer.poll(Duration.ofSeconds(1))) {
                    process(order, consumer, producer);
                }
            }
        }
    }

    private static void process(ConsumerRecord<String, String> order, Consumer<String, String> consumer,
            Producer<String, String> producer) throws Exception {
        String topic = "mails";
        try {
            bill(order);
        } catch (Work.InvalidRecord error) {
            log.error("setting aside {}", order.key(), error);
            topic = "invalid-orders";
        } catch (Exception error) {
            log.warn("cannot bill {}", order.key(), error);
            // The next poll returns the order again, and keeps this consumer in its group.
            consumer.seek(new TopicPartition(order.topic(), order.partition()), order.offset());
            Thread.sleep(1000);
            return;
        }
        // Throws if the mail is not stored, so that its order is not committed.
        producer.send(new ProducerRecord<>(topic, order.key(), order.value())).get();
        try {
            consumer.commitSync();
        } catch (CommitFailedException | RebalanceInProgressException | TimeoutException error) {
            log.warn("this order may be billed again", error);
        }
    }

    /** Stands for your work, which must be safe to repeat. */
    private static void bill(ConsumerRecord<String, String> order) throws Exception {
        Work.pretend(order.value());
        log.info("billed {}", order.key());
    }
}
