import com.fasterxml.jackson.core.type.TypeReference;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import io.camunda.zeebe.model.bpmn.Bpmn;
import io.camunda.zeebe.model.bpmn.traversal.ModelWalker;
import io.camunda.zeebe.model.bpmn.validation.ValidationVisitor;
import io.camunda.zeebe.model.bpmn.validation.zeebe.ZeebeDesignTimeValidators;
import java.io.BufferedReader;
import java.io.ByteArrayInputStream;
import java.io.InputStream;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.time.LocalDateTime;
import java.time.OffsetTime;
import java.time.Period;
import java.time.ZonedDateTime;
import java.time.format.DateTimeFormatter;
import java.util.ArrayList;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Function;
import org.camunda.dmn.Audit;
import org.camunda.dmn.DmnEngine;
import org.camunda.feel.api.FeelEngineApi;
import org.camunda.feel.api.FeelEngineBuilder;
import org.camunda.feel.syntaxtree.Val;
import org.camunda.feel.syntaxtree.ValDayTimeDuration;
import org.camunda.feel.syntaxtree.ValFunction;
import org.camunda.feel.syntaxtree.ValRange;
import org.camunda.feel.syntaxtree.ValTime;
import org.camunda.feel.syntaxtree.ValYearMonthDuration;
import org.camunda.feel.valuemapper.JavaCustomValueMapper;
import scala.jdk.javaapi.CollectionConverters;

/** Reads one JSON case per line, and prints what Camunda's libraries make of it. */
public final class Reference {
  private static final ObjectMapper JSON = new ObjectMapper();
  private static final FeelEngineApi FEEL =
      FeelEngineBuilder.create().withCustomValueMapper(new ZonedTimes()).build();
  private static final DmnEngine DMN = new DmnEngine.Builder().build();

  public static void main(String[] arguments) throws Exception {
    var input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    for (String line = input.readLine(); line != null; line = input.readLine()) {
      JsonNode request = JSON.readTree(line);
      String text = request.get("text").asText();
      List<Map<String, Object>> inputs =
          JSON.convertValue(request.get("inputs"), new TypeReference<>() {});
      Map<String, Object> answer;
      try {
        answer =
            switch (request.get("kind").asText()) {
              case "model" -> model(text);
              case "expression" -> expression(text, inputs.get(0));
              default -> decision(text, inputs);
            };
      } catch (RuntimeException error) {
        // A broker rejects the deployment if a library throws.
        answer = Map.of("rejected", error + " " + error.getCause());
      }
      System.out.write(JSON.writeValueAsBytes(answer));
      System.out.write('\n');
    }
    System.out.flush();
  }

  private static InputStream stream(String text) {
    return new ByteArrayInputStream(text.getBytes(StandardCharsets.UTF_8));
  }

  private static Map<String, Object> model(String xml) {
    var visitor = new ValidationVisitor(ZeebeDesignTimeValidators.VALIDATORS);
    new ModelWalker(Bpmn.readModelFromStream(stream(xml))).walk(visitor);
    var results = visitor.getValidationResult().getResults().values();
    var errors = results.stream().flatMap(List::stream).map(it -> it.getMessage()).sorted();
    String message = String.join("; ", errors.toList());
    return message.isEmpty() ? Map.of("results", List.of()) : Map.of("rejected", message);
  }

  private static Map<String, Object> expression(String text, Map<String, Object> variables) {
    var parsed = FEEL.parseExpression(text);
    if (parsed.isFailure()) {
      return Map.of("rejected", parsed.failure().message());
    }
    Map<String, Object> result;
    try {
      var found = FEEL.evaluate(parsed.parsedExpression(), variables);
      result = found.isFailure() ? failed(found.failure().message()) : value(found.result());
    } catch (RuntimeException error) {
      result = failed(error.toString());
    }
    return Map.of("results", List.of(result));
  }

  /** Evaluates the decision `d` with each input. */
  private static Map<String, Object> decision(String xml, List<Map<String, Object>> inputs) {
    var parsed = DMN.parse(stream(xml));
    if (parsed.isLeft()) {
      return Map.of("rejected", parsed.swap().toOption().get().message());
    }
    List<Object> results = new ArrayList<>();
    for (var variables : inputs) {
      try {
        var found = DMN.eval(parsed.toOption().get(), "d", variables);
        if (found.isLeft()) {
          results.add(failed(found.swap().toOption().get().failure().message()));
          continue;
        }
        var success = found.toOption().get();
        var result = new LinkedHashMap<>(value(success.isNil() ? null : success.value()));
        result.put("rules", matchedRules(success.auditLog()));
        results.add(result);
      } catch (RuntimeException error) {
        results.add(failed(error.toString()));
      }
    }
    return Map.of("results", results);
  }

  private static List<String> matchedRules(Audit.AuditLog log) {
    List<String> ids = new ArrayList<>();
    for (var entry : CollectionConverters.asJava(log.entries())) {
      if (entry.result() instanceof Audit.DecisionTableEvaluationResult table) {
        CollectionConverters.asJava(table.matchedRules()).forEach(it -> ids.add(it.rule().id()));
      }
    }
    return ids;
  }

  private static Map<String, Object> failed(String message) {
    return Map.of("failed", message);
  }

  private static Map<String, Object> value(Object value) {
    return Collections.singletonMap("value", variable(value));
  }

  /** Converts a result to the JSON of a process variable. */
  private static Object variable(Object value) {
    return switch (value) {
      case null -> null;
      case ValFunction function -> null;
      case ValRange range -> null;
      case Boolean flag -> flag;
      case scala.math.BigDecimal number -> number.bigDecimal();
      case scala.collection.Map<?, ?> context -> {
        Map<Object, Object> entries = new LinkedHashMap<>();
        CollectionConverters.asJava(context).forEach((key, it) -> entries.put(key, variable(it)));
        yield entries;
      }
      case scala.collection.Seq<?> list ->
          CollectionConverters.asJava(list).stream().map(Reference::variable).toList();
      case ValTime time -> time.value().format();
      case OffsetTime time -> time.format(DateTimeFormatter.ISO_TIME);
      case LocalDateTime local -> local.format(DateTimeFormatter.ISO_DATE_TIME);
      case ZonedDateTime zoned -> zoned.format(DateTimeFormatter.ISO_DATE_TIME);
      case Duration days -> new ValDayTimeDuration(days).toString();
      case Period months -> new ValYearMonthDuration(months).toString();
      default -> value.toString();
    };
  }

  /** Keeps the region of a time, which the default mapper turns into an offset. */
  private static final class ZonedTimes extends JavaCustomValueMapper {
    @Override
    public Optional<Val> toValue(Object value, Function<Object, Val> inner) {
      return Optional.empty();
    }

    @Override
    public Optional<Object> unpackValue(Val value, Function<Val, Object> inner) {
      return value instanceof ValTime ? Optional.of(value) : Optional.empty();
    }
  }
}
