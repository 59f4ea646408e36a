package beegate.peers;

import java.io.ByteArrayOutputStream;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.IntStream;

/** Encodes the cluster configuration. Its protobuf classes are not available under Apache-2.0. */
final class Configuration {
  private static final AtomicInteger VERSIONS = new AtomicInteger();
  private static final int ACTIVE = 2;

  private Configuration() {}

  /** A GossipState with a new version, in which every member has every partition. */
  static byte[] of(Layout layout, int minor, int partitions, List<Integer> active) {
    byte[] version = number(1, VERSIONS.incrementAndGet());
    byte[] routing = join(version, requestHandling(minor, partitions, active),
        message(3, message(1, signed(1, partitions))));
    byte[] updated = join(number(1, 1), message(2, number(1, 1_700_000_000L)));
    byte[] topology = join(version,
        members(2, layout, updated, number(3, ACTIVE), replicas(4, partitions)), message(5, routing));
    if (minor < 10) {
      return message(1, topology);
    }
    // 8.10 adds the same data in a layout that supports several partition groups.
    byte[] global = join(version, members(3, layout, updated, number(3, ACTIVE)));
    byte[] group = join(version, members(3, layout, updated, replicas(3, partitions)), message(4, routing));
    byte[] groups = message(3, string(1, "default"), message(2, group));
    return join(message(1, topology), message(2, message(2, global), groups));
  }

  /** The partitions that accept creations: a list up to 8.7, a RequestHandling from 8.8 on. */
  private static byte[] requestHandling(int minor, int partitions, List<Integer> active) {
    if (minor < 8) {
      return message(2, list(active));
    }
    if (active.size() == partitions) {
      return message(4, message(1, signed(1, partitions)));
    }
    // Partition 1 is the base, and the other active ones are listed.
    return message(4, message(2, signed(1, 1), message(2, list(active.subList(1, active.size())))));
  }

  /** A map from each member's id to the same state. */
  private static byte[] members(int field, Layout layout, byte[]... state) {
    return join(IntStream.range(0, layout.members())
        .mapToObj(member -> message(field, string(1, layout.id(member).id()), message(2, state)))
        .toArray(byte[][]::new));
  }

  /** A map from each partition's id to an active replica. */
  private static byte[] replicas(int field, int partitions) {
    return join(IntStream.rangeClosed(1, partitions)
        .mapToObj(partition -> message(field, number(1, partition), message(2, number(1, ACTIVE), number(2, 1))))
        .toArray(byte[][]::new));
  }

  private static byte[] string(int field, String value) {
    return message(field, value.getBytes(StandardCharsets.UTF_8));
  }

  private static byte[] list(List<Integer> numbers) {
    var out = new ByteArrayOutputStream();
    for (int number : numbers) {
      varint(out, 2L * number);
    }
    return out.toByteArray();
  }

  private static byte[] signed(int field, int value) {
    return number(field, 2L * value);
  }

  private static byte[] number(int field, long value) {
    var out = new ByteArrayOutputStream();
    out.write(field << 3);
    varint(out, value);
    return out.toByteArray();
  }

  private static byte[] message(int field, byte[]... parts) {
    byte[] content = join(parts);
    var out = new ByteArrayOutputStream();
    out.write(field << 3 | 2);
    varint(out, content.length);
    out.writeBytes(content);
    return out.toByteArray();
  }

  private static void varint(ByteArrayOutputStream out, long value) {
    for (; value > 127; value >>>= 7) {
      out.write((int) (value & 127 | 128));
    }
    out.write((int) value);
  }

  private static byte[] join(byte[]... parts) {
    var out = new ByteArrayOutputStream();
    for (byte[] part : parts) {
      out.writeBytes(part);
    }
    return out.toByteArray();
  }
}
