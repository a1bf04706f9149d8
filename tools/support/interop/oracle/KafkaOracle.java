import java.io.BufferedInputStream;
import java.io.BufferedOutputStream;
import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.PrintStream;
import java.lang.reflect.Method;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.List;
import java.util.Random;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

import com.fasterxml.jackson.core.json.JsonReadFeature;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.json.JsonMapper;
import com.fasterxml.jackson.databind.node.JsonNodeFactory;
import com.fasterxml.jackson.databind.node.ObjectNode;

import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.message.ApiMessageType;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.ApiMessage;
import org.apache.kafka.common.protocol.ByteBufferAccessor;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.protocol.ObjectSerializationCache;
import org.apache.kafka.common.requests.RequestHeader;
import org.apache.kafka.common.requests.ResponseHeader;

/**
 * Kafka's half of `make kafka-oracle`: its schemas as a table, and messages encoded by its own classes.
 *
 *   golden FOLDER        the table of fields, the error codes, and one message of each API, direction and version
 *   removed FOLDER       with the classes of Kafka 3: one message of each version that `golden` has left out
 *   write FILE N SEED    N random messages of each, for our decoder
 *   read FILE            decodes messages that we encoded, and encodes them again
 *
 * The first argument is the source file with the table of APIs and versions.
 */
public final class KafkaOracle {
    /** One direction of one API, with its schema. */
    record Message(short key, String name, boolean isRequest, Range versions, JsonNode schema, Method fromJson) {
        String title() {
            return name + (isRequest ? " request" : " response");
        }
    }

    /** Versions from `min` to `max`; empty if `max` is smaller. */
    record Range(int min, int max) {
        static Range parse(String text) {
            if (text.equals("none")) {
                return new Range(0, -1);
            }
            String[] ends = text.replace("+", "-" + Short.MAX_VALUE).split("-");
            return new Range(Integer.parseInt(ends[0]), Integer.parseInt(ends[ends.length - 1]));
        }

        Range and(Range other) {
            return new Range(Math.max(min, other.min), Math.min(max, other.max));
        }

        boolean contains(int version) {
            return min <= version && version <= max;
        }
    }

    static final JsonMapper JSON = JsonMapper.builder().enable(JsonReadFeature.ALLOW_JAVA_COMMENTS).build();
    static final JsonNodeFactory NODES = JsonNodeFactory.instance;
    static final Pattern API = Pattern.compile("    (\\w+)\\(\\S+\\) = (\\d+), (\\d+)\\S+ (\\d+)\\.\\.=(\\d+), (\\w+);");

    public static void main(String[] args) throws Exception {
        List<Message> messages = messages(Path.of(args[0]), args[1].equals("removed"));
        switch (args[1]) {
            case "golden" -> golden(messages, Path.of(args[2]));
            case "removed" -> removed(messages, Path.of(args[2]));
            case "write" -> write(messages, Path.of(args[2]), Integer.parseInt(args[3]), Long.parseLong(args[4]));
            case "read" -> read(Path.of(args[2]));
            default -> throw new IllegalArgumentException(args[1]);
        }
    }

    /** The messages in the versions that both sides have. Only an older Kafka may lack APIs or our newest versions. */
    static List<Message> messages(Path table, boolean isOlder) throws Exception {
        List<Message> found = new ArrayList<>();
        for (String line : Files.readAllLines(table)) {
            Matcher api = API.matcher(line);
            if (!api.matches() || isOlder && !hasSchema(api.group(1))) {
                continue;
            }
            Range ours = new Range(Integer.parseInt(api.group(4)), Integer.parseInt(api.group(5)));
            for (boolean isRequest : new boolean[] {true, false}) {
                String name = api.group(1) + (isRequest ? "Request" : "Response");
                JsonNode schema;
                try (var file = ApiMessageType.class.getResourceAsStream("/common/message/" + name + ".json")) {
                    schema = JSON.readTree(file);
                }
                Range valid = Range.parse(schema.get("validVersions").asText());
                Range versions = valid.and(ours);
                if (versions.max < ours.max && !isOlder) {
                    throw new IllegalStateException(name + " has versions " + valid + " only");
                }
                Class<?> converter = Class.forName("org.apache.kafka.common.message." + name + "DataJsonConverter");
                found.add(new Message(Short.parseShort(api.group(2)), api.group(1), isRequest, versions, schema,
                    converter.getMethod("read", JsonNode.class, short.class)));
            }
        }
        if (found.isEmpty()) {
            throw new IllegalStateException("no table of APIs in " + table);
        }
        return found;
    }

