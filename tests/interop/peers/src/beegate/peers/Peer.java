package beegate.peers;

import io.atomix.cluster.AtomixCluster;
import io.atomix.cluster.ClusterMembershipEvent;
import io.atomix.cluster.Member;
import io.atomix.cluster.Node;
import io.atomix.cluster.discovery.BootstrapDiscoveryProvider;
import io.atomix.utils.net.Address;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.CompletableFuture;

/** One member. */
final class Peer {
  private static final String HOST = "127.0.0.1";
  private static final String CONFIGURATION = "cluster-topology-sync";
  /** More than any test has. */
  private static final int PARTITIONS_MAX = 16;

  private final int id;
  private final int members;
  private final int port;
  private final String version;
  private final AtomixCluster cluster;
  private final Streams streams;
  /** Where gateways are. */
  private final Map<String, Address> gateways = new HashMap<>();

  private volatile byte[] configuration;

  Peer(int id, int members, int firstPort, int partitions, String version) throws Exception {
    this.id = id;
    streams = new Streams(id);
    this.members = members;
    this.port = firstPort + id;
    this.version = version;
    List<Node> others = new ArrayList<>();
    for (int other = 0; other < members; other++) {
      Address address = Address.from(HOST, firstPort + other);
      others.add(Node.builder().withId("" + other).withAddress(address).build());
    }
    var properties = new Properties();
    properties.setProperty("brokerInfo", info(partitions, "default"));
    configuration = Configuration.of(members, partitions, "none", List.of());
    cluster = AtomixCluster.builder(new SimpleMeterRegistry())
        .withClusterId("zeebe-cluster")
        .withMemberId("" + id)
        .withAddress(Address.from(HOST, port))
        .withMessagingInterface(HOST)
        .withMessagingPort(port)
        .withProperties(properties)
        .withMembershipProvider(new BootstrapDiscoveryProvider(others))
        .build();
  }

  void start() {
    cluster.getMembershipService().addListener(this::changed);
    cluster.start().join();
    var messaging = cluster.getMessagingService();
    messaging.registerHandler(CONFIGURATION, (from, told) -> answer(configuration));
    prefixes().forEach(this::serve);
  }

  /** Takes what gateways send to a partition group. */
  private void serve(String prefix) {
    var messaging = cluster.getMessagingService();
    for (int partition = 1; partition <= PARTITIONS_MAX; partition++) {
      int number = partition;
      messaging.registerHandler(prefix + "command-api-" + partition,
          (from, request) -> answer(Commands.execute(id, prefix, number, request)));
    }
    messaging.registerHandler(prefix + "stream-add", (from, request) -> answer(streams.add(from, prefix, request)));
    messaging.registerHandler(prefix + "stream-remove", (from, request) -> answer(streams.remove(request)));
    messaging.registerHandler(prefix + "stream-remove-all", (from, request) -> answer(streams.clear(from)));
  }

  /** Has another partition group from now on. */
  void open(String group, int partitions) throws Exception {
    serve(group + "-");
    cluster.getMembershipService().getLocalMember().properties()
        .setProperty("brokerInfo:" + group, info(partitions, group));
  }

  /** What names of subjects begin with: from 8.9 on with the partition group's, too, from 8.11 on only so. */
  private List<String> prefixes() {
    int minor = Integer.parseInt(version.split("\\.")[1]);
    return minor < 9 ? List.of("") : minor < 11 ? List.of("", "default-") : List.of("default-");
  }

  private static CompletableFuture<byte[]> answer(byte[] bytes) {
    return CompletableFuture.completedFuture(bytes);
  }

  private void changed(ClusterMembershipEvent event) {
    Member member = event.subject();
    if (member.properties().containsKey("brokerInfo")) {
      return;
    }
    Main.tell("member", "" + id, event.type().toString(), member.id().id());
    synchronized (gateways) {
      switch (event.type()) {
        case MEMBER_ADDED -> gateways.put(member.id().id(), member.address());
        case MEMBER_REMOVED -> gateways.remove(member.id().id());
        default -> {}
      }
    }
    if (event.type() == ClusterMembershipEvent.Type.MEMBER_ADDED) {
      tellConfiguration();
    }
  }

  /** Tells another cluster configuration from now on, and waits for the gateways' answers. */
  void configure(byte[] changed) {
    configuration = changed;
    tellConfiguration().forEach(CompletableFuture::join);
  }

  /** A gateway refuses it from a member that it has not met yet. It then has it from another. */
  private List<CompletableFuture<Void>> tellConfiguration() {
    List<Address> all;
    synchronized (gateways) {
      all = List.copyOf(gateways.values());
    }
    return all.stream().map(gateway -> cluster.getMessagingService()
        .sendAndReceive(gateway, CONFIGURATION, configuration, Duration.ofSeconds(10))
        .handle((reply, error) -> error == null ? reply.length + " bytes" : error.toString())
        .thenAccept(outcome -> Main.tell("configured", "" + id, outcome))).toList();
  }

  /** Announces another number of partitions; gossip carries it. */
  void announce(int partitions) throws Exception {
    cluster.getMembershipService().getLocalMember().properties().setProperty("brokerInfo", info(partitions, "default"));
  }

  /** Partitions are led in turn, and all members have all of them. */
  private String info(int partitions, String group) throws Exception {
    return Commands.info(id, members, partitions, HOST + ":" + port, version, group);
  }

  /** Says once that there are jobs, as soon as gossip has brought a subscription. */
  void available(String jobType, String prefix) throws InterruptedException {
    String topic = prefix + "jobsAvailable";
    while (cluster.getEventService().getSubscribers(topic).isEmpty()) {
      Thread.sleep(10);
    }
    cluster.getEventService().broadcast(topic, jobType);
  }

  void push(String jobType, long key) {
    for (Streams.Stream stream : streams.of(jobType)) {
      cluster.getMessagingService()
          .sendAndReceive(stream.gateway(), "stream-push", stream.push(key), Duration.ofSeconds(5))
          .whenComplete((reply, error) -> Main.tell("pushed", jobType,
              error == null ? Streams.outcome(reply) : error.toString()));
    }
  }
}
