package beegate.peers;

import io.atomix.cluster.AtomixCluster;
import io.atomix.cluster.ClusterConfig;
import io.atomix.cluster.ClusterMembershipEvent;
import io.atomix.cluster.Member;
import io.atomix.cluster.MemberId;
import io.atomix.cluster.Node;
import io.atomix.cluster.discovery.BootstrapDiscoveryProvider;
import io.atomix.cluster.messaging.MessagingConfig.CompressionAlgorithm;
import io.atomix.cluster.messaging.MessagingException.NoRemoteHandler;
import io.atomix.cluster.protocol.SwimMembershipProtocolConfig;
import io.atomix.utils.net.Address;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.io.File;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Properties;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.BiFunction;
import java.util.function.Supplier;

/** One cluster member that looks like a broker. */
final class Peer {
  /** More than any test uses. */
  private static final int PARTITIONS_MAX = 16;

  /** Long enough for a gateway to send its probe. */
  private static final int DELAY_SECONDS = 3;

  private static final AtomicBoolean DELAYS_NEXT_RESPONSE = new AtomicBoolean();

  private final Layout layout;
  private final int id;
  private final AtomixCluster cluster;
  private final Streams streams;
  private final Gossiper gossiper;

  private volatile String version;
  private int partitions;
  private long term = 1;
  private volatile boolean steppingDown;

  /** Starts the member. */
  Peer(Layout layout, int id, int partitions, String version, Supplier<byte[]> configuration) throws Exception {
    this.layout = layout;
    this.id = id;
    this.partitions = partitions;
    this.version = version;
    streams = new Streams(id);
    List<Node> contactPoints = new ArrayList<>();
    for (int other = 0; other < layout.members(); other++) {
      contactPoints.add(Node.builder().withId(layout.id(other).id()).withAddress(layout.address(other)).build());
    }
    var properties = new Properties();
    properties.setProperty("brokerInfo", BrokerInfo.encode(layout, id, partitions, term, version, "default"));
    cluster = AtomixCluster.builder(clusterConfig(), new SimpleMeterRegistry())
        .withClusterId("zeebe-cluster")
        .withMemberId(layout.id(id))
        .withAddress(layout.address(id))
        .withMessagingInterface(Layout.HOST)
        .withMessagingPort(layout.address(id).port())
        .withMessageCompression(CompressionAlgorithm.valueOf(System.getProperty("peer.compression", "NONE")))
        .withProperties(properties)
        .withMembershipProvider(new BootstrapDiscoveryProvider(contactPoints))
        .build();
    cluster.getMembershipService().addListener(this::onMembershipEvent);
    cluster.start().join();
    gossiper = new Gossiper(cluster, configuration);
    prefixes().forEach(this::serve);
  }

  private ClusterConfig clusterConfig() {
    var config = new ClusterConfig();
    config.getNodeConfig().setZoneId(layout.zone(id));
    if (System.getProperty("peer.chain") != null) {
      config.getMessagingConfig()
          .setTlsEnabled(true)
          .setCertificateChain(new File(System.getProperty("peer.chain")))
          .setPrivateKey(new File(System.getProperty("peer.key")));
      // Each restart of a renewal waits for a removal, but handshakes can be slow.
      config.setProtocolConfig(new SwimMembershipProtocolConfig()
          .setProbeInterval(Duration.ofMillis(250))
          .setProbeTimeout(Duration.ofSeconds(5))
          .setFailureTimeout(Duration.ofSeconds(1)));
    }
    if (layout.zoned()) {
      // This cluster is for restarts, and each waits until the others have removed the member.
      config.setProtocolConfig(new SwimMembershipProtocolConfig()
          .setProbeInterval(Duration.ofMillis(100))
          .setFailureTimeout(Duration.ofMillis(500)));
    }
    return config;
  }

  void stop() {
    gossiper.close();
    cluster.stop().join();
  }

  static boolean isGateway(Member member) {
    return !member.properties().containsKey("brokerInfo");
  }

  boolean knows(int other) {
    return cluster.getMembershipService().getMember(layout.id(other)) != null;
  }

  private int minor() {
    return minor(version);
  }

  static int minor(String version) {
    return Integer.parseInt(version.split("\\.")[1]);
  }

