package shop;

import java.io.IOException;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.springframework.kafka.annotation.KafkaListener;
import org.springframework.stereotype.Component;

/** Works on the queue `mailers`, one job at a time. */
@Component
class Mailer {
    static final Logger log = LoggerFactory.getLogger(Mailer.class);

    /** Stands for your work, which must be safe to repeat. Here the value is its duration. */
    @KafkaListener(topics = "mails", groupId = "mailers", containerFactory = "workers")
    void send(ConsumerRecord<String, String> job) throws IOException, InterruptedException {
        log.info("sending {}", job.key());
        if ("busy".equals(job.value())) {
            throw new IOException("the mail server is busy");
        }
        Thread.sleep(Math.round(Double.parseDouble(job.value()) * 1000));
        log.info("sent {}", job.key());
    }
}
