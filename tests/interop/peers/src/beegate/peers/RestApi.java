package beegate.peers;

import com.auth0.jwt.JWT;
import com.auth0.jwt.algorithms.Algorithm;
import com.auth0.jwt.exceptions.JWTVerificationException;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.time.Instant;
import java.util.Base64;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;

/**
 * The part of a secured cluster's REST API that authenticates callers, and the token endpoint of
 * its identity provider. A real cluster accepts either Basic or Bearer; this one accepts both.
 */
final class RestApi {
  private static final int TOKEN_SECONDS = 3600;
  private static final Algorithm SIGNATURE = Algorithm.HMAC256(UUID.randomUUID().toString());
  private static final ObjectMapper JSON = new ObjectMapper();

  /** Additional claims in each client's token. Its secret is its id followed by "-secret". */
  private static final Map<String, Map<String, ?>> CLIENTS = Map.of(
      "worker", Map.of(),
      "mapped", Map.of("realm_access", Map.of("roles", List.of("offline_access", "process-admin"))),
      "grouped", Map.of("groups", List.of("operators")),
      "unprivileged", Map.of("realm_access", Map.of("roles", List.of("offline_access"))));

  private RestApi() {}

  /** Returns the port. */
  static int start() throws IOException {
    HttpServer server = HttpServer.create(new InetSocketAddress(Layout.HOST, 0), 0);
    server.createContext("/token", RestApi::issueToken);
    server.createContext("/v2/", RestApi::serve);
    server.start();
    return server.getAddress().getPort();
  }

  /** The client credentials grant. */
  private static void issueToken(HttpExchange exchange) throws IOException {
    Map<String, String> form = new HashMap<>();
    for (String pair : new String(exchange.getRequestBody().readAllBytes(), StandardCharsets.UTF_8).split("&")) {
      String[] parts = pair.split("=", 2);
      form.put(parts[0], parts[parts.length - 1]);
    }
    String client = form.getOrDefault("client_id", "");
    if (!CLIENTS.containsKey(client) || !(client + "-secret").equals(form.get("client_secret"))) {
      respond(exchange, 401, Map.of("error", "invalid_client"));
      return;
    }
    String token = JWT.create()
        .withPayload(CLIENTS.get(client))
        .withSubject(UUID.randomUUID().toString())
        .withClaim("client_id", client)
        .withAudience("orchestration-api")
        .withExpiresAt(Instant.now().plusSeconds(TOKEN_SECONDS))
        .sign(SIGNATURE);
    respond(exchange, 200, Map.of("access_token", token, "token_type", "Bearer", "expires_in", TOKEN_SECONDS));
  }

  private static void serve(HttpExchange exchange) throws IOException {
    Map<String, Object> claims = authenticate(exchange.getRequestHeaders().getFirst("Authorization"));
    if (claims == null) {
      respond(exchange, 401, Map.of("status", 401, "title", "Unauthorized"));
    } else if (exchange.getRequestURI().getPath().equals("/v2/authentication/me")) {
      respond(exchange, 200, currentUser(new Claims("msgpack", claims)));
    } else {
      respond(exchange, 404, Map.of("status", 404, "title", "Not Found"));
    }
  }

  /** The claims that the cluster's own gateway would send to brokers, or null. */
  private static Map<String, Object> authenticate(String authorization) {
    String[] parts = authorization == null ? new String[0] : authorization.split(" ");
    if (parts.length != 2) {
      return null;
    }
    if (parts[0].equals("Basic")) {
      String[] login = new String(Base64.getDecoder().decode(parts[1]), StandardCharsets.UTF_8).split(":", 2);
      boolean valid = Directory.USERS.contains(login[0]) && login[login.length - 1].equals(login[0] + "-password");
      return valid ? Map.of("authorized_username", login[0]) : null;
    }
    try {
      Map<String, Object> token = new HashMap<>();
      JWT.require(SIGNATURE).build().verify(parts[1]).getClaims()
          .forEach((name, claim) -> token.put(name, claim.as(Object.class)));
      return Map.of("authorized_client_id", token.get("client_id"), "user_token_claims", token,
          "user_groups_claims", token.getOrDefault("groups", List.of()));
    } catch (JWTVerificationException invalid) {
      return null;
    }
  }

  /** A CamundaUserResult. It has no field for a client id, and a client's username is null. */
  private static Map<String, Object> currentUser(Claims claims) {
    Set<String> owners;
    try {
      owners = Directory.owners(claims, Integer.MAX_VALUE);
    } catch (Rejection impossible) {
      throw new AssertionError("only old versions reject claims", impossible);
    }
    Map<String, Object> user = new HashMap<>();
    user.put("username", claims.string("authorized_username"));
    user.put("groups", owners.stream().filter(it -> it.startsWith("GROUP:")).map(it -> it.split(":")[1]).toList());
    user.put("tenants", Directory.tenants(owners).stream().map(id -> Map.of("tenantId", id, "name", id)).toList());
    user.putAll(Map.of("roles", List.of(), "authorizedComponents", List.of(), "c8Links", Map.of(), "canLogout", false));
    return user;
  }

  private static void respond(HttpExchange exchange, int status, Object body) throws IOException {
    byte[] bytes = JSON.writeValueAsBytes(body);
    exchange.getResponseHeaders().set("Content-Type", "application/json");
    exchange.sendResponseHeaders(status, bytes.length);
    try (var output = exchange.getResponseBody()) {
      output.write(bytes);
    }
  }
}
