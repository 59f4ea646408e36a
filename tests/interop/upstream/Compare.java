import java.net.URI;
import java.nio.file.Path;
import java.util.Set;
import java.util.TreeSet;

/**
 * Compares beegate with the Java client on the class path, and lists what beegate lacks. It fails
 * for anything that is neither served, forwarded nor refused by name.
 *
 * <p>Its arguments are the descriptors of our gateway.proto, and the REST address of a gateway with
 * its embedded broker.
 */
final class Compare {
  /** What beegate lacks, and how a client learns that. */
  final Set<String> lacking = new TreeSet<>();
  /** What it lacks without saying so. */
  final Set<String> faults = new TreeSet<>();

  static void main(String[] arguments) throws Exception {
    var findings = new Compare();
    var version = io.camunda.client.CamundaClient.class.getPackage().getImplementationVersion();
    IO.println("# compared with camunda-client-java " + version);
    IO.println("# " + Grpc.compare(Path.of(arguments[0]), findings));
    IO.println("# " + new Rest(URI.create(arguments[1]), findings).compare(Calls.ofClient()));
    findings.lacking.forEach(line -> IO.println("lacking: " + line));
    findings.faults.forEach(line -> IO.println("not ok: " + line));
    System.exit(findings.faults.isEmpty() ? 0 : 1);
  }
}
