package beegate.peers;

import io.atomix.cluster.MemberId;
import io.atomix.utils.net.Address;
import io.camunda.zeebe.util.MemberIdUtil;
import java.util.List;

/**
 * The ids and addresses of the members, which are numbered from 0.
 *
 * @param zoned whether they alternate between two zones, which requires 8.10
 */
record Layout(int members, int firstPort, boolean zoned) {
  static final String HOST = "127.0.0.1";
  private static final List<String> ZONES = List.of("east", "west");

  String zone(int member) {
    return zoned ? ZONES.get(member % ZONES.size()) : null;
  }

  /** Unique only within a zone. */
  int nodeIndex(int member) {
    return zoned ? member / ZONES.size() : member;
  }

  MemberId id(int member) {
    return MemberId.from(MemberIdUtil.memberIdString(zone(member), nodeIndex(member)));
  }

  Address address(int member) {
    return Address.from(HOST, firstPort + member);
  }
}
