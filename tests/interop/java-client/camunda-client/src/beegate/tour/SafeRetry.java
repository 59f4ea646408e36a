package beegate.tour;

import io.camunda.client.CamundaClient;
import io.camunda.client.api.command.ClientException;
import java.util.Map;

/** The safe retry that the manual shows for Java. test_retries.py runs it. */
public final class SafeRetry {
  public static void main(String[] arguments) throws InterruptedException {
    try (var client = CamundaClient.newClientBuilder().preferRestOverGrpc(true).build()) {
      System.out.println(startOrder(client, 4711));
    }
  }

  static long startOrder(CamundaClient client, int orderId) throws InterruptedException {
    var variables = Map.<String, Object>of("orderId", orderId, "beegateIdempotencyKey", orderId);
    for (int attempt = 1; ; attempt++) {
      try {
        var creation = client.newCreateInstanceCommand().bpmnProcessId("order").latestVersion();
        return creation.variables(variables).send().join().getProcessInstanceKey();
      } catch (ClientException error) {
        if (attempt == 3) throw error;
        Thread.sleep(1000);
      }
    }
  }
}
