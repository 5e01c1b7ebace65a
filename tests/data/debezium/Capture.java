import io.debezium.engine.DebeziumEngine;
import io.debezium.engine.format.Json;
import java.util.Properties;
import java.util.concurrent.CountDownLatch;

/** Prints the key and the value of the first changes, one line each. Takes their number, and reads the settings from standard input. */
public class Capture {
    public static void main(String[] args) throws Exception {
        var settings = new Properties();
        settings.load(System.in);
        var remaining = new CountDownLatch(Integer.parseInt(args[0]));

        var engine = DebeziumEngine.create(Json.class).using(settings).notifying(change -> {
            System.out.println("[" + change.key() + "," + change.value() + "]");
            remaining.countDown();
        }).build();
        new Thread(engine).start();

        remaining.await();
        System.exit(0);
    }
}
