package beegate.peers;

import com.jayway.jsonpath.JsonPath;
import com.jayway.jsonpath.JsonPathException;
import java.util.Collection;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;

/**
 * The users, groups, mapping rules, authorizations and tenants of the cluster. An owner is written
 * as TYPE:id and has either all permissions or none.
 */
final class Directory {
  static final String DEFAULT_TENANT = "<default>";

  /** Each user's password is its name followed by "-password". */
  static final Set<String> USERS = Set.of("demo", "operator", "guest");

  private static final Map<String, List<String>> GROUPS = Map.of("USER:operator", List.of("operators"));

  private record MappingRule(String id, String claim, String value) {}

  private static final List<MappingRule> MAPPING_RULES =
      List.of(new MappingRule("process-admins", "$.realm_access.roles", "process-admin"));

  private static final Set<String> PERMITTED =
      Set.of("USER:demo", "CLIENT:worker", "GROUP:operators", "MAPPING_RULE:process-admins");

  private static final Map<String, Set<String>> TENANTS = Map.of(
      DEFAULT_TENANT, Set.of("USER:demo", "USER:guest", "CLIENT:worker", "CLIENT:unprivileged",
          "GROUP:operators", "MAPPING_RULE:process-admins"),
      "acme", Set.of("USER:demo", "MAPPING_RULE:process-admins"));

  private Directory() {}

  /** The caller itself, its groups, and the mapping rules that match its token. */
  static Set<String> owners(Claims claims, int minor) throws Rejection {
    Set<String> owners = new HashSet<>();
    String client = claims.string("authorized_client_id");
    String user = claims.string("authorized_username");
    if (client != null || user != null) {
      String caller = client != null ? "CLIENT:" + client : "USER:" + user;
      owners.add(caller);
      // Groups from the token replace the stored ones.
      List<String> claimed = claims.strings("user_groups_claims");
      for (String group : claimed != null ? claimed : GROUPS.getOrDefault(caller, List.of())) {
        owners.add("GROUP:" + group);
      }
    }
    Object token = claims.values().getOrDefault("user_token_claims", Map.of());
    if (token == null && minor < 10) {
      throw new Rejection("PROCESSING_ERROR", "Mapping rules cannot be evaluated: the token claims are null");
    }
    for (MappingRule rule : MAPPING_RULES) {
      if (token != null && matches(rule, token)) {
        owners.add("MAPPING_RULE:" + rule.id());
      }
    }
    return owners;
  }

  private static boolean matches(MappingRule rule, Object token) {
    try {
      Object value = JsonPath.compile(rule.claim()).read(token);
      return value instanceof Collection<?> values ? values.contains(rule.value()) : rule.value().equals(value);
    } catch (JsonPathException absent) {
      return false;
    }
  }

  static boolean permits(Set<String> owners) {
    return owners.stream().anyMatch(PERMITTED::contains);
  }

  static List<String> tenants(Set<String> owners) {
    return TENANTS.keySet().stream().filter(id -> owners.stream().anyMatch(TENANTS.get(id)::contains)).toList();
  }

  static boolean hasGroup(String id) {
    return GROUPS.values().stream().anyMatch(groups -> groups.contains(id));
  }
}
