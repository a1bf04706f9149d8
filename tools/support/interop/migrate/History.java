import java.nio.charset.StandardCharsets;
import java.util.*;
import java.util.concurrent.Future;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.acl.*;
import org.apache.kafka.common.quota.*;
import org.apache.kafka.common.resource.*;

/** The topics, groups and rights that Kafka has before the migration begins. */
final class History {
    static final int ACCOUNTS_PARTITIONS = 6;
    static final TopicPartition FIRST_ORDERS = new TopicPartition("orders", 0);
    static final OffsetAndMetadata AUDITED = new OffsetAndMetadata(70, "audited");

    /** Returns a producer whose transaction is still open. */
    static KafkaProducer<String, String> fill(Cluster kafka, short replicas) throws Exception {
        var compacted = Map.of("cleanup.policy", "compact", "segment.ms", "1000", "min.cleanable.dirty.ratio", "0");
        kafka.admin.createTopics(List.of(
            new NewTopic("orders", 3, replicas).configs(Map.of("retention.ms", "2592000000")),
            new NewTopic("stamped", 1, replicas).configs(Map.of("message.timestamp.type", "LogAppendTime")),
            new NewTopic("accounts", ACCOUNTS_PARTITIONS, replicas).configs(compacted),
            new NewTopic("ledger", 1, replicas).configs(compacted),
            new NewTopic("clicks", 2, replicas),
            new NewTopic("counts", 2, replicas))).all().get();
        fillOrders(kafka);
        var producer = kafka.producer("transactional.id", "history", "transaction.timeout.ms", 900_000);
        producer.initTransactions();
        for (int round = 0; round < 5; round++) {
            producer.beginTransaction();
            for (int number = 0; number < 9; number++) {
                producer.send(record("orders", number % 3, "order", "transaction " + round + "." + number));
                producer.send(record("ledger", 0, "entry-" + number, round + "." + number));
            }
            producer.flush();
            if (round % 2 == 1) producer.commitTransaction(); else producer.abortTransaction();
        }
        fillAccounts(kafka);
        kafka.admin.alterConsumerGroupOffsets("audit", Map.of(FIRST_ORDERS, AUDITED)).all().get();
        producer.beginTransaction();
        producer.send(record("orders", 1, "order", "open")).get();
        return producer;
    }

    /** The log start lies inside of a batch. */
    private static void fillOrders(Cluster kafka) throws Exception {
        var sent = new ArrayList<Future<?>>();
        for (String codec : List.of("none", "gzip", "snappy", "lz4", "zstd")) {
            try (var producer = kafka.producer("compression.type", codec, "linger.ms", 200)) {
                for (int number = 0; number < 300; number++) {
                    sent.add(producer.send(record("orders", number % 3, "order-" + number, codec + " " + number)));
                }
                sent.add(producer.send(record("stamped", 0, null, codec + "x".repeat(900_000))));
            }
        }
        for (var result : sent) result.get();
        kafka.admin.deleteRecords(Map.of(FIRST_ORDERS, RecordsToDelete.beforeOffset(40))).all().get();
    }

    /** Returns when Kafka has compacted both topics, so that their logs have gaps. */
    private static void fillAccounts(Cluster kafka) throws Exception {
        try (var producer = kafka.producer()) {
            for (int round = 0; round < 4; round++) {
                for (int number = 0; number < 60; number++) {
                    // The keys of the second round are never replaced.
                    String key = (round == 1 ? "kept-" : "account-") + number;
                    String value = round == 3 && number % 7 == 0 ? null : round + "." + number;
                    producer.send(record("accounts", number % ACCOUNTS_PARTITIONS, key, value));
                }
                producer.flush();
            }
            // Only a later record closes a segment.
            Thread.sleep(1100);
            appendAccounts(producer, "closing");
            producer.send(record("ledger", 0, "closing", "closing")).get();
        }
        Cluster.until("Kafka compacts", () -> kafka.read("accounts", "read_uncommitted").size() == 120 + ACCOUNTS_PARTITIONS);
    }

    static void appendAccounts(KafkaProducer<String, String> producer, String name) throws Exception {
        for (int partition = 0; partition < ACCOUNTS_PARTITIONS; partition++) {
            producer.send(record("accounts", partition, name + "-" + partition, name)).get();
        }
    }

    static ProducerRecord<String, String> record(String topic, Integer partition, String key, String value) {
        var record = new ProducerRecord<>(topic, partition, key, value);
        record.headers().add("trace", "é".getBytes(StandardCharsets.UTF_8));
        return record;
    }

    /** Adds the copier's user, with the rights that the page lists and a quota below its first fetches. */
    static void secure(Cluster kafka, String password) throws Exception {
        var credential = new ScramCredentialInfo(ScramMechanism.SCRAM_SHA_512, 4096);
        kafka.admin.alterUserScramCredentials(List.of(new UserScramCredentialUpsertion("migrate", credential, password))).all().get();
        kafka.admin.createAcls(List.of(
            allow("migrate", ResourceType.TOPIC, "*", AclOperation.READ),
            allow("migrate", ResourceType.TOPIC, "*", AclOperation.DESCRIBE_CONFIGS),
            allow("migrate", ResourceType.GROUP, "*", AclOperation.DESCRIBE),
            allow("migrate", ResourceType.CLUSTER, "kafka-cluster", AclOperation.DESCRIBE),
            allow("migrate", ResourceType.CLUSTER, "kafka-cluster", AclOperation.DESCRIBE_CONFIGS),
            allow("billing", ResourceType.TOPIC, "orders", AclOperation.READ))).all().get();
        var limits = List.of(new ClientQuotaAlteration.Op("consumer_byte_rate", 500_000.0),
            new ClientQuotaAlteration.Op("controller_mutation_rate", 10.0));
        var user = new ClientQuotaEntity(Map.of(ClientQuotaEntity.USER, "migrate"));
        kafka.admin.alterClientQuotas(List.of(new ClientQuotaAlteration(user, limits))).all().get();
    }

    private static AclBinding allow(String user, ResourceType type, String name, AclOperation operation) {
        return new AclBinding(new ResourcePattern(type, name, PatternType.LITERAL),
            new AccessControlEntry("User:" + user, "*", operation, AclPermissionType.ALLOW));
    }
}
