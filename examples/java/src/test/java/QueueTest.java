import static org.junit.jupiter.api.Assertions.assertEquals;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(60)
class QueueTest {
    @AutoClose Broker broker;

    @BeforeEach
    void startBroker() throws Exception {
        broker = new Broker();
    }

    @Test
    void failedJobIsRetriedInOrder() throws Exception {
        broker.run("topic", "create", "mails");
        broker.run("queue", "create", "mailers", "--topic", "mails", "--ordered");

        var writer = new StringSerializer();
        try (var producer = new KafkaProducer<>(broker.settings(), writer, writer)) {
            producer.send(new ProducerRecord<>("mails", "ann", "welcome")).get();
            producer.send(new ProducerRecord<>("mails", "ann", "invoice")).get();
        }

        var settings = broker.settings();
        settings.put("group.id", "mailers");
        settings.put("share.acknowledgement.mode", "explicit");
        settings.put("max.poll.records", "1");
        var reader = new StringDeserializer();
        var sent = new ArrayList<String>();
        try (var worker = new KafkaShareConsumer<>(settings, reader, reader)) {
            worker.subscribe(List.of("mails"));
            while (sent.size() < 2) {
                for (var job : worker.poll(Duration.ofSeconds(1))) {
                    int attempt = job.deliveryCount().orElseThrow();
                    System.out.println(job.value() + ", attempt " + attempt);
                    if (job.value().equals("welcome") && attempt == 1) {
                        worker.acknowledge(job, AcknowledgeType.RELEASE);
                    } else {
                        sent.add(job.value());
                        worker.acknowledge(job, AcknowledgeType.ACCEPT);
                    }
                }
            }
        }

        assertEquals(List.of("welcome", "invoice"), sent);
    }
}
