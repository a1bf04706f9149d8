import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Future;
import org.apache.kafka.clients.consumer.CommitFailedException;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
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
        settings.put("max.poll.records", "100");
        var reader = new StringDeserializer();
        var writer = new StringSerializer();
        try (var consumer = new KafkaConsumer<>(settings, reader, reader);
                var producer = new KafkaProducer<>(Shop.settings(), writer, writer)) {
            consumer.subscribe(List.of("orders"));
            while (!Shop.stopping) {
                var mails = new ArrayList<Future<?>>();
                for (var order : consumer.poll(Duration.ofSeconds(1))) {
                    bill(order);
                    mails.add(producer.send(new ProducerRecord<>("mails", order.key(), order.value())));
                }
                // Throws if a mail is not stored, so that its order is not committed.
                for (var mail : mails) {
                    mail.get();
                }
                try {
                    if (!mails.isEmpty()) {
                        consumer.commitSync();
                    }
                } catch (CommitFailedException | RebalanceInProgressException | TimeoutException error) {
                    log.warn("these orders may be billed again", error);
                }
            }
        }
    }

    /** Stands for your work, which must be safe to repeat. */
    private static void bill(ConsumerRecord<String, String> order) throws InterruptedException {
        Thread.sleep(20);
        log.info("billed {}", order.key());
    }
}
