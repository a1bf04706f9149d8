package shop;

import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.springframework.kafka.annotation.KafkaListener;
import org.springframework.stereotype.Component;

/** Works on the queue `mailers`, one job at a time. */
@Component
class Mailer {
    static final Logger log = LoggerFactory.getLogger(Mailer.class);

    /** Stands for your work, which must be safe to repeat. */
    @KafkaListener(topics = "mails", groupId = "mailers", containerFactory = "workers")
    void send(ConsumerRecord<String, String> job) throws Exception {
        log.info("sending {}", job.key());
        Work.pretend(job.value());
        log.info("sent {}", job.key());
    }
}
