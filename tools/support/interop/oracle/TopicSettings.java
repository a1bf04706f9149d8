import java.math.BigInteger;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;

import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.AlterConfigOp.OpType;
import org.apache.kafka.clients.admin.Config;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.common.config.ConfigDef.ConfigKey;
import org.apache.kafka.common.config.ConfigDef.Type;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.errors.RetriableException;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.storage.internals.log.LogConfig;

/**
 * Tries every topic setting of the Kafka on the class path with two brokers, and prints where their answers differ.
 *
 * The arguments are the addresses of Kafka and of Thalweg. Names, types and ranges come from Kafka's `LogConfig`.
 * A line of the output is `OPERATION NAME="VALUE": Kafka OUTCOME, Thalweg OUTCOME`, or `default NAME: ...`. An outcome is
 * an error code, or the settings that the topic has as its own afterwards: `as set`, `nothing`, or a list of them.
 */
public final class TopicSettings {
    /** One value of one setting, and the topic on which it is tried. */
    record Trial(String topic, String name, String value) {
        ConfigResource resource() {
            return new ConfigResource(ConfigResource.Type.TOPIC, topic);
        }

        @Override
        public String toString() {
            return name + "=" + quote(value);
        }
    }

    public static void main(String[] args) throws Exception {
        Map<String, ConfigKey> keys = new TreeMap<>(LogConfig.configKeys());
        int known = keys.size();
        keys.putAll(new ConfigDef().define("no.such.setting", Type.BOOLEAN, false, null, "").configKeys());
        try (Broker kafka = new Broker(args[0]); Broker thalweg = new Broker(args[1])) {
            int answers = compare(kafka.defaults(), thalweg.defaults());
            for (ConfigKey key : keys.values()) {
                List<Trial> trials = new ArrayList<>();
                for (String value : values(key)) {
                    trials.add(new Trial(key.name + "-" + trials.size(), key.name, value));
                }
                answers += compare(kafka.outcomes(trials, key.type), thalweg.outcomes(trials, key.type));
            }
            System.err.printf("topic settings: compared %d answers for Kafka's %d settings%n", answers, known);
        }
    }

    /** Prints the differences, and returns the number of comparisons. */
    static int compare(Map<String, String> kafka, Map<String, String> thalweg) {
        Set<String> questions = new LinkedHashSet<>(kafka.keySet());
        questions.addAll(thalweg.keySet());
        for (String question : questions) {
            String theirs = kafka.getOrDefault(question, "absent");
            String ours = thalweg.getOrDefault(question, "absent");
            if (!theirs.equals(ours)) {
                System.out.printf("%s: Kafka %s, Thalweg %s%n", question, theirs, ours);
            }
        }
        return questions.size();
    }

    /** Valid and invalid values: both sides of each edge of the range, and other spellings. */
    static Set<String> values(ConfigKey key) {
        String usual = ConfigDef.convertToString(key.defaultValue, key.type);
        // A validator prints its edges or its words, as in "[1,...,9] or -1" and "[compact, delete]".
        String range = key.validator == null ? "" : key.validator.toString();
        Set<String> values = new LinkedHashSet<>();
        Collections.addAll(values, usual, usual == null ? null : " " + usual + " ", null, "", "nonsense");
        switch (key.type) {
            case INT -> addNumbers(values, range + " " + Integer.MIN_VALUE + " " + Integer.MAX_VALUE);
            case LONG -> addNumbers(values, range + " " + Long.MIN_VALUE + " " + Long.MAX_VALUE);
            case DOUBLE -> Collections.addAll(values,
                "-0.01", "-0.0", "0", "0.0001", "1", "1.0", "1.01", "0.50", ".5", "+0.5", "5e-1", "0.5d", "0,5", "NaN");
            case BOOLEAN -> Collections.addAll(values, "true", "false", "TRUE", "False", "1", "yes");
            case STRING -> addWords(values, range);
            case LIST -> {
                addWords(values, range);
                List<String> items = range.contains(":") ? List.of("0:1", "1:2") : matches("\\w+", range);
                for (String form : List.of("A", "A,B", "B,A", "A , B", "A,A", "A,", "[A,B]", "*", "*,A")) {
                    values.add(form.replace("A", items.get(0)).replace("B", items.get(1)));
                }
            }
            default -> throw new IllegalStateException("no values for " + key.name + " of type " + key.type);
        }
        return values;
    }

    static void addNumbers(Set<String> values, String edges) {
        for (String edge : matches("-?\\d+", edges + " -1 1")) {
            for (int step = -1; step <= 1; step++) {
                values.add(new BigInteger(edge).add(BigInteger.valueOf(step)).toString());
            }
        }
        Collections.addAll(values, "10000", "+2000000", "02000000", "+2", "02", "2.0", "2e6", "0x2", "2_000_000", "2d", "2MiB");
    }

    static void addWords(Set<String> values, String range) {
        for (String word : matches("\\w[\\w.-]*", range)) {
            Collections.addAll(values, word, word.toUpperCase(Locale.ROOT), word.toLowerCase(Locale.ROOT));
        }
    }

    static List<String> matches(String pattern, String text) {
        return Pattern.compile(pattern).matcher(text).results().map(MatchResult::group).toList();
    }

    static String quote(String value) {
        return value == null ? "null" : '"' + value + '"';
    }

    /** One of the two brokers. */
    static final class Broker implements AutoCloseable {
        private static final Trial PLAIN = new Trial("plain", null, null);
        private final Admin admin;
        private int markers;

