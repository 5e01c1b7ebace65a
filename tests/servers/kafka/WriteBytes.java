import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArraySerializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Creates topics and writes binary records, which Kafka's console producer can't.
 *
 * <p>The argument is the broker. Each line of input has a topic, a key and a hexadecimal value, separated by tabs. The value "-" is a
 * tombstone.
 */
public class WriteBytes {
    public static void main(String[] args) throws Exception {
        var input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        List<String[]> records = input.lines().map(line -> line.split("\t")).toList();
        Map<String, Object> config = Map.of("bootstrap.servers", args[0]);
        try (var admin = Admin.create(config)) {
            var names = records.stream().map(fields -> fields[0]).distinct();
            admin.createTopics(names.map(name -> new NewTopic(name, 1, (short) 1)).toList()).all().get();
        }

        try (var producer = new KafkaProducer<>(config, new StringSerializer(), new ByteArraySerializer())) {
            for (String[] fields : records) {
                byte[] value = fields[2].equals("-") ? null : HexFormat.of().parseHex(fields[2]);
                producer.send(new ProducerRecord<>(fields[0], fields[1], value)).get();
            }
        }
    }
}
