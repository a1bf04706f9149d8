package shop;

import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.context.annotation.Bean;
import org.springframework.context.event.EventListener;
import org.springframework.kafka.config.ShareKafkaListenerContainerFactory;
import org.springframework.kafka.core.DefaultShareConsumerFactory;
import org.springframework.kafka.core.KafkaAdmin;
import org.springframework.kafka.event.ConsumerStoppedEvent;
import org.springframework.kafka.listener.DefaultErrorHandler;
import org.springframework.util.backoff.FixedBackOff;

@SpringBootApplication
public class Shop {
    static void main(String[] arguments) {
        SpringApplication.run(Shop.class, arguments);
    }

    /** Spring's default would skip an order after ten failures, and after some errors at once. */
    @Bean
    DefaultErrorHandler retryOrders() {
        var handler = new DefaultErrorHandler(new FixedBackOff(1000, FixedBackOff.UNLIMITED_ATTEMPTS));
        handler.setClassifications(Map.of(), true);
        handler.setRetryListeners((order, error, attempt) ->
                Billing.log.warn("cannot bill {}", order.key(), error));
        return handler;
    }

    @Bean
    ShareKafkaListenerContainerFactory<String, String> workers(
            KafkaAdmin admin, @Value("${shop.lock}") Duration lock) {
        // Only the connection: a share consumer refuses some settings of a consumer.
        var settings = new HashMap<>(admin.getConfigurationProperties());
        // The locks of further jobs would run out while they wait.
        settings.put("max.poll.records", 1);
        settings.put("share.acquire.mode", "record_limit");
        var workers = new ShareKafkaListenerContainerFactory<>(new DefaultShareConsumerFactory<>(
                settings, StringDeserializer::new, StringDeserializer::new));
        workers.getContainerProperties().setShareAutoRenewLocks(true);
        workers.getContainerProperties().setShareAcknowledgmentTimeout(lock);
        workers.getContainerProperties().setShutdownTimeout(25_000);
        // Spring's default would reject a job at its first failure.
        workers.setShareConsumerRecordRecoverer((job, error) -> {
            Mailer.log.warn("job {} has failed", job.key(), error);
            return error.getCause() instanceof Work.InvalidRecord
                    ? AcknowledgeType.REJECT
                    : AcknowledgeType.RELEASE;
        });
        return workers;
    }

    /** Ends the service if a listener has given up, as after a refused login. */
    @EventListener
    void stopped(ConsumerStoppedEvent event) {
        if (event.getReason() != ConsumerStoppedEvent.Reason.NORMAL) {
            // The shutdown waits for the listener's thread, which runs this method.
            new Thread(() -> System.exit(1)).start();
        }
    }
}
