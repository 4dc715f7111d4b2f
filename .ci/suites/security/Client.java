import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.*;
import java.nio.file.*;
import java.time.Duration;
import java.util.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.serialization.*;
import org.apache.kafka.common.utils.internals.Exit;

/** Does the jobs of clients.py with the Java client. Kafka's tools run here too, which saves a JVM start for each. */
class Client {
    record Job(String action, String address, String mechanism, String user, String secret, String certificate,
        String topic, List<String> values, int pause, String id, String tool, List<String> arguments) {}

    static final String SECURITY = "org.apache.kafka.common.security.";

    public static void main(String[] none) throws IOException {
        var answers = System.out;
        System.setOut(System.err);
        var json = new ObjectMapper();
        for (var lines = new Scanner(System.in); lines.hasNextLine(); )
            answers.println(json.writeValueAsString(answer(json.readValue(lines.nextLine(), Job.class))));
    }

    static Map<String, ?> answer(Job job) {
        try {
            return switch (job.action) {
                case "produce" -> produce(job);
                case "consume" -> consume(job);
                case "transact" -> transact(job);
                case "create" -> create(job);
                case "tool" -> tool(job);
                default -> throw new IllegalArgumentException(job.action);
            };
        } catch (Exception e) {
            var causes = new StringJoiner(", caused by ");
            for (Throwable cause = e; cause != null; cause = cause.getCause()) causes.add(cause.toString());
            return Map.of("error", causes.toString());
        }
    }

    static Properties settings(Job job, Map<String, String> more) throws IOException {
        var all = new Properties();
        all.putAll(more);
        all.putAll(Map.of("ssl.truststore.type", "PEM", "ssl.truststore.location", "ca.crt", "security.protocol", "SSL"));
        if (job.tool == null) all.put("bootstrap.servers", job.address);
        if (!job.certificate.isEmpty())
            all.putAll(Map.of("ssl.keystore.type", "PEM", "ssl.keystore.location", job.certificate));
        if (job.mechanism.isEmpty()) return all;
        all.putAll(Map.of("security.protocol", "SASL_SSL", "sasl.mechanism", job.mechanism));
        if (job.mechanism.equals("OAUTHBEARER")) {
            var url = Files.writeString(Path.of("token"), job.secret).toUri().toString();
            System.setProperty("org.apache.kafka.sasl.oauthbearer.allowed.urls", url);
            all.put("sasl.oauthbearer.token.endpoint.url", url);
            all.put("sasl.login.callback.handler.class", SECURITY + "oauthbearer.OAuthBearerLoginCallbackHandler");
            all.put("sasl.jaas.config", SECURITY + "oauthbearer.OAuthBearerLoginModule required;");
        } else {
            var module = SECURITY + (job.mechanism.equals("PLAIN") ? "plain.PlainLoginModule" : "scram.ScramLoginModule");
            all.put("sasl.jaas.config", "%s required username=\"%s\" password=\"%s\";".formatted(module, job.user, job.secret));
        }
        return all;
    }

    static Producer<String, String> producer(Job job, Map<String, String> more) throws IOException {
        return new KafkaProducer<>(settings(job, more), new StringSerializer(), new StringSerializer());
    }

    static double metric(Producer<?, ?> producer, String name) {
        return producer.metrics().values().stream().filter(m -> m.metricName().name().equals(name))
            .mapToDouble(m -> (Double) m.metricValue()).filter(Double::isFinite).sum();
    }

    static Map<String, ?> produce(Job job) throws Exception {
        var producer = producer(job, Map.of());
        try {
            for (var value : job.values) {
                producer.send(new ProducerRecord<>(job.topic, value)).get();
                Thread.sleep(job.pause);
            }
            return Map.of("throttle", metric(producer, "produce-throttle-time-max"),
                "reauthentications", metric(producer, "successful-reauthentication-total"));
        } finally {
            producer.close(Duration.ZERO);
        }
    }

    static Map<String, ?> consume(Job job) throws IOException {
        var settings = settings(job, Map.of("group.id", job.topic, "auto.offset.reset", "earliest",
            "enable.auto.commit", "false", "isolation.level", "read_committed", "fetch.max.wait.ms", "50"));
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(job.topic));
            var values = new ArrayList<String>();
            while (values.size() < job.values.size())
                consumer.poll(Duration.ofMillis(100)).forEach(r -> values.add(r.value()));
            consumer.commitSync();
            return Map.of("values", values);
        }
    }

    /** Aborts one transaction, and commits another with the values and an offset. */
    @SuppressWarnings("removal")
    static Map<String, ?> transact(Job job) throws Exception {
        try (var producer = producer(job, Map.of("transactional.id", job.id))) {
            producer.initTransactions();
            producer.beginTransaction();
            producer.send(new ProducerRecord<>(job.topic, "aborted")).get();
            producer.abortTransaction();
            producer.beginTransaction();
            for (var value : job.values) producer.send(new ProducerRecord<>(job.topic, value));
            var offsets = Map.of(new TopicPartition(job.topic, 0), new OffsetAndMetadata(0));
            producer.sendOffsetsToTransaction(offsets, new ConsumerGroupMetadata(job.topic));
            producer.commitTransaction();
            return Map.of();
        }
    }

    /** Creates a topic for each value. */
    static Map<String, ?> create(Job job) throws Exception {
        try (var admin = Admin.create(settings(job, Map.of()))) {
            admin.createTopics(job.values.stream().map(name -> new NewTopic(name, 1, (short) 1)).toList()).all().get();
            return Map.of();
        }
    }

    /** Runs a tool's main method, and returns its exit status and output. */
    static Map<String, ?> tool(Job job) throws Exception {
        try (var file = new FileWriter("client.properties")) {
            settings(job, Map.of()).store(file, null);
        }
        var arguments = new ArrayList<>(job.arguments);
        arguments.addAll(List.of("--command-config", "client.properties"));
        var statuses = new ArrayList<Integer>();
        Exit.setExitProcedure((status, message) -> statuses.add(status));
        var output = new ByteArrayOutputStream();
        var log = System.err;
        printTo(new PrintStream(output, true));
        try {
            Class.forName(job.tool).getMethod("main", String[].class).invoke(null, (Object) arguments.toArray(String[]::new));
        } catch (ReflectiveOperationException e) {
            // Scala's tools throw if exit returns.
            if (statuses.isEmpty()) throw e;
        } finally {
            printTo(log);
        }
        return Map.of("status", statuses.isEmpty() ? 0 : statuses.get(0), "output", output.toString());
    }

    static void printTo(PrintStream stream) {
        System.setOut(stream);
        System.setErr(stream);
    }
}
