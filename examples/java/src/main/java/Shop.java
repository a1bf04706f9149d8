import java.util.Properties;
import java.util.concurrent.CompletableFuture;

/** The service: its start, its stop, and its connection. */
public final class Shop {
    static volatile boolean stopping;

    static void main(String[] arguments) throws Exception {
        // After SIGTERM, the JVM runs only until its hooks have ended.
        var stopped = new CompletableFuture<Void>();
        Runtime.getRuntime().addShutdownHook(new Thread(() -> {
            stopping = true;
            stopped.join();
        }));
        try {
            switch (String.join(" ", arguments)) {
                case "billing" -> Billing.run();
                case "mailer" -> Mailer.run();
                default -> throw new IllegalArgumentException("expected billing or mailer");
            }
        } finally {
            stopped.complete(null);
        }
    }

    /** Returns new settings for a client. */
    static Properties settings() {
        var env = System.getenv();
        var settings = new Properties();
        settings.put("bootstrap.servers", env.getOrDefault("BROKERS", "127.0.0.1:9092"));
        if (env.containsKey("BROKER_USER")) {
            settings.put("security.protocol", "SASL_SSL");
            settings.put("sasl.mechanism", "SCRAM-SHA-512");
            settings.put("sasl.jaas.config",
                    "org.apache.kafka.common.security.scram.ScramLoginModule required"
                            + " username=" + quoted(env.get("BROKER_USER"))
                            + " password=" + quoted(env.getOrDefault("BROKER_PASSWORD", "")) + ";");
        }
        if (env.containsKey("BROKER_CA_FILE")) {
            settings.put("ssl.truststore.type", "PEM");
            settings.put("ssl.truststore.location", env.get("BROKER_CA_FILE"));
        }
        return settings;
    }

    private static String quoted(String text) {
        return '"' + text.replace("\\", "\\\\").replace("\"", "\\\"") + '"';
    }
}
