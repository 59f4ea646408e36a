import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;

/**
 * Compares the client's calls with the gateway's OpenAPI document. What the document lacks is sent,
 * and must be forwarded or refused by name.
 */
final class Rest {
  private final HttpClient http = HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();
  private final URI address;
  private final Compare findings;
  private final JsonNode document;
  /** Our operations by their routes, in the form of {@link Calls.Call}. */
  private final Map<String, JsonNode> operations = new HashMap<>();

  Rest(URI address, Compare findings) throws Exception {
    this.address = address;
    this.findings = findings;
    document = new ObjectMapper().readTree(send("GET /v2/openapi.json", "").body());
    for (var path : document.path("paths").properties()) {
      for (var operation : path.getValue().properties()) {
        var route = operation.getKey().toUpperCase() + " " + path.getKey();
        operations.put(route.replaceAll("\\{\\w+}", "{}"), operation.getValue());
      }
    }
  }

  /** Adds the differences to the findings, and returns a summary. */
  String compare(List<Calls.Call> calls) throws Exception {
    Set<String> routes = new TreeSet<>();
    int fields = 0;
    for (var call : calls) {
      if (call.routes().isEmpty()) {
        findings.faults.add("the path that " + call.sender() + " calls cannot be read");
      }
      routes.addAll(call.routes());
      fields += call.fields().size();
      checkFields(call);
    }
    for (var route : routes) {
      if (!operations.containsKey(route)) {
        checkUndocumented(route);
      }
    }
    // A rewritten client must not look like one without differences.
    if (routes.size() < 190 || fields < 1000) {
      findings.faults.add("only a part of the client's calls can be read");
    }
    return "REST: %d routes, %d request fields".formatted(routes.size(), fields);
  }

  private void checkUndocumented(String route) throws Exception {
    var response = send(route, "{}");
    if (response.statusCode() == 501) {
      findings.lacking.add(route + ": forwarded to a cluster, and refused by the embedded broker");
    } else if (response.statusCode() == 405 || response.body().contains("No endpoint")) {
      findings.faults.add(route + " is unknown");
    } else {
      findings.lacking.add(route + ": forwarded, but not in the OpenAPI document");
    }
  }

  private void checkFields(Calls.Call call) throws Exception {
    var routes = call.routes().stream().filter(route -> !body(route).isMissingNode()).toList();
    for (var field : call.fields()) {
      var parent = field.subList(0, field.size() - 1);
      // Only the outermost of the missing fields is listed.
      var candidates = routes.stream().filter(route -> has(body(route), parent)).toList();
      if (!candidates.isEmpty() && routes.stream().noneMatch(route -> has(body(route), field))) {
        checkUndocumented(candidates, field);
      }
    }
  }

  /** One class may call several routes, and the field may belong to any of them. */
  private void checkUndocumented(List<String> routes, List<String> field) throws Exception {
    var name = " " + String.join(".", field);
    for (var route : routes) {
      if (send(route, sample(field)).body().contains(field.getLast() + "] cannot be parsed")) {
        continue;
      }
      // The gateway passes the bodies of these operations on as they are.
      if (operations.get(route).at("/tags/0").asText().equals("searches")) {
        findings.lacking.add(route + name + ": forwarded, but not in the OpenAPI document");
      } else {
        findings.faults.add(route + name + " is ignored");
      }
      return;
    }
    findings.lacking.add(routes.getFirst() + name + ": refused by name");
  }

  private JsonNode body(String route) {
    var operation = operations.getOrDefault(route, document.path("none"));
    return operation.at("/requestBody/content/application~1json/schema");
  }

  /** Whether a schema has this field, or takes its object as a whole. */
  private boolean has(JsonNode schema, List<String> field) {
    if (field.isEmpty()) {
      return !schema.isMissingNode();
    }
    if (schema.has("$ref")) {
      return has(document.at(schema.path("$ref").asText().substring(1)), field);
    }
    for (var keyword : List.of("allOf", "oneOf", "anyOf")) {
      if (schema.path(keyword).valueStream().anyMatch(variant -> has(variant, field))) {
        return true;
      }
    }
    var name = field.getFirst();
    var inner = name.equals("[]") ? schema.path("items") : schema.path("properties").path(name);
    var isOpen = schema.path("type").asText().equals("object") && !schema.has("properties");
    return isOpen || has(inner, field.subList(1, field.size()));
  }

  /** A body that has only this field. */
  private static String sample(List<String> field) {
    var json = "\"1\"";
    for (var name : field.reversed()) {
      json = name.equals("[]") ? "[" + json + "]" : "{\"" + name + "\":" + json + "}";
    }
    return json;
  }

  private HttpResponse<String> send(String route, String body) throws Exception {
    var parts = route.replace("{}", "2251799813685249").split(" ");
    var request = HttpRequest.newBuilder(address.resolve(parts[1]));
    request.header("Content-Type", "application/json");
    request.method(parts[0], HttpRequest.BodyPublishers.ofString(body));
    return http.send(request.build(), HttpResponse.BodyHandlers.ofString());
  }
}