  /** Subjects are prefixed with the partition group: optionally from 8.9 on, always from 8.11 on. */
  private List<String> prefixes() {
    return minor() < 9 ? List.of("") : minor() < 11 ? List.of("", "default-") : List.of("default-");
  }

  /** Handles the subjects of one partition group. */
  private void serve(String prefix) {
    for (int partition = 1; partition <= PARTITIONS_MAX; partition++) {
      int number = partition;
      cluster.getMessagingService().registerHandler(prefix + "command-api-" + partition, (from, request) -> {
        boolean responds = !steppingDown;
        byte[] response = execute(prefix, number, request);
        if (DELAYS_NEXT_RESPONSE.getAndSet(false)) {
          return new CompletableFuture<byte[]>().completeOnTimeout(response, DELAY_SECONDS, TimeUnit.SECONDS);
        }
        return responds ? CompletableFuture.completedFuture(response) : new CompletableFuture<>();
      });
    }
    handle(prefix + "stream-add", (from, request) -> streams.add(from, minor(), prefix, request));
    handle(prefix + "stream-remove", (from, request) -> streams.remove(request));
    handle(prefix + "stream-remove-all", (from, request) -> streams.clear(from));
  }

  private void handle(String subject, BiFunction<Address, byte[], byte[]> handler) {
    cluster.getMessagingService().registerHandler(subject, handler, Runnable::run);
  }

  byte[] execute(String prefix, int partition, byte[] request) {
    return CommandApi.execute(minor(), prefix, partition, request);
  }

  private void onMembershipEvent(ClusterMembershipEvent event) {
    Member member = event.subject();
    if (isGateway(member)) {
      Main.report("member", "" + id, event.type().toString(), member.id().id());
    } else if (layout.zoned()) {
      Main.report("identity", "" + id, member.id().id(), isIntact(member) ? "intact" : "broken");
    } else {
      Main.report("broker", "" + id, event.type().toString(), member.id().id());
    }
  }

  /** Ids are equal if their strings are, but they are ordered by their zone and node index. */
  private boolean isIntact(Member member) {
    int number = member.address().port() - layout.firstPort();
    MemberId expected = layout.id(number);
    return member.id().compareTo(expected) == 0 && Objects.equals(member.zone(), layout.zone(number));
  }

  /** Sends a message over a new connection, and throws if that cannot be opened. */
  void connect(int port) {
    try {
      var gateway = Address.from(Layout.HOST, port);
      cluster.getMessagingService().sendAndReceive(gateway, "unknown", new byte[0], false, Duration.ofSeconds(60)).join();
    } catch (CompletionException error) {
      if (!(error.getCause() instanceof NoRemoteHandler)) {
        throw error;
      }
    }
  }

  void syncWithGateways() {
    gossiper.syncWithGateways();
  }

  void gossipToGateways(byte[] change) {
    gossiper.gossipToGateways(change);
  }

  void setPartitions(int count) throws Exception {
    partitions = count;
    announce("brokerInfo", partitions, "default");
  }

  /** A leader that steps down never responds to its commands in flight. */
  void stepDown() {
    steppingDown = true;
  }

  static void delayNextResponse() {
    DELAYS_NEXT_RESPONSE.set(true);
  }

  void setTerm(long next) throws Exception {
    term = next;
    steppingDown = false;
    announce("brokerInfo", partitions, "default");
  }

  /** Announces another version and reads callers as that version does. The schema stays. */
  void setVersion(String other) throws Exception {
    version = other;
    announce("brokerInfo", partitions, "default");
  }

  void addGroup(String group, int count) throws Exception {
    serve(group + "-");
    announce("brokerInfo:" + group, count, group);
  }

  private void announce(String property, int count, String group) throws Exception {
    String info = BrokerInfo.encode(layout, id, count, term, version, group);
    cluster.getMembershipService().getLocalMember().properties().setProperty(property, info);
  }

  /** Publishes one notification of available jobs, as soon as somebody has subscribed. */
  void notifyJobsAvailable(String jobType, String prefix) throws InterruptedException {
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
          .whenComplete((response, error) -> Main.report("pushed", jobType,
              error == null ? Streams.outcome(response) : error.toString()));
    }
  }
}
