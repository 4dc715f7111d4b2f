import java.time.Duration;
import java.util.Map;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.utils.Bytes;
import org.apache.kafka.streams.*;
import org.apache.kafka.streams.StreamsConfig.InternalConfig;
import org.apache.kafka.streams.kstream.*;
import org.apache.kafka.streams.state.*;

/** The example `flights` in Kafka Streams. Arguments: the brokers, and the application id, which prefixes the output topics. */
class Flights {
    static String withWeather(String flightRow, String weatherRow) {
        var flight = flightRow.split(",");
        var weather = weatherRow == null ? "NA,NA" : weatherRow.split(",")[11] + "," + weatherRow.split(",")[13];
        return String.join(",", flight[9] + flight[10], flight[13], flight[5], weather);
    }

    static boolean isRainy(String origin, String joined) {
        var precipitation = joined.split(",")[3];
        return !precipitation.equals("NA") && Double.parseDouble(precipitation) > 0;
    }

    public static void main(String[] arguments) {
        var id = arguments[1];
        var builder = new StreamsBuilder();
        var lastHour = JoinWindows.ofTimeDifferenceAndGrace(Duration.ofMinutes(59), Duration.ofDays(1)).after(Duration.ZERO);
        var joined = builder.<String, String>stream("flights")
            .leftJoin(builder.<String, String>stream("weather"), Flights::withWeather, lastHour);
        joined.to(id + "-flights-weather");
        // With the default retention, a dry week would expire a window before its result is emitted.
        var counts = Materialized.<String, Long, WindowStore<Bytes, byte[]>>as("rainy").withRetention(Duration.ofDays(1000));
        joined.filter(Flights::isRainy)
            .groupByKey()
            .windowedBy(TimeWindows.ofSizeAndGrace(Duration.ofDays(1), Duration.ofDays(2)))
            .emitStrategy(EmitStrategy.onWindowClose())
            .count(counts)
            .toStream((day, count) -> day.key() + "@" + day.window().start())
            .mapValues(count -> count.toString())
            .to(id + "-rainy-departures", Produced.with(Serdes.String(), Serdes.String()));
        // By default, closed windows are looked for once a second, so the results of the last second would stay behind.
        // Looking after each record is slow in RocksDB.
        Application.run(builder, arguments[0], id, Map.of(
            "statestore.cache.max.bytes", 0,
            "dsl.store.suppliers.class", BuiltInDslStoreSuppliers.InMemoryDslStoreSuppliers.class,
            InternalConfig.EMIT_INTERVAL_MS_KSTREAMS_OUTER_JOIN_SPURIOUS_RESULTS_FIX, 0L,
            InternalConfig.EMIT_INTERVAL_MS_KSTREAMS_WINDOWED_AGGREGATION, 0L));
    }
}
