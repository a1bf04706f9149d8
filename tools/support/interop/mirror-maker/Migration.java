import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;

import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.AlterConfigOp.OpType;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.NewPartitions;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.errors.UnknownTopicOrPartitionException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.kafka.storage.internals.log.LogConfig;

/**
 * The owner of the topics in `make mirror-maker`. The arguments are a step, and the addresses of Kafka and of Thalweg.
 *
 *   fill     creates topics, records and a group in Kafka
 *   check    waits until Thalweg has the same, then changes Kafka's side and waits again
 */
public final class Migration {
    /** Each topic with its settings. Those that a release of Kafka does not know are left out. */
    static final Map<String, String> TOPICS = new TreeMap<>(Map.of(
        "plain", "",
        "compacted", "cleanup.policy=compact flush.messages=10000 min.cleanable.dirty.ratio=0.01 delete.retention.ms=0",
        "both-policies", "cleanup.policy=delete,compact min.compaction.lag.ms=86400000 retention.ms=2592000000 flush.ms=0",
        "production", "min.insync.replicas=2 unclean.leader.election.enable=true flush.messages=1 retention.ms=-1",
        "large", "max.message.bytes=104857600 segment.bytes=2147483647 segment.index.bytes=1024 retention.bytes=-2",
        "once-tiered", "local.retention.ms=1000 local.retention.bytes=1000 remote.storage.enable=false remote.log.copy.disable=true",
        "recompressed", "compression.type=zstd compression.zstd.level=22 compression.lz4.level=17 index.interval.bytes=0",
        "append-time", "message.timestamp.type=LogAppendTime message.timestamp.before.max.ms=0 segment.jitter.ms=1000",
        "throttled", "leader.replication.throttled.replicas=* follower.replication.throttled.replicas=0:1,1:1",
        "from-kafka-3", "message.format.version=2.8-IV1 message.downconversion.enable=false message.timestamp.difference.max.ms=86400000"));
    /** Sets every setting of Kafka's list to its default. */
    static final String ALL_SETTINGS = "all-settings";
    /** Is created while MirrorMaker runs. By default MirrorMaker leaves out a topic with this name. */
    static final String LATE = "late.replica";
    /** By default MirrorMaker leaves out a group with this name. */
    static final String GROUP = "connect-readers";
    static final int PARTITIONS = 2;
    static final int RECORDS = 200;
    static final Duration PATIENCE = Duration.ofMinutes(2);

    public static void main(String[] args) throws Exception {
        try (Cluster kafka = new Cluster(args[1]); Cluster thalweg = new Cluster(args[2])) {
            switch (args[0]) {
                case "fill" -> fill(kafka);
                case "check" -> check(kafka, thalweg);
                default -> throw new IllegalArgumentException(args[0]);
            }
        }
    }

    static void fill(Cluster kafka) throws Exception {
        for (var topic : TOPICS.entrySet()) {
            kafka.create(topic.getKey(), parse(topic.getValue()));
        }
        Map<String, String> defaults = new HashMap<>();
        LogConfig.configKeys().forEach((name, key) -> {
            if (!key.internalConfig) {
                defaults.put(name, ConfigDef.convertToString(key.defaultValue, key.type));
            }
        });
        kafka.create(ALL_SETTINGS, defaults);
        kafka.produce(firstTopics(), "first");
        kafka.commit(RECORDS / PARTITIONS);
    }

    static void check(Cluster kafka, Cluster thalweg) throws Exception {
        List<String> topics = firstTopics();
        awaitCopies("the first copy", topics, kafka, thalweg);

        kafka.alter("plain", "retention.ms=7776000000 flush.messages=500", "");
        kafka.alter("compacted", "flush.messages=20000 max.compaction.lag.ms=604800000", "delete.retention.ms");
        kafka.alter("both-policies", "cleanup.policy=compact retention.ms=7776000000", "flush.ms");
        kafka.alter("production", "min.insync.replicas=3", "flush.messages retention.ms");
        kafka.alter("once-tiered", "", "local.retention.ms local.retention.bytes");
        kafka.alter("from-kafka-3", "message.timestamp.before.max.ms=172800000", "message.timestamp.difference.max.ms");
        kafka.alter(ALL_SETTINGS, "", "segment.ms preallocate flush.messages message.format.version");
        kafka.admin.createPartitions(Map.of("plain", NewPartitions.increaseTo(PARTITIONS + 1))).all().get();
        kafka.create(LATE, parse("cleanup.policy=compact flush.messages=2"));
        topics.add(LATE);
        kafka.produce(topics, "second");
        kafka.commit(2 * RECORDS / PARTITIONS);
        awaitCopies("later changes", topics, kafka, thalweg);
    }

    static List<String> firstTopics() {
        List<String> topics = new ArrayList<>(TOPICS.keySet());
        topics.add(ALL_SETTINGS);
        return topics;
    }

    static Map<String, String> parse(String settings) {
        Map<String, String> parsed = new HashMap<>();
        for (String setting : settings.split(" ")) {
            String[] parts = setting.split("=");
            if (LogConfig.configKeys().containsKey(parts[0])) {
                parsed.put(parts[0], parts.length > 1 ? parts[1] : null);
            }
        }
        return parsed;
    }

    /** Ends the program if the clusters still differ at the deadline. */
    static void awaitCopies(String stage, List<String> topics, Cluster kafka, Cluster thalweg) throws Exception {
        Instant deadline = Instant.now().plus(PATIENCE);
        while (true) {
            Set<String> theirs = kafka.facts(topics);
            Set<String> ours = thalweg.facts(topics);
            if (theirs.equals(ours)) {
                System.out.printf("  %s: %d topics and a group agree in %d facts%n", stage, topics.size(), ours.size());
                return;
            }
            if (Instant.now().isAfter(deadline)) {
                theirs.stream().filter(it -> !ours.contains(it)).forEach(it -> System.out.println("  only Kafka: " + it));
                ours.stream().filter(it -> !theirs.contains(it)).forEach(it -> System.out.println("  only Thalweg: " + it));
                System.out.printf("  %s: FAILED after %d s%n", stage, PATIENCE.toSeconds());
                System.exit(1);
            }
            Thread.sleep(2_000);
        }
    }

