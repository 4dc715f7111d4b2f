import java.util.*;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.*;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;
import org.apache.kafka.streams.kstream.*;

/** Counts flights by carrier with Kafka Streams. Without a cache, each flight gives a record. */
class Count {
    public static void main(String[] arguments) {
        var settings = new Properties();
        settings.putAll(Map.of(
            "application.id", "count", "bootstrap.servers", arguments[0],
            "processing.guarantee", "exactly_once_v2", "commit.interval.ms", 100 + Integer.parseInt(arguments[2]),
            "statestore.cache.max.bytes", "0", "state.dir", arguments[3],
            "consumer.session.timeout.ms", "6000", "consumer.auto.offset.reset", "earliest"));
        var text = Serdes.String();
        var builder = new StreamsBuilder();
        builder.stream("flights", Consumed.with(text, text))
            .groupBy((key, flight) -> flight.split(",")[9], Grouped.with(text, text))
            .count()
            .toStream().mapValues(count -> count.toString())
            .to("count", Produced.with(text, text));
        var streams = new KafkaStreams(builder.build(), settings);
        streams.setUncaughtExceptionHandler(e -> {
            System.out.println("replaces a thread after " + e);
            return StreamThreadExceptionResponse.REPLACE_THREAD;
        });
        streams.start();
    }
}
