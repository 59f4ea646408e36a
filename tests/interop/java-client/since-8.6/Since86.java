package beegate.tour;

import static beegate.tour.Refusal.INVALID_ARGUMENT;
import static beegate.tour.Refusal.NOT_FOUND;

import ${library}.${client};
import ${library}.api.command.CommandWithOperationReferenceStep;
import ${library}.api.command.SetVariablesCommandStep1;
import ${library}.api.response.ActivatedJob;
import java.util.Map;

/** Features of the libraries since 8.6. The 8.5 module has a stub with the same name. */
final class Since86 {
  private Since86() {}

  static <T> T refer(CommandWithOperationReferenceStep<T> command, long reference) {
    return command.operationReference(reference);
  }

  static SetVariablesCommandStep1 overGrpc(SetVariablesCommandStep1 command) {
    return command.useGrpc();
  }

  static void update(Tour tour, ActivatedJob job) {
    tour.client.newUpdateJobCommand(job).update(7, 2_400_000L).send().join();
    tour.client.newUpdateJobCommand(job.getKey()).updateRetries(9).send().join();
  }

  static void refusedUpdate(Tour tour, long unknown) {
    var update = tour.client.newUpdateJobCommand(unknown).update(1, 1L);
    tour.refusedOnRest(NOT_FOUND, "no such job was found", update, "unknown: update");
  }

  static void prioritize(Tour tour, long task) {
    Library.update(tour.client, task).priority(80).send().join();
    var priority = Library.update(tour.client, task).priority(101);
    tour.refusedOnRest(INVALID_ARGUMENT, "[0,100]", priority, "a priority over 100 is rejected");
  }

  static void clock(Tour tour) {
    Clock.tour(tour);
  }

  static void correlated(Tour tour) {
    var client = tour.client;
    long instance = tour.start("message", Map.of("order", "k-4"));
    // The subscription is opened after the creation's response is sent.
    var correlate =
        client
            .newCorrelateMessageCommand()
            .messageName(tour.name("paid"))
            .correlationKey("k-4")
            .variables(Map.of("by", "Grace"));
    var response = patiently(correlate);
    tour.equal(instance, response.getProcessInstanceKey(), "a message is correlated");
    tour.check(response.getMessageKey() > 0, "it has a key");
    tour.equal("<default>", response.getTenantId(), "and a tenant");
    var nobody =
        client.newCorrelateMessageCommand().messageName(tour.name("paid")).correlationKey("k-5");
    var words = "Expected to find subscription for message with name";
    tour.refusedOnRest(NOT_FOUND, words, nobody, "nobody waits: refused");
  }

  private static ${library}.api.response.CorrelateMessageResponse patiently(
      ${library}.api.command.FinalCommandStep<${library}.api.response.CorrelateMessageResponse>
          correlate) {
    for (int attempt = 0; ; attempt++) {
      try {
        return correlate.send().join();
      } catch (${library}.api.command.ProblemException error) {
        if (attempt == 50 || error.code() != NOT_FOUND.rest) {
          throw error;
        }
        Tour.pause(50);
      }
    }
  }
}
