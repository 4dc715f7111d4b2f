import com.fasterxml.jackson.databind.ObjectMapper;
import java.math.BigDecimal;
import java.math.BigInteger;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.time.LocalDate;
import java.time.LocalDateTime;
import java.time.LocalTime;
import java.time.ZoneOffset;
import java.util.HexFormat;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.apache.spark.sql.Row;
import org.apache.spark.sql.SparkSession;
import org.apache.spark.sql.types.ArrayType;
import org.apache.spark.sql.types.DataType;
import org.apache.spark.sql.types.MapType;
import scala.jdk.javaapi.CollectionConverters;

/** Reads files in one Spark session: SparkReader RESULT FILE... RESULT gets each file's rows, or its error, as JSON. */
public class SparkReader {
    static Map<String, Object> typed(String kind, Object value) {
        return Map.of("$kind", kind, "$value", value);
    }

    static BigInteger nanoseconds(Instant time) {
        var seconds = BigInteger.valueOf(time.getEpochSecond());
        return seconds.multiply(BigInteger.TEN.pow(9)).add(BigInteger.valueOf(time.getNano()));
    }

    /** A value that JSON has no type for gets its kind, as in `Typed` of values.py. */
    static Object toJson(Object value, DataType type) {
        return switch (value) {
            case null -> null;
            case BigDecimal number -> typed(type.simpleString(), number.toPlainString());
            case Float number -> typed("float", Double.toString(number.doubleValue()));
            case Double number -> typed("float", number.toString());
            case byte[] bytes -> typed("bytes", HexFormat.of().formatHex(bytes));
            case LocalDate date -> typed("date", date.toEpochDay());
            case LocalTime time -> typed("time", time.toNanoOfDay());
            case LocalDateTime time -> typed("local", nanoseconds(time.toInstant(ZoneOffset.UTC)));
            case Instant time -> typed("instant", nanoseconds(time));
            case scala.collection.Seq<?> items -> {
                var of = ((ArrayType) type).elementType();
                yield CollectionConverters.asJava(items).stream().map(item -> toJson(item, of)).toList();
            }
            case scala.collection.Map<?, ?> entries -> {
                var of = ((MapType) type).valueType();
                var members = new LinkedHashMap<Object, Object>();
                CollectionConverters.asJava(entries).forEach((key, item) -> members.put(key, toJson(item, of)));
                yield members;
            }
            case Row row -> {
                var members = new LinkedHashMap<String, Object>();
                for (var field : row.schema().fields()) {
                    members.put(field.name(), toJson(row.get(row.fieldIndex(field.name())), field.dataType()));
                }
                yield members;
            }
            default -> value;
        };
    }

    static Object read(SparkSession spark, String file) {
        try {
            var table = spark.read().format(file.endsWith(".avro") ? "avro" : "parquet").load(file);
            return table.collectAsList().stream().map(row -> toJson(row, table.schema())).toList();
        } catch (Exception error) {
            Throwable cause = error;
            while (cause.getCause() != null) {
                cause = cause.getCause();
            }
            return cause.toString();
        }
    }

    public static void main(String[] arguments) throws Exception {
        var results = new LinkedHashMap<String, Object>();
        var builder = SparkSession.builder()
            .master("local[1]")
            .config("spark.ui.enabled", false)
            .config("spark.driver.host", "127.0.0.1")
            .config("spark.driver.bindAddress", "127.0.0.1")
            .config("spark.sql.datetime.java8API.enabled", true)
            // Without these two, Spark refuses a time of day and nanoseconds in any writer's files.
            .config("spark.sql.timeType.enabled", true)
            .config("spark.sql.timestampNanosTypes.enabled", true)
            // Compiling classes for a file takes longer than reading its two rows.
            .config("spark.sql.codegen.wholeStage", false)
            .config("spark.sql.codegen.factoryMode", "NO_CODEGEN");
        try (var spark = builder.getOrCreate()) {
            for (var file : List.of(arguments).subList(1, arguments.length)) {
                results.put(file, read(spark, file));
            }
        }
        Files.writeString(Path.of(arguments[0]), new ObjectMapper().writeValueAsString(results));
    }
}
