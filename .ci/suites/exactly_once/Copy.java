import java.time.Duration;
import java.util.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.errors.*;

/** Copies flights into copy-java. Each transaction has records and the offsets up to which they were read. */
class Copy {
    public static void main(String[] arguments) throws InterruptedException {
        int holdMs = Integer.parseInt(arguments[2]);
        String text = "org.apache.kafka.common.serialization.String";
        String reads = text + "Deserializer", writes = text + "Serializer";
        var consumer = new KafkaConsumer<String, String>(Map.of(
            "bootstrap.servers", arguments[0], "group.id", "copy-java", "auto.offset.reset", "earliest",
            "isolation.level", "read_committed", "enable.auto.commit", "false", "session.timeout.ms", "6000",
            "max.poll.records", 20 + holdMs, "key.deserializer", reads, "value.deserializer", reads));
        var producer = new KafkaProducer<String, String>(Map.of(
            "bootstrap.servers", arguments[0], "transactional.id", "copy-java-" + arguments[1],
            "transaction.timeout.ms", "10000", "key.serializer", writes, "value.serializer", writes));
        producer.initTransactions();
        consumer.subscribe(List.of("flights"));
        while (true) {
            var records = consumer.poll(Duration.ofMillis(100));
            if (records.isEmpty()) continue;
            try {
                producer.beginTransaction();
                for (var r : records)
                    producer.send(new ProducerRecord<>("copy-java", r.partition(), r.key(), r.value()));
                producer.sendOffsetsToTransaction(records.nextOffsets(), consumer.groupMetadata());
                Thread.sleep(holdMs);
                producer.commitTransaction();
            } catch (ProducerFencedException | OutOfOrderSequenceException | TimeoutException e) {
                throw e;
            } catch (KafkaException e) {
                System.out.println("aborts after " + e);
                producer.abortTransaction();
                // Goes back to what is committed: the consumer has read on.
                consumer.committed(consumer.assignment()).forEach((partition, offset) -> {
                    if (offset == null) consumer.seekToBeginning(List.of(partition));
                    else consumer.seek(partition, offset);
                });
            }
        }
    }
}
