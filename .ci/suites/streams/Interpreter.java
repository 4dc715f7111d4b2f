import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.*;
import java.nio.charset.StandardCharsets;
import java.nio.file.*;
import java.time.*;
import java.util.*;
import java.util.function.*;
import org.apache.kafka.common.serialization.*;
import org.apache.kafka.common.utils.*;
import org.apache.kafka.streams.*;
import org.apache.kafka.streams.kstream.*;
import org.apache.kafka.streams.processor.StateStore;
import org.apache.kafka.streams.state.*;

/** Runs the cases on its standard input in TopologyTestDriver. cases.py describes them. The argument is a directory for state. */
class Interpreter {
    // Keys and values are objects, because windowed keys and counts flow through the same steps as text.
    static final Serde<Object> TEXT = Serdes.serdeFrom(
        (topic, object) -> object == null ? null : Utils.utf8(object.toString()),
        (topic, bytes) -> bytes == null ? null : Utils.utf8(bytes));
    static final ValueJoiner<Object, Object, Object> PAIR = (left, right) -> left + "," + right;
    static final Initializer<Object> EMPTY = () -> "";
    static final Reducer<Object> PLUS = (sum, value) -> sum + "+" + value;
    static final Reducer<Object> MINUS = (sum, value) -> sum + "-" + value;

    final StreamsBuilder builder = new StreamsBuilder();
    final Map<String, KStream<Object, Object>> streams = new HashMap<>();
    final Map<String, KTable<Object, Object>> tables = new HashMap<>();
    final Map<String, GlobalKTable<Object, Object>> globalTables = new HashMap<>();
    final SortedSet<String> outputTopics = new TreeSet<>();

    record Step(JsonNode json) {
        boolean has(String field) {
            return json.has(field);
        }

        String text(String field) {
            return json.path(field).textValue();
        }

        Duration time(String field) {
            return Duration.ofMillis(json.path(field).longValue());
        }

        <V, S extends StateStore> Materialized<Object, V, S> store(Serde<V> values) {
            Materialized<Object, V, S> store = has("store") ? Materialized.as(text("store")) : Materialized.with(null, null);
            store.withKeySerde(TEXT).withValueSerde(values);
            return has("retention_ms") ? store.withRetention(time("retention_ms")) : store;
        }

        Materialized<Object, Object, KeyValueStore<Bytes, byte[]>> rows() {
            if (!has("versioned_ms")) return store(TEXT);
            var versions = Stores.persistentVersionedKeyValueStore(text("store"), time("versioned_ms"));
            return Materialized.<Object, Object>as(versions).withKeySerde(TEXT).withValueSerde(TEXT);
        }

        IllegalArgumentException unknown() {
            return new IllegalArgumentException("unknown step: " + json);
        }
    }

    static BiFunction<Object, Object, Object> function(String definition) {
        var name = definition.replaceFirst(":.*", "");
        var argument = definition.substring(definition.indexOf(':') + 1);
        return switch (name) {
            case "null" -> (key, value) -> null;
            case "const" -> (key, value) -> argument;
            case "key" -> (key, value) -> Objects.toString(key, null);
            case "both" -> (key, value) -> key + "/" + value;
            case "value" -> ofValue(text -> text);
            case "first" -> ofValue(text -> text.isEmpty() ? null : text.substring(0, 1));
            case "append" -> ofValue(text -> text + argument);
            case "without" -> ofValue(text -> text.equals(argument) ? null : text);
            case "starts" -> ofValue(text -> text.startsWith(argument) ? "yes" : null);
            default -> throw new IllegalArgumentException("unknown function: " + definition);
        };
    }

    static BiFunction<Object, Object, Object> ofValue(UnaryOperator<String> function) {
        return (key, value) -> value == null ? null : function.apply(value.toString());
    }

    static org.apache.kafka.streams.kstream.Predicate<Object, Object> predicate(Step step) {
        return function(step.text("function")).andThen(Objects::nonNull)::apply;
    }

    static ValueMapperWithKey<Object, Object, Object> mapper(Step step) {
        return function(step.text("function"))::apply;
    }

    static Aggregator<Object, Object, Object> aggregator(Reducer<Object> reducer) {
        return (key, value, sum) -> reducer.apply(sum, value);
    }

    @SuppressWarnings("unchecked")
    void add(Step step) {
        var from = step.text("from");
        var result = from == null ? source(step)
            : streams.containsKey(from) ? afterStream(step, streams.get(from))
            : afterTable(step, tables.get(from));
        if (result instanceof KStream) streams.put(step.text("name"), (KStream<Object, Object>) result);
        if (result instanceof KTable) tables.put(step.text("name"), (KTable<Object, Object>) result);
        if (result instanceof GlobalKTable) globalTables.put(step.text("name"), (GlobalKTable<Object, Object>) result);
    }

