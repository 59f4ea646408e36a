package beegate.peers;

import io.atomix.utils.net.Address;
import java.lang.reflect.Type;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/** The job streams that gateways registered at a member. */
final class Streams {
  private static final int HEADER = 8;
  private static final int ID = 16;
  private static final short SCHEMA = 2;

  private final int member;
  private final List<Stream> streams = new ArrayList<>();

  Streams(int member) {
    this.member = member;
  }

  /** A registered stream; the id is opaque. */
  record Stream(byte[] id, String type, long timeout, Address gateway) {
    /** A request that pushes a job with this key, activated now. */
    byte[] push(long key) {
      long deadline = System.currentTimeMillis() + timeout;
      byte[] job = MsgPack.write(Map.of("key", key, "record", Map.of("type", type, "deadline", deadline)));
      var request = ByteBuffer.allocate(HEADER + ID + 4 + job.length).order(ByteOrder.LITTLE_ENDIAN);
      header(request, ID, 402).put(id).putInt(job.length).put(job);
      return request.array();
    }
  }

  synchronized byte[] add(Address gateway, int minor, String prefix, byte[] request) {
    var input = ByteBuffer.wrap(request).order(ByteOrder.LITTLE_ENDIAN).position(HEADER);
    byte[] id = take(input, ID);
    String type = new String(take(input, input.getInt()), StandardCharsets.UTF_8);
    String outcome;
    try {
      Map<String, Object> metadata = MsgPack.readMap(take(input, input.getInt()));
      boolean permitted = isPermitted(minor, metadata);
      // Brokers accept the stream of a caller without permission, but push nothing to it.
      if (permitted) {
        streams.add(new Stream(id, type, ((Number) metadata.get("timeout")).longValue(), gateway));
      }
      outcome = permitted ? "ACCEPTED" : "FORBIDDEN";
    } catch (Malformed | Rejection error) {
      outcome = error.getMessage();
    }
    Main.report("stream", "" + member, type, outcome, prefix);
    return header(ByteBuffer.allocate(HEADER).order(ByteOrder.LITTLE_ENDIAN), 0, 403).array();
  }

  private static boolean isPermitted(int minor, Map<String, Object> metadata) throws Malformed, Rejection {
    Map<String, Type> properties = new HashMap<>(Map.of(
        "worker", String.class, "timeout", long.class, "variables", String[].class, "tenantIds", String[].class));
    Map<Integer, Map<String, Type>> added = Map.of(
        8, Map.of("claims", Map.class),
        9, Map.of("tenantFilter", String.class),
        10, Map.of("withLease", boolean.class));
    added.forEach((since, more) -> properties.putAll(minor >= since ? more : Map.of()));
    Schema.validate(properties, metadata);
    if (minor < 8) {
      return true;
    }
    Claims claims = Claims.fromDocument((byte[]) metadata.getOrDefault("claims", new byte[0]));
    return claims.anonymous() || Directory.permits(Directory.owners(claims, minor));
  }

  synchronized byte[] remove(byte[] request) {
    byte[] id = take(ByteBuffer.wrap(request).position(HEADER), ID);
    streams.removeIf(stream -> java.util.Arrays.equals(stream.id(), id));
    return header(ByteBuffer.allocate(HEADER).order(ByteOrder.LITTLE_ENDIAN), 0, 404).array();
  }

  synchronized byte[] clear(Address gateway) {
    streams.removeIf(stream -> stream.gateway().equals(gateway));
    return new byte[0];
  }

  synchronized List<Stream> of(String type) {
    return streams.stream().filter(stream -> stream.type().equals(type)).toList();
  }

  /** Whether the gateway accepted a pushed job. */
  static String outcome(byte[] reply) {
    int template = ByteBuffer.wrap(reply).order(ByteOrder.LITTLE_ENDIAN).getShort(2);
    return template == 405 ? "accepted" : "rejected";
  }

  private static ByteBuffer header(ByteBuffer out, int block, int template) {
    return out.putShort((short) block).putShort((short) template).putShort(SCHEMA).putShort(SCHEMA);
  }

  private static byte[] take(ByteBuffer input, int length) {
    byte[] bytes = new byte[length];
    input.get(bytes);
    return bytes;
  }
}