    static boolean hasSchema(String api) {
        return ApiMessageType.class.getResource("/common/message/" + api + "Request.json") != null;
    }

    // The table of fields.

    static void golden(List<Message> messages, Path folder) throws Exception {
        Files.createDirectories(folder);
        try (var out = new PrintStream(folder.resolve("fields.txt").toFile(), StandardCharsets.UTF_8)) {
            for (Message message : messages) {
                JsonNode schema = message.schema;
                Range flexible = Range.parse(schema.get("flexibleVersions").asText());
                out.println(schema.get("apiKey") + " " + message.title()
                    + " " + message.versions.min + "-" + message.versions.max
                    + (flexible.max < 0 ? "" : " flexible " + flexible.min + "+"));
                printFields(out, schema, schema.get("fields"), message.versions, "  ");
            }
        }
        try (var out = new PrintStream(folder.resolve("error-codes.txt").toFile(), StandardCharsets.UTF_8)) {
            for (Errors error : Errors.values()) {
                out.println(error.code() + " " + error.name());
            }
        }
        printMessages(messages, folder.resolve("messages.txt"), List.of());
    }

    static void removed(List<Message> messages, Path folder) throws Exception {
        List<String> current = Files.readAllLines(folder.resolve("messages.txt"));
        printMessages(messages, folder.resolve("removed-messages.txt"), current);
    }

    /** One message of each version, unless `known` has a line for that version. */
    static void printMessages(List<Message> messages, Path file, List<String> known) throws Exception {
        try (var out = new PrintStream(file.toFile(), StandardCharsets.UTF_8)) {
            for (Message message : messages) {
                for (int version = message.versions.min; version <= message.versions.max; version++) {
                    String start = message.title() + " " + version + " ";
                    if (known.stream().noneMatch(line -> line.startsWith(start))) {
                        // A seed for each message, so that another API changes no other line.
                        RandomJson random = new RandomJson(message.key * 100L + version, version, false);
                        out.println(start + HexFormat.of().formatHex(encode(message, random)));
                    }
                }
            }
        }
    }

    /** Versions are given within those of the enclosing structure, so that unused ones do not count. */
    static void printFields(PrintStream out, JsonNode schema, JsonNode fields, Range outer, String indent) {
        for (JsonNode field : fields) {
            Range versions = Range.parse(field.get("versions").asText()).and(outer);
            if (versions.max < versions.min) {
                continue;
            }
            String type = field.get("type").asText().replace("records", "bytes");
            JsonNode inner = structure(schema, field);
            String shape = inner == null ? type : type.startsWith("[]") ? "[]struct" : "struct";
            StringBuilder line = new StringBuilder(indent).append(snakeCase(field.get("name").asText()))
                .append(' ').append(shape).append(' ').append(versions.min).append('-').append(versions.max);
            Range nullable = nullable(field).and(versions);
            if (nullable.min <= nullable.max) {
                line.append(" null ").append(nullable.min).append('+');
            }
            if (field.has("tag")) {
                line.append(" tag ").append(field.get("tag"));
            }
            out.println(line.append(defaultValue(field)));
            if (inner != null) {
                printFields(out, schema, inner, versions, indent + "  ");
            }
        }
    }

    /** The default, unless it is zero, empty or null. */
    static String defaultValue(JsonNode field) {
        String value = field.path("default").asText("");
        if (field.has("nullableVersions") && !value.isEmpty() && !value.equals("null")) {
            throw new IllegalStateException("a default that our declarations cannot express: " + field);
        }
        boolean isImplied = List.of("", "null", "0", "false").contains(value);
        return isImplied ? "" : " = " + (value.equals("true") ? value : Long.decode(value).toString());
    }

