package beegate.peers;

import com.auth0.jwt.JWT;
import com.auth0.jwt.exceptions.JWTDecodeException;
import java.lang.reflect.Type;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/**
 * The caller of a command, as a broker reads it from the authorization data.
 *
 * @param encoding "jwt", "msgpack", or "none" if there are no claims
 */
record Claims(String encoding, Map<String, Object> values) {
  private enum Format { UNKNOWN, JWT }

  static Claims decode(byte[] authorization, int minor) throws Malformed {
    Map<String, Type> properties = new HashMap<>(Map.of("format", Format.class, "authData", String.class));
    if (minor >= 8) {
      properties.put("claims", Map.class);
    }
    Map<String, Object> info = MsgPack.readMap(authorization);
    Schema.validate(properties, info);
    if ("JWT".equals(info.get("format"))) {
      return new Claims("jwt", fromJwt((String) info.getOrDefault("authData", "")));
    }
    return info.get("claims") instanceof byte[] claims ? fromDocument(claims) : new Claims("none", Map.of());
  }

  static Claims fromDocument(byte[] document) throws Malformed {
    return new Claims("msgpack", MsgPack.readDocument(document));
  }

  /** The brokers' decoder supports scalars and lists. An object becomes null. */
  private static Map<String, Object> fromJwt(String token) throws Malformed {
    Map<String, Object> values = new HashMap<>();
    try {
      JWT.decode(token).getClaims().forEach((name, claim) -> {
        Object value = claim.as(Object.class);
        values.put(name, value instanceof Map ? null : value);
      });
    } catch (JWTDecodeException error) {
      throw new Malformed("Unreadable token: " + error.getMessage());
    }
    return values;
  }

  boolean flag(String name) {
    return (Boolean) values.getOrDefault(name, false);
  }

  String string(String name) {
    return (String) values.get(name);
  }

  @SuppressWarnings("unchecked")
  List<String> strings(String name) {
    return (List<String>) values.get(name);
  }

  boolean anonymous() {
    return flag("authorized_anonymous_user");
  }
}
