package beegate.peers;

import io.camunda.zeebe.protocol.record.BrokerInfoEncoder;
import io.camunda.zeebe.protocol.record.MessageHeaderEncoder;
import io.camunda.zeebe.protocol.record.PartitionHealthStatus;
import io.camunda.zeebe.protocol.record.PartitionRole;
import java.lang.reflect.Method;
import java.util.Arrays;
import java.util.Base64;
import org.agrona.concurrent.UnsafeBuffer;

/** The member property in which a broker announces its partitions of one partition group. */
final class BrokerInfo {
  private BrokerInfo() {}

  /** Every member has every partition, and leadership is assigned round-robin. */
  static String encode(Layout layout, int id, int partitions, long term, String version, String group) throws Exception {
    int members = layout.members();
    // Brokers of 8.10 omit the counts, and only they have groups other than the default one.
    boolean counts = group.equals("default");
    var output = new UnsafeBuffer(new byte[4096]);
    var info = new BrokerInfoEncoder();
    info.wrapAndApplyHeader(output, 0, new MessageHeaderEncoder())
        .nodeId(layout.nodeIndex(id))
        .partitionsCount(counts ? partitions : BrokerInfoEncoder.partitionsCountNullValue())
        .clusterSize(members)
        .replicationFactor(counts ? members : BrokerInfoEncoder.replicationFactorNullValue());
    info.addressesCount(1).next().apiName("commandApi").address(layout.address(id).toString());
    var roles = info.partitionRolesCount(partitions);
    int led = 0;
    for (int partition = 1; partition <= partitions; partition++) {
      boolean leads = leader(layout, partition, term) == id;
      led += leads ? 1 : 0;
      roles.next().partitionId(partition).role(leads ? PartitionRole.LEADER : PartitionRole.FOLLOWER);
    }
    var terms = info.partitionLeaderTermsCount(led);
    for (int partition = 1; partition <= partitions; partition++) {
      if (leader(layout, partition, term) == id) {
        terms.next().partitionId(partition).term(term);
      }
    }
    // On the wire the version precedes the health list, although the schema has it the other way.
    info.version(version);
    var healths = info.partitionHealthCount(partitions);
    for (int partition = 1; partition <= partitions; partition++) {
      healths.next().partitionId(partition).healthStatus(PartitionHealthStatus.HEALTHY);
    }
    // Both were added in 8.10, in this order.
    setIfSupported(info, "zone", layout.zoned() ? layout.zone(id) : "");
    setIfSupported(info, "partitionGroup", group);
    byte[] bytes = Arrays.copyOf(output.byteArray(), MessageHeaderEncoder.ENCODED_LENGTH + info.encodedLength());
    return Base64.getEncoder().encodeToString(bytes);
  }

  private static long leader(Layout layout, int partition, long term) {
    return (partition - 1 + term - 1) % layout.members();
  }

  private static void setIfSupported(BrokerInfoEncoder info, String name, String value) throws Exception {
    for (Method method : BrokerInfoEncoder.class.getMethods()) {
      if (method.getName().equals(name) && Arrays.equals(method.getParameterTypes(), new Class<?>[] {String.class})) {
        method.invoke(info, value);
      }
    }
  }
}
