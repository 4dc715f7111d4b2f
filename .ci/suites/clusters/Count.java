import java.nio.file.*;
import java.util.Properties;
import org.apache.kafka.streams.*;

/** Counts payments by their last digit until SIGTERM, and writes every new count. The argument is a properties file. */
class Count {
    public static void main(String[] arguments) throws Exception {
        var settings = new Properties();
        settings.load(Files.newBufferedReader(Path.of(arguments[0])));
        var builder = new StreamsBuilder();
        // The new key needs a repartition topic.
        builder.<String, String>stream("payments").groupBy((_, value) -> value.substring(value.length() - 1))
            .count().toStream().mapValues(count -> count.toString()).to("counts");
        var streams = new KafkaStreams(builder.build(), settings);
        streams.setUncaughtExceptionHandler(error -> {
            error.printStackTrace();
            Runtime.getRuntime().halt(1);
            return null;
        });
        Runtime.getRuntime().addShutdownHook(new Thread(streams::close));
        streams.start();
    }
}
