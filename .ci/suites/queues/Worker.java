import java.io.FileWriter;
import java.io.IOException;
import java.io.Writer;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;

/** A worker with KafkaShareConsumer. workers.py describes its arguments, and journal.py what it writes. */
public class Worker {
    public static void main(String[] arguments) throws Exception {
        Map<String, Object> settings = Map.of(
            "bootstrap.servers", arguments[0],
            "group.id", "workers",
            "share.acknowledgement.mode", "explicit",
            "max.poll.records", arguments[2]);
        try (var journal = new FileWriter(arguments[1]);
            var consumer = new KafkaShareConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of("flights"));
            while (true) {
                var records = consumer.poll(Duration.ofSeconds(1));
                if (records.isEmpty()) {
                    continue;
                }
                for (var record : records) {
                    write(journal, "received", record);
                }
                journal.flush();
                Thread.sleep(100);
                records.forEach(record -> consumer.acknowledge(record, decide(record)));
                for (var result : consumer.commitSync().entrySet()) {
                    if (result.getValue().isPresent()) {
                        System.out.println("not confirmed: " + result);
                        continue;
                    }
                    for (var record : records.records(result.getKey().topicPartition())) {
                        write(journal, "confirmed", record);
                    }
                }
                journal.flush();
            }
        }
    }

    static String name(ConsumerRecord<String, String> record) {
        var header = record.headers().lastHeader("job");
        return header == null ? record.key() : new String(header.value(), StandardCharsets.UTF_8);
    }

    static AcknowledgeType decide(ConsumerRecord<String, String> record) {
        if (name(record).endsWith(":reject")) {
            return AcknowledgeType.REJECT;
        }
        boolean fails = name(record).endsWith(":poison") || name(record).endsWith(":retry") && record.deliveryCount().get() == 1;
        return fails ? AcknowledgeType.RELEASE : AcknowledgeType.ACCEPT;
    }

    static void write(Writer journal, String event, ConsumerRecord<String, String> record) throws IOException {
        long now = ChronoUnit.MICROS.between(Instant.EPOCH, Instant.now());
        String decision = decide(record).name().toLowerCase(Locale.ROOT);
        journal.write(event + " " + now + " " + name(record) + " " + record.deliveryCount().get() + " " + decision + "\n");
    }
}
