import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import javax.security.auth.callback.Callback;
import javax.security.auth.login.AppConfigurationEntry;
import org.apache.kafka.common.security.auth.AuthenticateCallbackHandler;
import org.apache.kafka.common.security.oauthbearer.OAuthBearerToken;
import org.apache.kafka.common.security.oauthbearer.OAuthBearerTokenCallback;

/** How the client connects, and the source of its tokens; ../logins.sh describes the environment. */
public class Login implements AuthenticateCallbackHandler {
    /** These settings, with those of the login. */
    static Map<String, Object> with(Map<String, Object> others) throws IOException {
        var login = System.getenv("LOGIN");
        if (login == null) return others;
        var settings = new HashMap<>(others);
        settings.putAll(Map.of("ssl.truststore.type", "PEM", "ssl.truststore.certificates", read("CA_FILE")));
        if (login.equals("certificate")) {
            settings.putAll(Map.of("security.protocol", "SSL", "ssl.keystore.type", "PEM",
                "ssl.keystore.certificate.chain", read("CERT_FILE"), "ssl.keystore.key", read("KEY_FILE")));
            return settings;
        }
        var module = switch (login) {
            case "PLAIN" -> "plain.PlainLoginModule";
            case "OAUTHBEARER" -> "oauthbearer.OAuthBearerLoginModule";
            default -> "scram.ScramLoginModule";
        };
        var jaas = "org.apache.kafka.common.security.%s required username=\"%s\" password='%s';"
            .formatted(module, System.getenv("LOGIN_USER"), System.getenv("LOGIN_PASSWORD"));
        settings.putAll(Map.of("security.protocol", "SASL_SSL", "sasl.mechanism", login, "sasl.jaas.config", jaas));
        if (login.equals("OAUTHBEARER")) {
            // By default the client keeps a token for at least a minute.
            settings.putAll(Map.of("sasl.login.callback.handler.class", Login.class,
                "sasl.login.refresh.min.period.seconds", "0", "sasl.login.refresh.buffer.seconds", "0",
                "sasl.login.refresh.window.factor", "0.5"));
        }
        return settings;
    }

    private static String read(String variable) throws IOException {
        return Files.readString(Path.of(System.getenv(variable)));
    }

    private record Token(String value, long lifetimeMs, Long startTimeMs, String principalName, Set<String> scope)
        implements OAuthBearerToken {}

    @Override
    public void handle(Callback[] callbacks) throws IOException {
        var words = read("TOKEN_FILE").strip().split(" ");
        var expiry = Long.parseLong(words[0]) * 1000;
        var token = new Token(words[1], expiry, System.currentTimeMillis(), System.getenv("LOGIN_USER"), Set.of());
        for (var callback : callbacks) {
            if (callback instanceof OAuthBearerTokenCallback asked) asked.token(token);
        }
    }

    @Override
    public void configure(Map<String, ?> settings, String mechanism, List<AppConfigurationEntry> entries) {}

    @Override
    public void close() {}
}