    static Range nullable(JsonNode field) {
        return Range.parse(field.path("nullableVersions").asText("none"));
    }

    /** The fields of a structure, which can be declared in place or once for several fields; else null. */
    static JsonNode structure(JsonNode schema, JsonNode field) {
        if (field.has("fields")) {
            return field.get("fields");
        }
        String type = field.get("type").asText().replace("[]", "");
        for (JsonNode common : schema.path("commonStructs")) {
            if (common.get("name").asText().equals(type)) {
                return common.get("fields");
            }
        }
        return null;
    }

    static String snakeCase(String name) {
        return name.replaceAll("(?<!^)(?=[A-Z])", "_").toLowerCase();
    }

    // Messages.

    /** Header and body. */
    static byte[] encode(Message message, RandomJson random) throws Exception {
        JsonNode json = random.object(message.schema, message.schema.get("fields"));
        short version = (short) random.version;
        ApiMessage body = (ApiMessage) message.fromJson.invoke(null, json, version);
        ApiKeys api = ApiKeys.forId(message.key);
        int correlationId = (int) random.number();
        if (message.isRequest) {
            String clientId = random.oneOf(6) ? null : random.text();
            return encode(new RequestHeader(api, version, clientId, correlationId), body);
        }
        return encode(new ResponseHeader(correlationId, api.responseHeaderVersion(version)), body, version);
    }

    static byte[] encode(RequestHeader header, ApiMessage body) {
        return concat(encode(header.data(), header.headerVersion()), encode(body, header.apiVersion()));
    }

    static byte[] encode(ResponseHeader header, ApiMessage body, short version) {
        return concat(encode(header.data(), header.headerVersion()), encode(body, version));
    }

    static byte[] encode(ApiMessage value, short version) {
        var cache = new ObjectSerializationCache();
        ByteBuffer buffer = ByteBuffer.allocate(value.size(cache, version));
        value.write(new ByteBufferAccessor(buffer), cache, version);
        return buffer.array();
    }

    static byte[] concat(byte[] header, byte[] body) {
        return ByteBuffer.allocate(header.length + body.length).put(header).put(body).array();
    }

    /** Each message: key, 1 for a request, version, size, bytes. */
    static void write(List<Message> messages, Path file, int count, long seed) throws Exception {
        long written = 0;
        try (var out = new DataOutputStream(new BufferedOutputStream(Files.newOutputStream(file)))) {
            for (Message message : messages) {
                for (int version = message.versions.min; version <= message.versions.max; version++) {
                    for (int i = 0; i < count; i++) {
                        byte[] bytes = encode(message, new RandomJson(seed * 1_000_003 + i, version, true));
                        out.writeShort(message.key);
                        out.writeByte(message.isRequest ? 1 : 0);
                        out.writeShort(version);
                        out.writeInt(bytes.length);
                        out.write(bytes);
                        written++;
                    }
                }
            }
        }
        System.out.println("encoded by Kafka's classes: " + written + " messages");
    }

    static void read(Path file) throws Exception {
        long checked = 0;
        long failed = 0;
        try (var in = new DataInputStream(new BufferedInputStream(Files.newInputStream(file)))) {
            while (in.available() > 0) {
                ApiKeys api = ApiKeys.forId(in.readShort());
                boolean isRequest = in.readByte() == 1;
                short version = in.readShort();
                byte[] bytes = in.readNBytes(in.readInt());
                String fault = check(api, isRequest, version, bytes);
                checked++;
                if (fault != null && ++failed <= 10) {
                    System.out.println("FAILED: " + api + (isRequest ? " request " : " response ") + version
                        + ": " + fault + "\n  " + HexFormat.of().formatHex(bytes));
                }
            }
        }
        System.out.println("decoded by Kafka's classes: " + checked + " messages, " + failed + " differ");
        System.exit(checked > 0 && failed == 0 ? 0 : 1);
    }