    Object source(Step step) {
        var topic = step.text("topic");
        var consumed = Consumed.with(TEXT, TEXT);
        return switch (step.text("op")) {
            case "stream" -> builder.stream(topic, consumed);
            case "table" -> builder.table(topic, consumed, step.rows());
            case "global_table" -> builder.globalTable(topic, consumed, step.rows());
            default -> throw step.unknown();
        };
    }

    Object afterStream(Step step, KStream<Object, Object> stream) {
        return switch (step.text("op")) {
            case "filter" -> stream.filter(predicate(step));
            case "filter_not" -> stream.filterNot(predicate(step));
            case "map_values" -> stream.mapValues(mapper(step));
            case "select_key" -> stream.selectKey(mapper(step)::apply);
            case "split_values" -> stream.flatMapValues(value -> value == null ? List.of() : List.of(value.toString().split(" ")));
            case "merge" -> stream.merge(streams.get(step.text("with")));
            case "repartition" -> stream.repartition(Repartitioned.with(TEXT, TEXT).withName(step.text("store")));
            case "to_table" -> stream.toTable(step.rows());
            case "join" -> joinStream(step, stream);
            case "count", "reduce", "aggregate" -> aggregateStream(step, stream);
            case "to" -> {
                stream.to(step.text("topic"), Produced.with(TEXT, TEXT));
                outputTopics.add(step.text("topic"));
                yield null;
            }
            default -> throw step.unknown();
        };
    }

    Object afterTable(Step step, KTable<Object, Object> table) {
        return switch (step.text("op")) {
            case "filter" -> step.has("store") ? table.filter(predicate(step), step.rows()) : table.filter(predicate(step));
            case "map_values" -> step.has("store") ? table.mapValues(mapper(step), step.rows()) : table.mapValues(mapper(step));
            case "to_stream" -> table.toStream();
            case "suppress" -> table.suppress(suppression(step));
            case "join" -> joinTables(step, table, tables.get(step.text("with")));
            case "count", "reduce", "aggregate" -> aggregateTable(step, table);
            default -> throw step.unknown();
        };
    }

    @SuppressWarnings("unchecked")
    static Suppressed<Object> suppression(Step step) {
        var buffer = Suppressed.BufferConfig.unbounded();
        if (step.has("limit_ms")) return Suppressed.untilTimeLimit(step.time("limit_ms"), buffer);
        return (Suppressed<Object>) (Suppressed<?>) Suppressed.untilWindowCloses(buffer);
    }

    static KTable<?, ?> aggregateStream(Step step, KStream<Object, Object> stream) {
        var serdes = Grouped.with(TEXT, TEXT);
        var groups = step.has("group_by") ? stream.groupBy(function(step.text("group_by"))::apply, serdes) : stream.groupByKey(serdes);
        var grace = step.time("grace_ms");
        if (step.has("session_ms")) {
            return aggregateSessions(step, groups.windowedBy(SessionWindows.ofInactivityGapAndGrace(step.time("session_ms"), grace)));
        }
        if (step.has("sliding_ms")) {
            return aggregateWindows(step, groups.windowedBy(SlidingWindows.ofTimeDifferenceAndGrace(step.time("sliding_ms"), grace)));
        }
        if (step.has("window_ms")) {
            var advance = step.time(step.has("advance_ms") ? "advance_ms" : "window_ms");
            return aggregateWindows(step, groups.windowedBy(TimeWindows.ofSizeAndGrace(step.time("window_ms"), grace).advanceBy(advance)));
        }
        return switch (step.text("op")) {
            case "count" -> groups.count(step.store(Serdes.Long()));
            case "reduce" -> groups.reduce(PLUS, step.rows());
            default -> groups.aggregate(EMPTY, aggregator(PLUS), step.rows());
        };
    }

    static KTable<?, ?> aggregateWindows(Step step, TimeWindowedKStream<Object, Object> windows) {
        if (step.json.path("final").booleanValue()) windows = windows.emitStrategy(EmitStrategy.onWindowClose());
        return switch (step.text("op")) {
            case "count" -> windows.count(step.store(Serdes.Long()));
            case "reduce" -> windows.reduce(PLUS, step.store(TEXT));
            default -> windows.aggregate(EMPTY, aggregator(PLUS), step.store(TEXT));
        };
    }

    static KTable<?, ?> aggregateSessions(Step step, SessionWindowedKStream<Object, Object> sessions) {
        if (step.json.path("final").booleanValue()) sessions = sessions.emitStrategy(EmitStrategy.onWindowClose());
        return switch (step.text("op")) {
            case "count" -> sessions.count(step.store(Serdes.Long()));
            case "reduce" -> sessions.reduce(PLUS, step.store(TEXT));
            default -> sessions.aggregate(EMPTY, aggregator(PLUS), (key, one, other) -> one + "|" + other, step.store(TEXT));
        };
    }