    /** The clients of one of the two clusters. */
    static final class Cluster implements AutoCloseable {
        final Admin admin;
        private final String address;
        private final KafkaConsumer<String, String> consumer;

        Cluster(String address) {
            this.address = address;
            admin = Admin.create(Map.of("bootstrap.servers", address));
            consumer = new KafkaConsumer<>(
                Map.of("bootstrap.servers", address, "allow.auto.create.topics", false, "fetch.max.wait.ms", 10),
                new StringDeserializer(), new StringDeserializer());
        }

        void create(String topic, Map<String, String> settings) throws Exception {
            admin.createTopics(List.of(new NewTopic(topic, PARTITIONS, (short) 1).configs(settings))).all().get();
        }

        void alter(String topic, String set, String deleted) throws Exception {
            List<AlterConfigOp> changes = new ArrayList<>();
            parse(set).forEach((name, value) -> changes.add(new AlterConfigOp(new ConfigEntry(name, value), OpType.SET)));
            parse(deleted).forEach((name, value) -> changes.add(new AlterConfigOp(new ConfigEntry(name, value), OpType.DELETE)));
            admin.incrementalAlterConfigs(Map.of(new ConfigResource(ConfigResource.Type.TOPIC, topic), changes)).all().get();
        }

        /** Writes records with headers, some tombstones, and a record above the default size limit to the topic "large". */
        void produce(List<String> topics, String round) throws Exception {
            // With one replica, min.insync.replicas=2 must not hold up the source.
            Map<String, Object> settings = Map.of("bootstrap.servers", address, "acks", "1", "max.request.size", 4 << 20,
                "max.in.flight.requests.per.connection", 1);
            List<Future<?>> results = new ArrayList<>();
            try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
                for (String topic : topics) {
                    for (int number = 0; number < RECORDS; number++) {
                        String key = round + "-" + number;
                        String value = number % 50 == 49 ? null : key.repeat(topic.equals("large") && number == 0 ? 300_000 : 3);
                        var record = new ProducerRecord<>(topic, number % PARTITIONS, key, value);
                        record.headers().add("round", round.getBytes(StandardCharsets.UTF_8));
                        results.add(producer.send(record));
                    }
                }
            }
            for (Future<?> result : results) {
                result.get();
            }
        }

        void commit(long offset) throws Exception {
            admin.alterConsumerGroupOffsets(GROUP, Map.of(new TopicPartition("plain", 0), new OffsetAndMetadata(offset))).all().get();
        }

        /** All that a migration has to keep: the topics' own settings, the records of each partition, the group's offsets. */
        Set<String> facts(List<String> topics) throws Exception {
            Set<String> facts = new TreeSet<>();
            for (String topic : topics) {
                try {
                    addFacts(topic, facts);
                } catch (ExecutionException error) {
                    if (!(error.getCause() instanceof UnknownTopicOrPartitionException)) {
                        throw error;
                    }
                    facts.add(topic + " is missing at " + address);
                }
            }
            admin.listConsumerGroupOffsets(GROUP).partitionsToOffsetAndMetadata().get()
                .forEach((partition, committed) -> facts.add(GROUP + " is at " + committed.offset() + " in " + partition));
            return facts;
        }

        private void addFacts(String topic, Set<String> facts) throws Exception {
            var resource = new ConfigResource(ConfigResource.Type.TOPIC, topic);
            var config = admin.describeConfigs(List.of(resource)).all().get().get(resource);
            for (ConfigEntry entry : config.entries()) {
                // MirrorMaker also sets the defaults that Kafka keeps in its metadata.
                if (entry.source() == ConfigEntry.ConfigSource.DYNAMIC_TOPIC_CONFIG
                    || entry.source() == ConfigEntry.ConfigSource.DYNAMIC_DEFAULT_BROKER_CONFIG) {
                    facts.add(topic + " has " + entry.name() + "=" + entry.value());
                }
            }
            boolean keepsTimestamps = config.get("message.timestamp.type").value().equals("CreateTime");
            int partitions = admin.describeTopics(List.of(topic)).allTopicNames().get().get(topic).partitions().size();
            for (int index = 0; index < partitions; index++) {
                var partition = new TopicPartition(topic, index);
                List<String> records = read(partition).stream()
                    .map(it -> Arrays.asList(it.offset(), it.key(), it.value(), it.headers(), keepsTimestamps ? it.timestamp() : 0))
                    .map(Object::toString).toList();
                facts.add(partition + " has " + records.size() + " records with the hash " + records.hashCode());
            }
        }

        private List<ConsumerRecord<String, String>> read(TopicPartition partition) {
            List<ConsumerRecord<String, String>> records = new ArrayList<>();
            consumer.assign(List.of(partition));
            consumer.seek(partition, 0);
            long end = consumer.endOffsets(List.of(partition)).get(partition);
            Instant deadline = Instant.now().plus(PATIENCE);
            while (consumer.position(partition) < end) {
                if (Instant.now().isAfter(deadline)) {
                    throw new IllegalStateException(partition + " at " + address + " cannot be read up to offset " + end);
                }
                consumer.poll(Duration.ofMillis(100)).forEach(records::add);
            }
            return records;
        }

        @Override
        public void close() {
            consumer.close();
            admin.close();
        }
    }
}