        Broker(String address) throws Exception {
            admin = Admin.create(Map.of("bootstrap.servers", address));
            admin.createTopics(List.of(topic(PLAIN.topic), topic("marker"))).all().get();
        }

        /** Value, type and source of each setting of a topic that sets nothing. */
        Map<String, String> defaults() throws Exception {
            Map<String, String> defaults = new TreeMap<>();
            for (ConfigEntry entry : describe(List.of(PLAIN)).get(PLAIN.resource()).entries()) {
                defaults.put("default " + entry.name(), quote(entry.value()) + " " + entry.type() + " " + entry.source());
            }
            return defaults;
        }

        /** The outcome of each operation with each value. */
        Map<String, String> outcomes(List<Trial> trials, Type type) throws Exception {
            Map<String, String> outcomes = new LinkedHashMap<>();
            create(trials, outcomes);
            alter(trials, OpType.DELETE, outcomes);
            alter(trials, OpType.SET, outcomes);
            if (type == Type.LIST) {
                alter(trials, OpType.DELETE, new HashMap<>());
                alter(trials, OpType.APPEND, outcomes);
                alter(trials, OpType.SUBTRACT, outcomes);
            }
            admin.deleteTopics(trials.stream().map(Trial::topic).toList()).all().get();
            return outcomes;
        }

        /** Creates a refused topic without the setting, so that it can be altered. */
        private void create(List<Trial> trials, Map<String, String> outcomes) throws Exception {
            var created = admin.createTopics(
                trials.stream().map(it -> topic(it.topic).configs(Collections.singletonMap(it.name, it.value))).toList());
            Map<Trial, String> errors = new HashMap<>();
            for (Trial trial : trials) {
                noteError(trial, created.values().get(trial.topic), errors);
            }
            admin.createTopics(errors.keySet().stream().map(it -> topic(it.topic)).toList()).all().get();
            Map<ConfigResource, Config> described = describe(trials);
            for (Trial trial : trials) {
                String outcome = errors.get(trial);
                if (outcome == null) {
                    outcome = ownSettings(trial, described.get(trial.resource()));
                    String inResponse = ownSettings(trial, created.config(trial.topic).get());
                    outcome += inResponse.equals(outcome) ? "" : " but in the response " + inResponse;
                }
                outcomes.put("create " + trial, outcome);
            }
        }

        private void alter(List<Trial> trials, OpType operation, Map<String, String> outcomes) throws Exception {
            Map<ConfigResource, Collection<AlterConfigOp>> changes = new HashMap<>();
            for (Trial trial : trials) {
                changes.put(trial.resource(), List.of(new AlterConfigOp(new ConfigEntry(trial.name, trial.value), operation)));
            }
            var altered = admin.incrementalAlterConfigs(changes).values();
            Map<Trial, String> errors = new HashMap<>();
            for (Trial trial : trials) {
                noteError(trial, altered.get(trial.resource()), errors);
            }
            Map<ConfigResource, Config> described = describe(trials);
            for (Trial trial : trials) {
                String outcome = errors.getOrDefault(trial, ownSettings(trial, described.get(trial.resource())));
                outcomes.put(operation.name().toLowerCase(Locale.ROOT) + " " + trial, outcome);
            }
        }

        private Map<ConfigResource, Config> describe(List<Trial> trials) throws Exception {
            awaitEarlierChanges();
            return admin.describeConfigs(trials.stream().map(Trial::resource).toList()).all().get();
        }

        /** Kafka answers a change before its broker has applied it. Changes are applied in order, so wait for one more. */
        private void awaitEarlierChanges() throws Exception {
            var marker = new ConfigResource(ConfigResource.Type.TOPIC, "marker");
            var entry = new ConfigEntry("retention.ms", String.valueOf(++markers));
            admin.incrementalAlterConfigs(Map.of(marker, List.of(new AlterConfigOp(entry, OpType.SET)))).all().get();
            for (int attempt = 0; attempt < 6_000; attempt++) {
                try {
                    Config config = admin.describeConfigs(List.of(marker)).all().get().get(marker);
                    if (config.get(entry.name()).value().equals(entry.value())) {
                        return;
                    }
                } catch (ExecutionException error) {
                    if (!(error.getCause() instanceof RetriableException)) {
                        throw error;
                    }
                }
                Thread.sleep(10);
            }
            throw new IllegalStateException("a change was not applied within a minute");
        }

        private static void noteError(Trial trial, Future<Void> result, Map<Trial, String> errors) throws Exception {
            try {
                result.get();
            } catch (ExecutionException error) {
                errors.put(trial, "error " + Errors.forException(error.getCause()).code());
            }
        }

        private static String ownSettings(Trial trial, Config config) {
            Set<String> own = new TreeSet<>();
            for (ConfigEntry entry : config.entries()) {
                if (entry.source() == ConfigEntry.ConfigSource.DYNAMIC_TOPIC_CONFIG) {
                    own.add((entry.name().equals(trial.name) ? "" : entry.name() + "=") + quote(entry.value()));
                }
            }
            return own.isEmpty() ? "nothing" : own.equals(Set.of(quote(trial.value))) ? "as set" : String.join(" and ", own);
        }

        private static NewTopic topic(String name) {
            return new NewTopic(name, 1, (short) 1);
        }

        @Override
        public void close() {
            admin.close();
        }
    }
}
