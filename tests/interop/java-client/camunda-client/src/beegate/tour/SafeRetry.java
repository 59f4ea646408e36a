package beegate.tour;

import io.camunda.client.CamundaClient;
import io.camunda.client.api.command.ClientException;
import io.camunda.client.api.command.ClientStatusException;
import io.camunda.client.api.command.ProblemException;
import io.grpc.Status;
import java.util.Map;

/** The safe retry that the manual shows for Java. test_retries.py runs it. */
public final class SafeRetry {
  public static void main(String[] arguments) throws InterruptedException {
    boolean overRest = arguments.length == 0;
    try (var client = CamundaClient.newClientBuilder().preferRestOverGrpc(overRest).build()) {
      startOrder(client, 4711);
    }
  }

  static void startOrder(CamundaClient client, int orderId) throws InterruptedException {
    var variables = Map.<String, Object>of("orderId", orderId, "beegateIdempotencyKey", orderId);
    for (int attempt = 1; ; attempt++) {
      try {
        var creation = client.newCreateInstanceCommand().bpmnProcessId("order").latestVersion();
        markStarted(orderId, creation.variables(variables).send().join().getProcessInstanceKey());
        return;
      } catch (ClientException error) {
        if (isUnknown(error)) {
          markForReview(orderId);
          return;
        }
        if (attempt == 3) throw error;
        Thread.sleep(1000);
      }
    }
  }

  static boolean isUnknown(ClientException error) {
    return switch (error) {
      case ProblemException rest -> "OUTCOME_UNKNOWN".equals(rest.details().getTitle());
      case ClientStatusException grpc -> grpc.getStatusCode() == Status.Code.FAILED_PRECONDITION;
      default -> false;
    };
  }

  static void markStarted(int orderId, long instanceKey) {
    System.out.println(orderId + " started as " + instanceKey);
  }

  static void markForReview(int orderId) {
    System.out.println(orderId + " needs a review");
  }
}
