package beegate.peers;

import io.camunda.zeebe.protocol.record.ValueType;
import io.camunda.zeebe.protocol.record.ValueTypeMapping;
import java.lang.reflect.Method;
import java.lang.reflect.ParameterizedType;
import java.lang.reflect.Type;
import java.util.Arrays;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.regex.Pattern;

/**
 * Validates a record against its interface in this version's zeebe-protocol: each getter is a
 * property. The tables list what only the brokers' record classes reveal.
 *
 * <p>Brokers reject missing and mistyped properties. An unknown property they store and never read,
 * so its value is lost without an error. The peers reject that too, to make the loss visible.
 */
final class Schema {
  /** Properties without a default value. */
  private static final Map<String, String> REQUIRED = Map.ofEntries(
      Map.entry("BatchOperationLifecycleManagementRecordValue", "batchOperationKey"),
      Map.entry("ClusterVariableRecordValue", "name"),
      Map.entry("DeploymentResource", "resource"),
      Map.entry("ExpressionRecordValue", "expression"),
      Map.entry("JobBatchRecordValue", "type"),
      Map.entry("MappingRuleRecordValue", "mappingRuleId"),
      Map.entry("MessageCorrelationRecordValue", "name correlationKey"),
      Map.entry("MessageRecordValue", "name correlationKey timeToLive"),
      Map.entry("ProcessInstanceCreationStartInstructionValue", "elementId"),
      Map.entry("ProcessInstanceMigrationRecordValue", "processInstanceKey targetProcessDefinitionKey"),
      Map.entry("ProcessInstanceModificationActivateInstructionValue", "elementId"),
      Map.entry("ProcessInstanceModificationRecordValue", "processInstanceKey"),
      Map.entry("ResourceDeletionRecordValue", "resourceKey"),
      Map.entry("SignalRecordValue", "signalName"),
      Map.entry("UserRecordValue", "username"),
      Map.entry("VariableDocumentRecordValue", "scopeKey"));

  /** Properties that have no getter, or another name or type than their getter. */
  private static final Map<String, Map<String, Type>> ON_THE_WIRE = Map.of(
      "ClusterVariableRecordValue", Map.of("value", byte[].class),
      "DecisionEvaluationRecordValue", Map.of("decisionOutput", byte[].class),
      "ExpressionRecordValue", Map.of("resultValue", byte[].class),
      "JobBatchRecordValue", Map.of("variables", String[].class),
      "JobRecordValue", Map.of("customHeaders", Object.class),
      "JobResultValue", Map.of(
          "isCompletionConditionFulfilled", boolean.class, "isCancelRemainingInstances", boolean.class),
      "ProcessInstanceCreationRecordValue", Map.of("fetchVariables", String[].class),
      "ProcessInstanceModificationRecordValue", Map.of("activatedElementInstanceKeys", long[].class),
      "Resource", Map.of("resource", byte[].class),
      "UserTaskRecordValue", Map.of("customHeaders", Object.class));

  private static final Pattern GETTER = Pattern.compile("(?:get|is)([A-Z])(.*)");
  private static final Map<Class<?>, Map<String, Type>> PROPERTIES = new ConcurrentHashMap<>();

  private Schema() {}

  static void validate(ValueType type, Map<String, Object> record) throws Malformed {
    validateRecord(ValueTypeMapping.get(type).getValueClass(), record);
  }

  /** Validates an object that has no interface in zeebe-protocol. */
  static void validate(Map<String, Type> properties, Map<?, ?> object) throws Malformed {
    for (var property : object.entrySet()) {
      Type type = properties.get(property.getKey());
      if (type == null) {
        throw new Malformed("Unknown property '" + property.getKey() + "'");
      }
      try {
        validateValue(type, property.getValue());
      } catch (Malformed cause) {
        throw new Malformed("Could not read property '" + property.getKey() + "'; " + cause.getMessage());
      }
    }
  }

  private static void validateRecord(Class<?> type, Map<?, ?> record) throws Malformed {
    validate(PROPERTIES.computeIfAbsent(type, Schema::properties), record);
    for (String name : REQUIRED.getOrDefault(type.getSimpleName(), "").split(" ")) {
      if (!name.isEmpty() && !record.containsKey(name)) {
        throw new Malformed("Property '" + name + "' has no valid value");
      }
    }
  }

  private static Map<String, Type> properties(Class<?> type) {
    Map<String, Type> properties = new HashMap<>();
    for (Method method : type.getMethods()) {
      var getter = GETTER.matcher(method.getName());
      if (getter.matches()) {
        properties.put(getter.group(1).toLowerCase() + getter.group(2), method.getGenericReturnType());
      }
    }
    ON_THE_WIRE.getOrDefault(type.getSimpleName(), Map.of()).forEach((name, wireType) -> {
      var getter = GETTER.matcher(name);
      if (getter.matches()) {
        properties.remove(getter.group(1).toLowerCase() + getter.group(2));
      }
      properties.put(name, wireType);
    });
    return properties;
  }

  private static void validateValue(Type type, Object value) throws Malformed {
    Class<?> raw = (Class<?>) (type instanceof ParameterizedType generic ? generic.getRawType() : type);
    if (raw == Map.class) {
      MsgPack.readDocument(expect(byte[].class, value));
    } else if (raw == byte[].class || raw == String.class || raw == Object.class) {
      expect(raw, value);
    } else if (raw.isArray() || Collection.class.isAssignableFrom(raw)) {
      Type element = raw.isArray() ? raw.getComponentType() : ((ParameterizedType) type).getActualTypeArguments()[0];
      for (Object item : expect(List.class, value)) {
        validateValue(element, item);
      }
    } else if (raw == boolean.class || raw == Boolean.class) {
      expect(Boolean.class, value);
    } else if (raw == int.class || raw == Integer.class) {
      expect(Integer.class, value);
    } else if (raw == long.class || raw == Long.class) {
      expect(Long.class, value instanceof Integer small ? (Object) small.longValue() : value);
    } else if (raw.isEnum()) {
      String name = expect(String.class, value);
      Object[] constants = raw.getEnumConstants();
      if (constants.length > 0 && Arrays.stream(constants).noneMatch(it -> ((Enum<?>) it).name().equals(name))) {
        throw new Malformed("No enum constant " + raw.getSimpleName() + "." + name);
      }
    } else {
      validateRecord(raw, expect(Map.class, value));
    }
  }

  private static <T> T expect(Class<T> type, Object value) throws Malformed {
    if (!type.isInstance(value)) {
      throw new Malformed("Expected " + type.getSimpleName() + ", but found " + value);
    }
    return type.cast(value);
  }
}
