import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Properties;
import java.util.Set;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.MemberToRemove;
import org.apache.kafka.clients.admin.NewPartitions;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.admin.OffsetSpec;
import org.apache.kafka.clients.admin.RecordsToDelete;
import org.apache.kafka.clients.admin.RemoveMembersFromConsumerGroupOptions;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.InvalidRecordException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.acl.AclBindingFilter;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.errors.GroupIdNotFoundException;
import org.apache.kafka.common.errors.GroupNotEmptyException;
import org.apache.kafka.common.errors.InvalidConfigurationException;
import org.apache.kafka.common.errors.InvalidPartitionsException;
import org.apache.kafka.common.errors.InvalidReplicaAssignmentException;
import org.apache.kafka.common.errors.InvalidReplicationFactorException;
import org.apache.kafka.common.errors.InvalidTimestampException;
import org.apache.kafka.common.errors.InvalidTopicException;
import org.apache.kafka.common.errors.OffsetOutOfRangeException;
import org.apache.kafka.common.errors.RecordTooLargeException;
import org.apache.kafka.common.errors.SecurityDisabledException;
import org.apache.kafka.common.errors.TopicExistsException;
import org.apache.kafka.common.errors.UnknownTopicOrPartitionException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.kafka.common.utils.internals.AppInfoParser;

/** Uses a topic with Kafka's own client in the usual ways. Argument: the broker. */
class Session {
    private static final TopicPartition EVENTS = new TopicPartition("events", 0);

    public static void main(String[] arguments) throws Exception {
        var settings = new Properties();
        settings.put("bootstrap.servers", arguments[0]);
        try (var admin = Admin.create(settings)) {
            createTopics(admin);
            changeSettings(admin);
            produce(settings);
            consume(settings);
            returnAsStaticMember(admin, settings);
            for (String assignor : List.of("RangeAssignor", "CooperativeStickyAssignor")) {
                shareWithSecondMember(settings, "org.apache.kafka.clients.consumer." + assignor);
            }
            administer(admin);
            makeMistakes(admin, settings);
        }
        System.out.println("Java client " + AppInfoParser.getVersion());
    }

    private static void createTopics(Admin admin) throws Exception {
        var events = new NewTopic("events", 2, (short) 1).configs(Map.of("retention.ms", "86400000"));
        admin.createTopics(List.of(events)).all().get();
        expect(TopicExistsException.class, admin.createTopics(List.of(events)).all());
        var invalid = new NewTopic("invalid", 1, (short) 1).configs(Map.of("retention.ms", "soon"));
        expect(InvalidConfigurationException.class, admin.createTopics(List.of(invalid)).all());
        var defaults = new NewTopic("defaults", Optional.empty(), Optional.empty());
        admin.createTopics(List.of(defaults)).all().get();
        admin.createPartitions(Map.of("defaults", NewPartitions.increaseTo(3))).all().get();
        admin.describeTopics(List.of("events", "defaults")).allTopicNames().get();
        expect(UnknownTopicOrPartitionException.class, admin.describeTopics(List.of("unknown")).allTopicNames());
    }

    private static void changeSettings(Admin admin) throws Exception {
        var events = new ConfigResource(ConfigResource.Type.TOPIC, "events");
        admin.describeConfigs(List.of(events)).all().get();
        for (var change : List.of(
                new AlterConfigOp(new ConfigEntry("cleanup.policy", "compact"), AlterConfigOp.OpType.APPEND),
                new AlterConfigOp(new ConfigEntry("cleanup.policy", "compact"), AlterConfigOp.OpType.SUBTRACT),
                new AlterConfigOp(new ConfigEntry("retention.ms", ""), AlterConfigOp.OpType.DELETE))) {
            admin.incrementalAlterConfigs(Map.of(events, List.of(change))).all().get();
            admin.describeConfigs(List.of(events)).all().get();
        }
        var invalid = new AlterConfigOp(new ConfigEntry("retention.hours", "1"), AlterConfigOp.OpType.SET);
        expect(InvalidConfigurationException.class, admin.incrementalAlterConfigs(Map.of(events, List.of(invalid))).all());
    }

