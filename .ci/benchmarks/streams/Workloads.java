import java.time.Duration;
import java.util.Map;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.*;

/**
 * The example `workloads` in Kafka Streams. Arguments: the workload, the brokers, the application id, the prefix of the input
 * topics, and `cached` or `uncached`.
 */
class Workloads {
    public static void main(String[] arguments) {
        var builder = new StreamsBuilder();
        var output = arguments[2] + "-out";
        var input = arguments[3];
        var counts = Produced.with(Serdes.String(), Serdes.Long());
        var window = JoinWindows.ofTimeDifferenceAndGrace(Duration.ofSeconds(1), Duration.ofSeconds(1));
        switch (arguments[0]) {
            case "count" -> builder.<String, String>stream(input + "-in").groupByKey().count().toStream().to(output, counts);
            case "windowed" -> builder.<String, String>stream(input + "-in")
                .groupByKey()
                .windowedBy(TimeWindows.ofSizeAndGrace(Duration.ofSeconds(10), Duration.ofSeconds(5)))
                .count()
                .toStream((windowed, count) -> windowed.key())
                .to(output, counts);
            case "join" -> builder.stream(input + "-left")
                .join(builder.stream(input + "-right"), (left, right) -> left + "," + right, window)
                .to(output);
            default -> throw new IllegalArgumentException("unknown workload: " + arguments[0]);
        }
        Map<String, ?> cache = arguments[4].equals("cached") ? Map.of() : Map.of("statestore.cache.max.bytes", 0);
        Application.run(builder, arguments[1], arguments[2], cache);
    }
}
