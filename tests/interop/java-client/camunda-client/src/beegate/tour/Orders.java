package beegate.tour;

import io.camunda.client.CamundaClient;
import io.camunda.client.api.CamundaFuture;
import io.camunda.client.api.command.ClientHttpException;
import io.grpc.Status;
import java.net.URI;
import java.util.Map;
import java.util.Scanner;
import java.util.concurrent.CompletionException;

/** A client for test_orders.py, which describes the protocol. */
public final class Orders {
  public static void main(String[] arguments) {
    var clients = Map.of("java-grpc", connect(false), "java-rest", connect(true));
    clients.values().forEach(client -> client.newTopologyRequest().send().join());
    System.out.println("ready");
    var lines = new Scanner(System.in);
    while (lines.hasNextLine()) {
      String action = lines.nextLine();
      clients.forEach((name, client) -> send(client, action, name + "-" + action));
    }
  }

  /** With the retry policy, which is the most that this library repeats. */
  private static CamundaClient connect(boolean rest) {
    return CamundaClient.newClientBuilder()
        .grpcAddress(URI.create("http://" + System.getenv("TEST_TOUR_GRPC")))
        .restAddress(URI.create(System.getenv("TEST_TOUR_REST")))
        .preferRestOverGrpc(rest)
        .useDefaultRetryPolicy(true)
        .build();
  }

  private static void send(CamundaClient client, String action, String order) {
    CamundaFuture<?> call;
    if (action.equals("await")) {
      call = client.newCreateInstanceCommand().bpmnProcessId(order).latestVersion().withResult().send();
    } else if (action.equals("doubt")) {
      var creation = client.newCreateInstanceCommand().bpmnProcessId(order).latestVersion();
      call = creation.variable("beegateIdempotencyKey", order).send();
    } else {
      call = client.newPublishMessageCommand().messageName(order).withoutCorrelationKey().send();
    }
    call.whenComplete((result, failure) -> System.out.println(order + " " + status(failure)));
  }

  private static String status(Throwable failure) {
    if (failure == null) {
      return "success";
    }
    if (failure instanceof CompletionException) {
      return status(failure.getCause());
    }
    if (failure instanceof ClientHttpException http) {
      return String.valueOf(http.code());
    }
    return String.valueOf(Status.fromThrowable(failure).getCode().value());
  }
}
