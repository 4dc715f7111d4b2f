import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.PrintWriter;
import java.util.List;
import java.util.Map;
import org.apache.flink.avro.registry.confluent.shaded.io.confluent.kafka.schemaregistry.CompatibilityChecker;
import org.apache.flink.avro.registry.confluent.shaded.io.confluent.kafka.schemaregistry.avro.AvroSchema;
import org.apache.flink.avro.shaded.org.apache.avro.SchemaParseException;

/**
 * Reads an old and a new schema from each line. Prints the backward and the forward verdict, then the stored and the
 * normalized text of the new schema. Tabs separate the columns.
 */
public class Verdicts {
  public static void main(String[] arguments) {
    try (var output = new PrintWriter(System.out, false, UTF_8)) {
      new BufferedReader(new InputStreamReader(System.in, UTF_8)).lines().map(Verdicts::judge).forEach(output::println);
    }
  }

  private static String judge(String line) {
    String[] texts = line.split("\t");
    try {
      var old = List.of(parse(texts[0]));
      var changed = parse(texts[1]);
      boolean backward = CompatibilityChecker.BACKWARD_CHECKER.isCompatible(changed, old).isEmpty();
      boolean forward = CompatibilityChecker.FORWARD_CHECKER.isCompatible(changed, old).isEmpty();
      return backward + "\t" + forward + "\t" + changed.canonicalString() + "\t" + normalized(changed);
    } catch (RuntimeException error) {
      throw new IllegalArgumentException("Confluent rejects a generated schema: " + line, error);
    }
  }

  private static String normalized(AvroSchema schema) {
    try {
      return schema.normalize().canonicalString();
    } catch (SchemaParseException error) {
      // Normalization drops an empty namespace, so two names can collide.
      return "invalid schema";
    }
  }

  /** Checks the defaults too, as a registration does. */
  private static AvroSchema parse(String text) {
    return new AvroSchema(text, List.of(), Map.of(), null, true);
  }
}
