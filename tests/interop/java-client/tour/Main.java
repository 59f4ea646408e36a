package beegate.tour;

import java.net.URI;
import java.util.List;

/**
 * Tests a running gateway with Camunda's Java library, over gRPC and then over REST. Addresses come
 * from the environment: TEST_TOUR_GRPC (host:port), TEST_TOUR_REST (URL) and
 * TEST_TOUR_MONITORING (set if the gateway is beegate). TEST_TOUR_LACKS is a comma-separated
 * list of features that the broker does not support.
 */
public final class Main {
  private Main() {}

  public static void main(String[] arguments) {
    try {
      for (boolean rest : new boolean[] {false, true}) {
        tour(rest);
      }
      if (isSet("TEST_TOUR_MONITORING")) {
        Offers.tour(URI.create(System.getenv("TEST_TOUR_REST")));
      }
      Tap.end();
      System.exit(0);
    } catch (Throwable error) {
      Tap.failed(error);
      System.exit(1);
    }
  }

  private static void tour(boolean rest) {
    long began = System.nanoTime();
    String how = Library.NAME + ", " + (rest ? "REST" : "gRPC");
    boolean beegate = isSet("TEST_TOUR_MONITORING");
    if (rest && !Library.REST) {
      return;
    }
    if (rest && !beegate && !Library.REST_OF_8_6) {
      System.out.printf("# skipped: %s needs what a gateway of 8.6 does not send%n", how);
      return;
    }
    System.out.printf("# %s%n", how);
    var grpcAddress = URI.create("http://" + System.getenv("TEST_TOUR_GRPC"));
    var restAddress = URI.create(System.getenv("TEST_TOUR_REST"));
    try (var client = Library.connect(grpcAddress, restAddress, rest)) {
      var lacking = System.getenv().getOrDefault("TEST_TOUR_LACKS", "").split(",");
      var tour = new Tour(client, rest, List.of(lacking), beegate);
      Deployments.tour(tour);
      Instances.tour(tour);
      Jobs.tour(tour);
      Messages.tour(tour);
      Decisions.tour(tour);
      UserTasks.tour(tour);
      Workers.tour(tour);
      Limits.tour(tour);
      Library.more(tour);
      Since86.clock(tour);
    }
    System.out.printf("# %s took %d ms%n", how, (System.nanoTime() - began) / 1_000_000);
  }

  private static boolean isSet(String variable) {
    String value = System.getenv(variable);
    return value != null && !value.isEmpty();
  }
}