    static KTable<?, ?> aggregateTable(Step step, KTable<Object, Object> table) {
        var group = function(step.text("group_by"));
        var groups = table.groupBy((key, value) -> KeyValue.pair(group.apply(key, value), value), Grouped.with(TEXT, TEXT));
        return switch (step.text("op")) {
            case "count" -> groups.count(step.store(Serdes.Long()));
            case "reduce" -> groups.reduce(PLUS, MINUS, step.rows());
            default -> groups.aggregate(EMPTY, aggregator(PLUS), aggregator(MINUS), step.rows());
        };
    }

    KStream<Object, Object> joinStream(Step step, KStream<Object, Object> left) {
        var with = step.text("with");
        if (streams.containsKey(with)) return joinStreams(step, left, streams.get(with));
        var isInner = step.text("kind").equals("inner");
        if (tables.containsKey(with)) {
            var joined = Joined.with(TEXT, TEXT, TEXT).withGracePeriod(step.has("grace_ms") ? step.time("grace_ms") : null);
            return isInner ? left.join(tables.get(with), PAIR, joined) : left.leftJoin(tables.get(with), PAIR, joined);
        }
        KeyValueMapper<Object, Object, Object> key = mapper(step)::apply;
        return isInner ? left.join(globalTables.get(with), key, PAIR) : left.leftJoin(globalTables.get(with), key, PAIR);
    }

    static KStream<Object, Object> joinStreams(Step step, KStream<Object, Object> left, KStream<Object, Object> right) {
        var window = JoinWindows.ofTimeDifferenceAndGrace(step.time("before_ms"), step.time("grace_ms")).after(step.time("after_ms"));
        var joined = StreamJoined.with(TEXT, TEXT, TEXT).withName(step.text("store")).withStoreName(step.text("store"));
        return switch (step.text("kind")) {
            case "inner" -> left.join(right, PAIR, window, joined);
            case "left" -> left.leftJoin(right, PAIR, window, joined);
            default -> left.outerJoin(right, PAIR, window, joined);
        };
    }

    static KTable<Object, Object> joinTables(Step step, KTable<Object, Object> left, KTable<Object, Object> right) {
        var kind = step.text("kind");
        if (step.has("foreign_key")) {
            var selector = function(step.text("foreign_key"));
            Function<Object, Object> key = value -> selector.apply(null, value);
            return kind.equals("inner") ? left.join(right, key, PAIR, step.rows()) : left.leftJoin(right, key, PAIR, step.rows());
        }
        return switch (kind) {
            case "inner" -> left.join(right, PAIR, step.rows());
            case "left" -> left.leftJoin(right, PAIR, step.rows());
            default -> left.outerJoin(right, PAIR, step.rows());
        };
    }

    ArrayNode run(JsonNode test, Path state) {
        test.path("steps").forEach(json -> add(new Step(json)));
        var settings = new Properties();
        settings.putAll(Map.of(
            "application.id", "case", "state.dir", state.toString(), "statestore.cache.max.bytes", "0",
            "default.key.serde", Serdes.StringSerde.class, "default.value.serde", Serdes.StringSerde.class));
        var outputs = JsonNodeFactory.instance.arrayNode();
        var reader = new StringDeserializer();
        var writer = new StringSerializer();
        try (var driver = new TopologyTestDriver(builder.build(), settings, Instant.EPOCH)) {
            var records = test.path("records");
            for (int index = 0; index < records.size(); index++) {
                var input = records.get(index);
                driver.createInputTopic(input.get("topic").textValue(), writer, writer)
                    .pipeInput(input.get("key").textValue(), input.get("value").textValue(), input.get("ts").longValue());
                for (var topic : outputTopics) {
                    for (var output : driver.createOutputTopic(topic, reader, reader).readRecordsToList()) {
                        outputs.addObject().put("after", index).put("topic", topic)
                            .put("key", output.key()).put("value", output.value()).put("ts", output.timestamp());
                    }
                }
            }
        }
        return outputs;
    }

    public static void main(String[] arguments) throws Exception {
        var json = new ObjectMapper();
        for (var lines = new Scanner(System.in, StandardCharsets.UTF_8); lines.hasNextLine(); ) {
            var response = json.createObjectNode();
            // A driver that fails to start keeps the lock of its directory, so each case has its own.
            var state = Files.createTempDirectory(Path.of(arguments[0]), "state");
            try {
                response.set("outputs", new Interpreter().run(json.readTree(lines.nextLine()), state));
            } catch (RuntimeException error) {
                response.put("error", error + (error.getCause() == null ? "" : ", caused by " + error.getCause()));
            }
            Utils.delete(state.toFile());
            System.out.write(json.writeValueAsBytes(response));
            System.out.println();
        }
    }
}
