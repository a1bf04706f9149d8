package shop;

import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.springframework.kafka.annotation.KafkaListener;
import org.springframework.kafka.core.KafkaTemplate;
import org.springframework.stereotype.Component;

/** Bills each order, and publishes a mail for it. The producer is idempotent by default. */
@Component
class Billing {
    private static final Logger log = LoggerFactory.getLogger(Billing.class);
    private final KafkaTemplate<String, String> kafka;

    Billing(KafkaTemplate<String, String> kafka) {
        this.kafka = kafka;
    }

    @KafkaListener(topics = "orders", groupId = "billing")
    void bill(ConsumerRecord<String, String> order) throws Exception {
        Thread.sleep(20); // Stands for your work, which must be safe to repeat.
        log.info("billed {}", order.key());
        // Throws if the mail is not stored, so that its order is not committed.
        kafka.send("mails", order.key(), order.value()).get();
    }
}
