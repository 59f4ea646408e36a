package beegate.peers;

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.List;
import java.util.function.BooleanSupplier;

/**
 * Cluster members that look to a gateway like brokers of one version. They speak the real protocols
 * and reject what brokers reject, but keep no state. Events are reported on standard output.
 *
 * <p>Arguments: version, first port, members, partitions, and "zoned" or "plain". The members start
 * without a cluster configuration. Control commands arrive on standard input:
 *
 * <pre>
 * routing PARTITIONS ACTIVE...   set the cluster configuration
 * sync                           send it to all gateways now
 * gossip PARTITIONS ACTIVE...    gossip a changed configuration to the gateways only
 * flush                          do nothing but report "done"
 * partitions COUNT               announce this many partitions
 * group NAME COUNT               announce another partition group
 * version MEMBER VERSION         announce another version for one member
 * step-down                      respond to no command until the next term
 * delay                          delay the next response of any member
 * term TERM                      announce the leaders of this term
 * restart MEMBER                 restart it once the others have removed it
 * connect PORT                   open a new connection to a gateway
 * execute HEX                    execute an encoded command
 * available TYPE [GROUP]         notify gateways of available jobs
 * push TYPE KEY                  push a job into each stream
 * </pre>
 */
public final class Main {
  private final List<Peer> peers = new ArrayList<>();
  private final String version;
  private final Layout layout;
  private int partitions;
  private volatile byte[] configuration = new byte[0];

  private Main(String[] arguments) throws Exception {
    version = arguments[0];
    layout = new Layout(Integer.parseInt(arguments[2]), Integer.parseInt(arguments[1]), arguments[4].equals("zoned"));
    partitions = Integer.parseInt(arguments[3]);
    for (int id = 0; id < layout.members(); id++) {
      peers.add(start(id));
    }
  }

  public static void main(String[] arguments) {
    int status = 0;
    try {
      var cluster = new Main(arguments);
      report("ready", "" + RestApi.start());
      var input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
      for (String line = input.readLine(); line != null; line = input.readLine()) {
        cluster.control(line.trim().split(" "));
        report("done");
      }
    } catch (Throwable error) {
      error.printStackTrace();
      status = 1;
    }
    // The members' threads would keep the process alive.
    Runtime.getRuntime().halt(status);
  }

  private Peer start(int id) throws Exception {
    return new Peer(layout, id, partitions, version, () -> configuration);
  }

  private void control(String[] words) throws Exception {
    switch (words[0]) {
      case "routing" -> configuration = newConfiguration(words);
      case "flush" -> {}
      case "gossip" -> peers.get(0).gossipToGateways(newConfiguration(words));
      case "sync" -> peers.forEach(Peer::syncWithGateways);
      case "partitions" -> {
        partitions = Integer.parseInt(words[1]);
        for (Peer peer : peers) {
          peer.setPartitions(partitions);
        }
      }
      case "group" -> {
        for (Peer peer : peers) {
          peer.addGroup(words[1], Integer.parseInt(words[2]));
        }
      }
      case "version" -> peers.get(Integer.parseInt(words[1])).setVersion(words[2]);
      case "step-down" -> peers.forEach(Peer::stepDown);
      case "delay" -> Peer.delayNextResponse();
      case "term" -> {
        for (Peer peer : peers) {
          peer.setTerm(Long.parseLong(words[1]));
        }
      }
      case "restart" -> restart(Integer.parseInt(words[1]));
      case "connect" -> peers.get(0).connect(Integer.parseInt(words[1]));
      case "execute" -> peers.get(0).execute("", 1, HexFormat.of().parseHex(words[1]));
      case "available" -> peers.get(0).notifyJobsAvailable(words[1], words.length > 2 ? words[2] + "-" : "");
      case "push" -> peers.get(0).push(words[1], Long.parseLong(words[2]));
      default -> throw new IllegalArgumentException(String.join(" ", words));
    }
  }

  private byte[] newConfiguration(String[] words) {
    List<Integer> active = Arrays.stream(words).skip(2).map(Integer::valueOf).toList();
    return Configuration.of(layout, Peer.minor(version), Integer.parseInt(words[1]), active);
  }

  /** A member keeps the first id that it receives for another, until it removes that member. */
  private void restart(int id) throws Exception {
    peers.remove(id).stop();
    await(() -> peers.stream().noneMatch(peer -> peer.knows(id)));
    peers.add(id, start(id));
    for (int other = 0; other < peers.size(); other++) {
      int member = other;
      await(() -> peers.stream().allMatch(peer -> peer.knows(member)));
    }
  }

  private static void await(BooleanSupplier condition) throws InterruptedException {
    while (!condition.getAsBoolean()) {
      Thread.sleep(10);
    }
  }

  /** Prints one line: the kind of event and its fields, separated by tabs. */
  static synchronized void report(String... fields) {
    System.out.println(String.join("\t", fields));
    System.out.flush();
  }
}
