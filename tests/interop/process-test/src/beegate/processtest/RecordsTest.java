package beegate.processtest;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ObjectNode;
import io.camunda.zeebe.protocol.record.Record;
import io.camunda.zeebe.protocol.record.ValueType;
import io.camunda.zeebe.protocol.record.ValueTypeMapping;
import java.io.IOException;
import java.lang.reflect.Method;
import java.lang.reflect.ParameterizedType;
import java.lang.reflect.Type;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.Collection;
import java.util.EnumSet;
import java.util.HashMap;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledIfSystemProperty;

/**
 * Checks exported records against the interfaces of zeebe-protocol. Zeebe's exporters write one
 * JSON field per getter, so every field needs a getter of its name and type.
 */
class RecordsTest {
  private static final ObjectMapper JSON = new ObjectMapper();
  private static final Pattern GETTER = Pattern.compile("(?:get|is)([A-Z])(.*)");

  @Test
  @EnabledIfSystemProperty(named = "events", matches = ".+")
  void exportedRecordsMatchTheirInterfaces() throws IOException {
    EnumSet<ValueType> seen = EnumSet.noneOf(ValueType.class);
    Set<String> mismatches = new TreeSet<>();
    for (String line : Files.readAllLines(Path.of(System.getProperty("events")))) {
      JsonNode record = JSON.readTree(line);
      assertTrue(record.path("position").asLong() > 0, line);
      seen.add(ValueType.valueOf(record.path("valueType").asText()));
      mismatches.addAll(mismatches(record));
    }
    assertEquals(Set.of(), mismatches);
    EnumSet<ValueType> expected =
        EnumSet.of(
            ValueType.PROCESS,
            ValueType.PROCESS_INSTANCE,
            ValueType.VARIABLE,
            ValueType.JOB,
            ValueType.INCIDENT,
            ValueType.USER_TASK,
            ValueType.MESSAGE_SUBSCRIPTION);
    assertTrue(seen.containsAll(expected), seen + " lacks some of " + expected);
  }

  @Test
  void wrongNamesTypesAndConstantsAreFound() throws IOException {
    String job = "{\"valueType\":\"JOB\",\"intent\":\"CREATED\",\"value\":{\"retries\":3}}";
    assertEquals(Set.of(), mismatches(JSON.readTree(job)));
    Map.of("retries", "retry", "3", "\"3\"", "CREATED", "BORN")
        .forEach((right, wrong) -> assertFalse(mismatches(parse(job.replace(right, wrong))).isEmpty(), wrong));
  }

  private static JsonNode parse(String json) {
    try {
      return JSON.readTree(json);
    } catch (IOException error) {
      throw new AssertionError(json, error);
    }
  }

  private static Set<String> mismatches(JsonNode record) {
    ValueType type = ValueType.valueOf(record.path("valueType").asText());
    var mapping = ValueTypeMapping.get(type);
    Set<String> found = new TreeSet<>();
    ObjectNode metadata = record.deepCopy();
    check(type + ".intent", mapping.getIntentClass(), metadata.remove("intent"), found);
    check(type + ".value", mapping.getValueClass(), metadata.remove("value"), found);
    check(type.name(), Record.class, metadata, found);
    return found;
  }

  private static void check(String path, Type type, JsonNode json, Set<String> found) {
    Class<?> raw = (Class<?>) (type instanceof ParameterizedType generic ? generic.getRawType() : type);
    if (!hasType(raw, json)) {
      found.add(path + ": " + json + " is not a " + raw.getSimpleName());
    } else if (type instanceof ParameterizedType generic) {
      // The elements of a collection or the values of a map.
      Type[] arguments = generic.getActualTypeArguments();
      json.forEach(element -> check(path + "[]", arguments[arguments.length - 1], element, found));
    } else if (raw.isInterface()) {
      Map<String, Type> getters = getters(raw);
      for (var field : json.properties()) {
        String name = path + "." + field.getKey();
        if (getters.containsKey(field.getKey())) {
          check(name, getters.get(field.getKey()), field.getValue(), found);
        } else {
          found.add(name + " has no getter in " + raw.getSimpleName());
        }
      }
    }
  }

  private static boolean hasType(Class<?> type, JsonNode json) {
    if (type == long.class || type == Long.class) {
      return json.isIntegralNumber() && json.canConvertToLong();
    } else if (type == int.class || type == Integer.class) {
      return json.isInt();
    } else if (type == boolean.class) {
      return json.isBoolean();
    } else if (type == String.class || type == byte[].class) {
      return json.isTextual();
    } else if (type.isEnum()) {
      return Arrays.stream(type.getEnumConstants()).anyMatch(it -> ((Enum<?>) it).name().equals(json.textValue()));
    } else if (Collection.class.isAssignableFrom(type)) {
      return json.isArray();
    }
    return type == Object.class || json.isObject();
  }

  private static Map<String, Type> getters(Class<?> type) {
    Map<String, Type> getters = new HashMap<>();
    for (Method method : type.getMethods()) {
      var getter = GETTER.matcher(method.getName());
      if (getter.matches()) {
        getters.put(getter.group(1).toLowerCase() + getter.group(2), method.getGenericReturnType());
      }
    }
    return getters;
  }
}