    private static void produce(Properties settings) throws Exception {
        settings.put("compression.type", "zstd");
        try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
            for (String value : List.of("a", "b", "c")) {
                producer.send(new ProducerRecord<>("events", 0, "key", value)).get();
            }
            producer.send(new ProducerRecord<>("created-by-use", "d")).get();
        }
    }

    private static void consume(Properties settings) {
        settings.put("group.id", "workers");
        settings.put("auto.offset.reset", "earliest");
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of("events"));
            int read = 0;
            while (read < 3) read += consumer.poll(Duration.ofSeconds(1)).count();
            consumer.commitSync();
            consumer.committed(Set.of(EVENTS));
            consumer.offsetsForTimes(Map.of(EVENTS, 1L));
            consumer.endOffsets(Set.of(EVENTS));
        }
    }

    private static void returnAsStaticMember(Admin admin, Properties common) throws Exception {
        var settings = new Properties();
        settings.putAll(common);
        settings.put("group.id", "static");
        settings.put("group.instance.id", "first");
        for (int times = 0; times < 2; times++) {
            try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
                consumer.subscribe(List.of("events"));
                while (consumer.assignment().isEmpty()) consumer.poll(Duration.ofMillis(10));
                expect(GroupNotEmptyException.class, admin.deleteConsumerGroups(List.of("static")).all());
            }
        }
        var member = new RemoveMembersFromConsumerGroupOptions(List.of(new MemberToRemove("first")));
        admin.removeMembersFromConsumerGroup("static", member).all().get();
    }

    private static void shareWithSecondMember(Properties common, String assignor) {
        var settings = new Properties();
        settings.putAll(common);
        settings.put("group.id", "shared");
        settings.put("heartbeat.interval.ms", "500");
        settings.put("partition.assignment.strategy", assignor);
        try (var first = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            first.subscribe(List.of("events"));
            while (first.assignment().size() < 2) first.poll(Duration.ofMillis(10));
            try (var second = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
                second.subscribe(List.of("events"));
                while (first.assignment().size() != 1 || second.assignment().size() != 1) {
                    first.poll(Duration.ofMillis(10));
                    second.poll(Duration.ofMillis(10));
                }
            }
            while (first.assignment().size() < 2) first.poll(Duration.ofMillis(10));
        }
    }

    private static void administer(Admin admin) throws Exception {
        admin.listTopics().names().get();
        admin.describeCluster().nodes().get();
        admin.listOffsets(Map.of(EVENTS, OffsetSpec.latest())).all().get();
        admin.listOffsets(Map.of(EVENTS, OffsetSpec.maxTimestamp())).all().get();
        admin.deleteRecords(Map.of(EVENTS, RecordsToDelete.beforeOffset(2))).all().get();
        admin.listConsumerGroups().all().get();
        admin.describeConsumerGroups(List.of("workers")).all().get();
        admin.alterConsumerGroupOffsets("workers", Map.of(EVENTS, new OffsetAndMetadata(1, "by hand"))).all().get();
        admin.listConsumerGroupOffsets("workers").all().get();
        admin.deleteConsumerGroupOffsets("workers", Set.of(EVENTS)).all().get();
        admin.deleteConsumerGroups(List.of("workers")).all().get();
        admin.describeLogDirs(List.of(1)).allDescriptions().get();
        admin.listPartitionReassignments().reassignments().get();
    }

    /** Each mistake has to be refused with the error that the client's user knows from Kafka. */
    private static void makeMistakes(Admin admin, Properties settings) throws Exception {
        var topics = Map.of(
                new NewTopic("not/valid", 1, (short) 1), InvalidTopicException.class,
                new NewTopic("copies", 1, (short) 3), InvalidReplicationFactorException.class,
                new NewTopic("none", 0, (short) 1), InvalidPartitionsException.class,
                new NewTopic("elsewhere", Map.of(0, List.of(7))), InvalidReplicaAssignmentException.class,
                new NewTopic("gap", Map.of(0, List.of(1), 2, List.of(1))), InvalidReplicaAssignmentException.class);
        for (var topic : topics.entrySet()) {
            expect(topic.getValue(), admin.createTopics(List.of(topic.getKey())).all());
        }
        for (String change : List.of("retention.ms=-2", "cleanup.policy=shred", "min.insync.replicas=0", "preallocate=maybe")) {
            var setting = change.split("=");
            var operation = new AlterConfigOp(new ConfigEntry(setting[0], setting[1]), AlterConfigOp.OpType.SET);
            var events = new ConfigResource(ConfigResource.Type.TOPIC, "events");
            expect(InvalidConfigurationException.class, admin.incrementalAlterConfigs(Map.of(events, List.of(operation))).all());
        }
        expect(InvalidPartitionsException.class, admin.createPartitions(Map.of("defaults", NewPartitions.increaseTo(2))).all());
        expect(OffsetOutOfRangeException.class, admin.deleteRecords(Map.of(EVENTS, RecordsToDelete.beforeOffset(9))).all());
        expect(GroupIdNotFoundException.class, admin.deleteConsumerGroups(List.of("unknown")).all());
        expect(GroupIdNotFoundException.class, admin.describeConsumerGroups(List.of("unknown")).all());
        expect(SecurityDisabledException.class, admin.describeAcls(AclBindingFilter.ANY).values());

        var limits = Map.of("max.message.bytes", "1000", "cleanup.policy", "compact", "message.timestamp.before.max.ms", "3600000");
        admin.createTopics(List.of(new NewTopic("strict", 1, (short) 1).configs(limits))).all().get();
        settings.put("compression.type", "none");
        try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
            expect(RecordTooLargeException.class, producer.send(new ProducerRecord<>("strict", "key", "x".repeat(2000))));
            expect(InvalidRecordException.class, producer.send(new ProducerRecord<>("strict", "without a key")));
            expect(InvalidTimestampException.class, producer.send(new ProducerRecord<>("strict", 0, 5L, "key", "old")));
        }
        settings.put("auto.offset.reset", "none");
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.assign(List.of(EVENTS));
            consumer.seek(EVENTS, 9);
            consumer.poll(Duration.ofSeconds(10));
            throw new AssertionError("read after the end");
        } catch (org.apache.kafka.clients.consumer.OffsetOutOfRangeException expected) {
        }
        admin.deleteTopics(List.of("events")).all().get();
        expect(UnknownTopicOrPartitionException.class, admin.deleteTopics(List.of("events")).all());
    }

    private static void expect(Class<? extends Exception> expected, Future<?> result) throws Exception {
        try {
            result.get();
        } catch (ExecutionException error) {
            if (expected.isInstance(error.getCause())) return;
            throw error;
        }
        throw new AssertionError("expected " + expected.getSimpleName());
    }
}
