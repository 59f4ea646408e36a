package beegate.peers;

import io.camunda.zeebe.protocol.record.ValueType;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.atomic.AtomicLong;

/**
 * The checks that a broker's engine applies to a command, with authorizations and multi-tenancy on.
 * There is no state: an accepted record is returned as its own event.
 */
final class Engine {
  /** The number of bits below the partition id in a key. */
  private static final int KEY_BITS = 51;

  private static final AtomicLong KEYS = new AtomicLong();

  /** Every poll for this job type gets one job of a user task listener. */
  private static final String LISTENER_JOB_TYPE = "review";

  private static final Set<String> CORRECTABLE =
      Set.of("assignee", "candidateGroupsList", "candidateUsersList", "dueDate", "followUpDate", "priority");

  private Engine() {}

  static long nextKey(int partition) {
    return ((long) partition << KEY_BITS) + KEYS.incrementAndGet();
  }

  /** Checks the command and turns {@code record} into the value of its event. */
  static void process(int minor, int partition, ValueType type, Map<String, Object> record, Claims claims)
      throws Rejection {
    boolean permitted = authorize(minor, type, record, claims);
    switch (type) {
      case JOB -> checkCorrections(record);
      case AUTHORIZATION -> checkOwnerExists(record, claims);
      case JOB_BATCH -> {
        if (((Number) record.getOrDefault("timeout", -1)).longValue() < 1) {
          throw new Rejection("INVALID_ARGUMENT", "The timeout must be greater than zero");
        }
        if (permitted && LISTENER_JOB_TYPE.equals(record.get("type"))) {
          record.put("jobKeys", List.of(nextKey(partition)));
          record.put("jobs", List.of(listenerJob(partition, record)));
        }
      }
      case PROCESS_INSTANCE_CREATION -> record.putAll(
          Map.of("processInstanceKey", nextKey(partition), "processDefinitionKey", nextKey(1), "version", 1));
      default -> {}
    }
  }

  /** Returns false for a poll without permission, which is not rejected but finds no jobs. */
  private static boolean authorize(int minor, ValueType type, Map<String, Object> record, Claims claims)
      throws Rejection {
    if (minor < 8) {
      // These brokers know no callers, and trust the gateway's list of tenants.
      List<String> listed = claims.strings("authorized_tenants");
      checkTenants(type, record, listed != null ? listed : List.of(Directory.DEFAULT_TENANT), "UNAUTHORIZED");
      return true;
    }
    if (claims.anonymous()) {
      return true;
    }
    Set<String> owners = Directory.owners(claims, minor);
    boolean permitted = Directory.permits(owners);
    if (!permitted && type != ValueType.JOB_BATCH) {
      throw new Rejection("FORBIDDEN", "Insufficient permissions to perform operation on resource '%s'", type);
    }
    checkTenants(type, record, Directory.tenants(owners), type == ValueType.JOB_BATCH ? "UNAUTHORIZED" : "FORBIDDEN");
    return permitted;
  }

  private static void checkTenants(ValueType type, Map<String, Object> record, List<String> assigned, String rejection)
      throws Rejection {
    List<?> requested = switch (type) {
      case JOB_BATCH -> (List<?>) record.getOrDefault("tenantIds", List.of());
      case DEPLOYMENT, PROCESS_INSTANCE_CREATION, MESSAGE, MESSAGE_CORRELATION, SIGNAL, DECISION_EVALUATION ->
          List.of(record.getOrDefault("tenantId", Directory.DEFAULT_TENANT));
      // Other commands address an entity by its key, and the peers store no entities.
      default -> List.of();
    };
    for (Object tenant : requested) {
      if (!assigned.contains(tenant)) {
        throw new Rejection(rejection, "The caller is not assigned to tenant '%s'", tenant);
      }
    }
  }

  private static void checkCorrections(Map<String, Object> job) throws Rejection {
    if (job.get("result") instanceof Map<?, ?> result && result.get("correctedAttributes") instanceof List<?> names) {
      for (Object name : names) {
        if (!CORRECTABLE.contains(name)) {
          throw new Rejection("INVALID_ARGUMENT", "Property '%s' cannot be corrected", name);
        }
      }
    }
  }

  /** Brokers can check this only if the gateway says that the cluster stores such owners. */
  private static void checkOwnerExists(Map<String, Object> authorization, Claims claims) throws Rejection {
    String id = (String) authorization.get("ownerId");
    boolean missing = switch ((String) authorization.getOrDefault("ownerType", "")) {
      case "USER" -> claims.flag("is_camunda_users_enabled") && !Directory.USERS.contains(id);
      case "GROUP" -> claims.flag("is_camunda_groups_enabled") && !Directory.hasGroup(id);
      default -> false;
    };
    if (missing) {
      throw new Rejection("NOT_FOUND", "The owner '%s' does not exist", id);
    }
  }

  private static Map<String, Object> listenerJob(int partition, Map<String, Object> batch) {
    Map<String, Object> job = new HashMap<>(Map.of(
        "type", LISTENER_JOB_TYPE, "jobKind", "TASK_LISTENER", "jobListenerEventType", "ASSIGNING",
        "worker", batch.getOrDefault("worker", ""), "retries", 3, "bpmnProcessId", "demo", "elementId", "task",
        "processDefinitionVersion", 1, "tenantId", Directory.DEFAULT_TENANT));
    job.put("deadline", System.currentTimeMillis() + ((Number) batch.get("timeout")).longValue());
    for (String key : List.of("processDefinitionKey", "processInstanceKey", "elementInstanceKey")) {
      job.put(key, nextKey(partition));
    }
    job.put("customHeaders", Map.of(
        "io.camunda.zeebe:userTaskKey", "" + nextKey(partition), "io.camunda.zeebe:action", "assign"));
    return job;
  }
}
