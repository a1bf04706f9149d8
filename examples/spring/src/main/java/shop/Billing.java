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
    static final Logger log = LoggerFactory.getLogger(Billing.class);
    private final KafkaTemplate<String, String> kafka;

    Billing(KafkaTemplate<String, String> kafka) {
        this.kafka = kafka;
    }

    @KafkaListener(topics = "orders", groupId = "billing")
    void process(ConsumerRecord<String, String> order) throws Exception {
        String topic = "mails";
        try {
            bill(order);
        } catch (Work.InvalidRecord error) {
            log.error("setting aside {}", order.key(), error);
            topic = "invalid-orders";
        }
        // Throws if the mail is not stored, so that its order is not committed.
        kafka.send(topic, order.key(), order.value()).get();
    }

    /** Stands for your work, which must be safe to repeat. */
    private void bill(ConsumerRecord<String, String> order) throws Exception {
        Work.pretend(order.value());
        log.info("billed {}", order.key());
    }
}