    /** The fault in a message of ours, or null. */
    static String check(ApiKeys api, boolean isRequest, short version, byte[] bytes) {
        try {
            ByteBuffer buffer = ByteBuffer.wrap(bytes);
            byte[] again;
            if (isRequest) {
                RequestHeader header = RequestHeader.parse(buffer);
                if (header.apiKey() != api || header.apiVersion() != version) {
                    return "the header is " + header;
                }
                ApiMessage body = api.messageType.newRequest();
                body.read(new ByteBufferAccessor(buffer), version);
                again = encode(header, body);
            } else {
                ResponseHeader header = ResponseHeader.parse(buffer, api.responseHeaderVersion(version));
                ApiMessage body = api.messageType.newResponse();
                body.read(new ByteBufferAccessor(buffer), version);
                again = encode(header, body, version);
            }
            if (buffer.hasRemaining()) {
                return buffer.remaining() + " bytes left over";
            }
            return Arrays.equals(bytes, again) ? null : "encoded as " + HexFormat.of().formatHex(again);
        } catch (RuntimeException e) {
            return e.toString();
        }
    }

    /** Random values for a schema, in the form that Kafka's converters take. */
    static final class RandomJson {
        final Random random;
        final int version;
        /** Whether to have defaults, nulls, extremes and long texts, too. */
        final boolean isWild;

        RandomJson(long seed, int version, boolean isWild) {
            this.random = new Random(seed);
            this.version = version;
            this.isWild = isWild;
        }

        boolean oneOf(int count) {
            return isWild && random.nextInt(count) == 0;
        }

        ObjectNode object(JsonNode schema, JsonNode fields) {
            ObjectNode object = NODES.objectNode();
            for (JsonNode field : fields) {
                boolean isLeftOut = field.has("tag") && oneOf(2);
                if (Range.parse(field.get("versions").asText()).contains(version) && !isLeftOut) {
                    String name = field.get("name").asText();
                    object.set(Character.toLowerCase(name.charAt(0)) + name.substring(1), value(schema, field));
                }
            }
            return object;
        }

        JsonNode value(JsonNode schema, JsonNode field) {
            if (nullable(field).contains(version) && oneOf(6)) {
                return NODES.nullNode();
            }
            String type = field.get("type").asText();
            JsonNode inner = structure(schema, field);
            if (!type.startsWith("[]")) {
                return element(schema, type, inner);
            }
            var array = NODES.arrayNode();
            for (int left = isWild ? random.nextInt(4) : 1; left > 0; left--) {
                array.add(element(schema, type.substring(2), inner));
            }
            return array;
        }

        JsonNode element(JsonNode schema, String type, JsonNode inner) {
            if (inner != null) {
                return object(schema, inner);
            }
            return switch (type) {
                case "bool" -> NODES.booleanNode(random.nextBoolean());
                case "int8" -> NODES.numberNode((byte) number());
                case "int16" -> NODES.numberNode((short) number());
                case "uint16" -> NODES.numberNode((int) number() & 0xffff);
                case "int32" -> NODES.numberNode((int) number());
                case "int64" -> NODES.numberNode(number());
                case "float64" -> NODES.numberNode(number() / 8.0);
                case "uuid" -> NODES.textNode(new Uuid(random.nextLong(), number()).toString());
                case "string" -> NODES.textNode(text());
                case "bytes", "records" -> NODES.binaryNode(bytes());
                default -> throw new IllegalStateException(type);
            };
        }

        long number() {
            return oneOf(4) ? random.nextInt(3) - 1 : oneOf(4) ? Long.MAX_VALUE : random.nextLong();
        }

        String text() {
            int length = oneOf(20) ? 120 + random.nextInt(300) : isWild ? random.nextInt(9) : 3;
            int[] points = (isWild ? "abcäß→𝄞" : "abc").codePoints().toArray();
            return random.ints(length, 0, points.length).mapToObj(i -> Character.toString(points[i]))
                .reduce("", String::concat);
        }

        byte[] bytes() {
            byte[] bytes = new byte[oneOf(20) ? 2000 : isWild ? random.nextInt(20) : 4];
            random.nextBytes(bytes);
            return bytes;
        }
    }
}
