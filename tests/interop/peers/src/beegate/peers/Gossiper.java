package beegate.peers;

import io.atomix.cluster.AtomixCluster;
import io.atomix.cluster.Member;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;

/**
 * Distributes the cluster configuration as brokers do: it responds to sync requests, and syncs with
 * one other member every ten seconds.
 *
 * <p>Brokers also send one unacknowledged message to a member that joins. The peers leave it out,
 * as if it were lost.
 */
final class Gossiper implements AutoCloseable {
  private static final String SYNC = "cluster-topology-sync";
  private static final String GOSSIP = "cluster-topology-gossip";
  private static final Duration SYNC_INTERVAL = Duration.ofSeconds(10);

  /** The latest change that any member of this JVM has gossiped. */
  private static volatile byte[] gossiped;

  private final ScheduledExecutorService timer = Executors.newSingleThreadScheduledExecutor();
  private final List<Member> round = new ArrayList<>();
  private final AtomixCluster cluster;
  /** Supplies no bytes while the broker has no configuration yet. */
  private final Supplier<byte[]> configuration;

  Gossiper(AtomixCluster cluster, Supplier<byte[]> configuration) {
    this.cluster = cluster;
    this.configuration = configuration;
    cluster.getMessagingService().registerHandler(SYNC, (from, state) -> {
      Main.report("sync", "" + from.port(), "" + state.length);
      return CompletableFuture.completedFuture(configuration.get());
    });
    cluster.getMessagingService().registerHandler(GOSSIP, (from, state) -> {
      Main.report("gossip", Arrays.equals(state, gossiped) ? "unchanged" : "altered");
    }, Runnable::run);
    long interval = SYNC_INTERVAL.toMillis();
    timer.scheduleWithFixedDelay(this::syncWithNext, interval, interval, TimeUnit.MILLISECONDS);
  }

  private void syncWithNext() {
    if (round.isEmpty()) {
      round.addAll(cluster.getMembershipService().getMembers());
      round.remove(cluster.getMembershipService().getLocalMember());
      Collections.shuffle(round);
    }
    if (!round.isEmpty()) {
      sync(round.removeLast());
    }
  }

  /** Syncs with every gateway now, so that tests need not wait for their turn. */
  void syncWithGateways() {
    cluster.getMembershipService().getMembers().stream().filter(Peer::isGateway).forEach(it -> sync(it).join());
  }

  /** A broker gossips a change to two random members. Here those are always the gateways. */
  void gossipToGateways(byte[] change) {
    gossiped = change;
    cluster.getMembershipService().getMembers().stream().filter(Peer::isGateway)
        .forEach(it -> cluster.getMessagingService().sendAsync(it.address(), GOSSIP, change).join());
  }

  /** Failures are reported but not retried; the next sync repairs them. */
  private CompletableFuture<Void> sync(Member member) {
    return cluster.getMessagingService()
        .sendAndReceive(member.address(), SYNC, configuration.get(), SYNC_INTERVAL)
        .handle((state, error) -> error == null ? "" + state.length : error.toString())
        .thenAccept(outcome -> Main.report("synced", "" + member.address().port(), outcome));
  }

  @Override
  public void close() {
    timer.shutdownNow();
  }
}
