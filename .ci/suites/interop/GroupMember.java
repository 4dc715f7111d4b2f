import java.io.FileReader;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Properties;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;

/** A member for groups.py that commits only what it has printed. Arguments: the broker, topic, group and file of settings. */
public class GroupMember {
    public static void main(String[] arguments) throws IOException {
        var settings = new Properties();
        try (var file = new FileReader(arguments[3])) {
            settings.load(file);
        }
        settings.put("bootstrap.servers", arguments[0]);
        settings.put("group.id", arguments[2]);
        settings.put("enable.auto.commit", "false");
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(arguments[1]));
            while (true) {
                var records = consumer.poll(Duration.ofMillis(200));
                records.forEach(record -> System.out.println(record.value()));
                // After a failed commit, the next owner of the partition prints these records again.
                if (!records.isEmpty()) consumer.commitAsync(records.nextOffsets(), null);
            }
        }
    }
}
