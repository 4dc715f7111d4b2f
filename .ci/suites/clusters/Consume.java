import java.io.*;
import java.nio.file.*;
import java.time.Duration;
import java.util.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.common.serialization.StringDeserializer;

/** A member of a group with the consumer protocol, which reads committed records. load.py describes the arguments. */
class Consume {
    public static void main(String[] arguments) throws IOException {
        Map<String, Object> settings = new HashMap<>(Map.of(
            "bootstrap.servers", arguments[0], "group.id", arguments[2], "group.protocol", "consumer",
            "auto.offset.reset", "earliest", "isolation.level", "read_committed", "enable.auto.commit", "false"));
        Arrays.stream(arguments).skip(5).map(setting -> setting.split("=", 2)).forEach(pair -> settings.put(pair[0], pair[1]));
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
             var journal = new PrintWriter(new FileWriter(arguments[3]), true)) {
            consumer.subscribe(List.of(arguments[1]));
            while (!Files.exists(Path.of(arguments[4]))) {
                var records = consumer.poll(Duration.ofMillis(100));
                for (var r : records) journal.println(r.partition() + " " + r.offset() + " " + r.timestamp() + " " + r.value());
                // The offsets carry leader epochs, which the next cluster must make sense of.
                if (!records.isEmpty()) consumer.commitSync(records.nextOffsets());
            }
        }
    }
}
