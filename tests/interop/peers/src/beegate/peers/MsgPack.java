package beegate.peers;

import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.Map;
import org.msgpack.jackson.dataformat.MessagePackFactory;

/** MsgPack to and from maps, lists, strings, numbers and byte arrays. */
final class MsgPack {
  private static final ObjectMapper MAPPER = new ObjectMapper(new MessagePackFactory());

  private MsgPack() {}

  @SuppressWarnings("unchecked")
  static Map<String, Object> readMap(byte[] bytes) throws Malformed {
    Object value;
    try {
      value = MAPPER.readValue(bytes, Object.class);
    } catch (IOException | RuntimeException error) {
      throw new Malformed("not MsgPack: " + error.getClass().getSimpleName());
    }
    if (!(value instanceof Map)) {
      throw new Malformed("not a map");
    }
    return (Map<String, Object>) value;
  }

  /** Reads a document: a map, where no bytes or a single nil mean the empty one. */
  static Map<String, Object> readDocument(byte[] bytes) throws Malformed {
    boolean empty = bytes.length == 0 || bytes.length == 1 && bytes[0] == (byte) 0xc0;
    return empty ? Map.of() : readMap(bytes);
  }

  static byte[] write(Object value) {
    try {
      return MAPPER.writeValueAsBytes(value);
    } catch (IOException error) {
      throw new UncheckedIOException(error);
    }
  }
}
