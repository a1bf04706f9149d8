import java.nio.file.Files;
import java.nio.file.Path;

/** A stand-in for the work of both parts. */
final class Work {
    /** No further attempt can help. Any other error may pass, so its work is tried again. */
    static final class InvalidRecord extends Exception {
        private static final long serialVersionUID = 1;

        InvalidRecord(String message) {
            super(message);
        }
    }

    /** Takes `value` seconds, and fails while the file `outage` exists. */
    static void pretend(String value) throws InvalidRecord, InterruptedException {
        if (value == null || !value.matches("\\d{1,4}(\\.\\d+)?")) {
            throw new InvalidRecord(value + " is no duration");
        }
        if (Files.exists(Path.of("outage"))) {
            throw new IllegalArgumentException("the other service has sent an error page");
        }
        Thread.sleep(Math.round(Double.parseDouble(value) * 1000));
    }
}
