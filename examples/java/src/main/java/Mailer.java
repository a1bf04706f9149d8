import static java.util.concurrent.TimeUnit.MILLISECONDS;

import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeoutException;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.consumer.ShareConsumer;
import org.apache.kafka.common.errors.RetriableException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Works on the queue `mailers`, one job at a time. */
final class Mailer {
    private static final Logger log = LoggerFactory.getLogger(Mailer.class);

    static void run() throws Exception {
        var settings = Shop.settings();
        settings.put("group.id", "mailers");
        settings.put("share.acknowledgement.mode", "explicit");
        // The locks of further jobs would run out while they wait.
        settings.put("max.poll.records", "1");
        settings.put("share.acquire.mode", "record_limit");
        var reader = new StringDeserializer();
        try (var worker = new KafkaShareConsumer<>(settings, reader, reader)) {
            worker.subscribe(List.of("mails"));
            while (!Shop.stopping) {
                for (var job : worker.poll(Duration.ofSeconds(1))) {
                    work(worker, job);
                }
            }
        }
    }

    /** Runs the job in another thread, and renews its lock meanwhile. */
    private static void work(ShareConsumer<String, String> worker, ConsumerRecord<String, String> job)
            throws Exception {
        var verdict = CompletableFuture.supplyAsync(() -> attempt(job));
        int interval = worker.acquisitionLockTimeoutMs().orElse(30_000) / 3;
        while (true) {
            try {
                worker.acknowledge(job, verdict.get(interval, MILLISECONDS));
                commit(worker);
                return;
            } catch (TimeoutException stillRunning) {
                worker.acknowledge(job, AcknowledgeType.RENEW);
                if (!commit(worker)) {
                    verdict.join();
                    return;
                }
                // The client takes the next acknowledgement only after it has returned the job again.
                worker.poll(Duration.ZERO);
            }
        }
    }

    /** Sends the acknowledgement, and returns whether the broker has taken it. */
    private static boolean commit(ShareConsumer<String, String> worker) {
        Optional<? extends Exception> failure;
        try {
            failure = worker.commitSync().values().stream().flatMap(Optional::stream).findAny();
        } catch (RetriableException error) {
            failure = Optional.of(error);
        }
        failure.ifPresent(error -> log.warn("a job may run again: {}", error.toString()));
        return failure.isEmpty();
    }

    private static AcknowledgeType attempt(ConsumerRecord<String, String> job) {
        try {
            send(job.key(), job.value());
            return AcknowledgeType.ACCEPT;
        } catch (Work.InvalidRecord error) {
            log.error("rejecting {}", job.key(), error);
            return AcknowledgeType.REJECT;
        } catch (Exception error) {
            log.warn("releasing {}", job.key(), error);
            return AcknowledgeType.RELEASE;
        }
    }

    /** Stands for your work, which must be safe to repeat. */
    private static void send(String key, String value) throws Exception {
        log.info("sending {}", key);
        Work.pretend(value);
        log.info("sent {}", key);
    }
}
