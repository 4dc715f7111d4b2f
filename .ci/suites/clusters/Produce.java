import java.io.*;
import java.nio.file.*;
import java.util.*;
import java.util.concurrent.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.serialization.StringSerializer;

/** An idempotent producer, and a transactional one that aborts every third transaction. load.py describes the arguments. */
class Produce {
    static final int PARTITIONS = 3, RECORDS_PER_ROUND = 9, ROUND_MS = 50;

    public static void main(String[] arguments) throws Exception {
        String topic = arguments[1], name = arguments[2];
        try (var idempotent = producer(arguments[0], "compression.type", "lz4");
             var transactional = producer(arguments[0], "transactional.id", "java-transactions");
             var journal = new PrintWriter(new FileWriter(arguments[3]), true)) {
            transactional.initTransactions();
            for (int round = 0; !Files.exists(Path.of(arguments[4])); round++) {
                boolean aborts = round % 3 == 1;
                transactional.beginTransaction();
                var pending = send(transactional, topic, name + (aborts ? "-aborted" : "-committed"), round);
                // These records lie inside the open transaction.
                send(idempotent, topic, name + "-idempotent", round).forEach(journal::println);
                Thread.sleep(ROUND_MS);
                if (aborts) {
                    transactional.abortTransaction();
                } else {
                    transactional.commitTransaction();
                    pending.forEach(journal::println);
                }
            }
        }
    }

    static Producer<String, String> producer(String bootstrap, String setting, String value) {
        Map<String, Object> settings = Map.of("bootstrap.servers", bootstrap, setting, value);
        return new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
    }

    /** Returns the journal's lines once all records of the round are acknowledged. */
    static List<String> send(Producer<String, String> producer, String topic, String writer, int round) throws Exception {
        var sent = new LinkedHashMap<String, Future<RecordMetadata>>();
        long now = System.currentTimeMillis();
        for (int n = round * RECORDS_PER_ROUND; n < (round + 1) * RECORDS_PER_ROUND; n++) {
            String value = writer + ":" + n;
            sent.put(value, producer.send(new ProducerRecord<>(topic, n % PARTITIONS, now, "" + n, value)));
        }
        var lines = new ArrayList<String>();
        for (var entry : sent.entrySet()) {
            var at = entry.getValue().get();
            lines.add(at.partition() + " " + at.offset() + " " + now + " " + entry.getKey());
        }
        return lines;
    }
}
