package beegate.secured;

import io.camunda.client.CamundaClient;
import io.camunda.client.CredentialsProvider;
import io.camunda.client.api.command.ClientHttpException;
import io.camunda.client.api.command.ClientStatusException;
import io.camunda.client.api.response.ActivatedJob;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;

/**
 * Camunda's Java client in front of a secured cluster, over gRPC and REST. Each argument is a
 * caller: "basic|oauth ID SECRET TENANT STATUS", where STATUS is the HTTP status it must get.
 */
public final class Main {
  private Main() {}

  public static void main(String[] callers) throws Exception {
    Path tokens = Files.createTempDirectory("beegate-tokens");
    Path cache = tokens.resolve("credentials");
    try {
      for (String caller : callers) {
        for (boolean rest : List.of(false, true)) {
          check(caller.split(" "), rest, cache);
          System.out.println("ok - Java, " + (rest ? "REST" : "gRPC") + ": " + caller);
        }
      }
    } finally {
      Files.deleteIfExists(cache);
      Files.delete(tokens);
    }
  }

  private static void check(String[] caller, boolean rest, Path cache) {
    int expected = Integer.parseInt(caller[4]);
    try (CamundaClient client = CamundaClient.newClientBuilder()
        .grpcAddress(URI.create("http://" + System.getenv("TEST_TOUR_GRPC")))
        .restAddress(URI.create(System.getenv("TEST_TOUR_REST")))
        .preferRestOverGrpc(rest)
        .credentialsProvider(credentials(caller, cache))
        .defaultTenantId(caller[3])
        .defaultRequestTimeout(Duration.ofSeconds(60))
        .build()) {
      expect(expected, () -> client.newDeployResourceCommand().addResourceFile("src/cli/arguments/order.bpmn").execute());
      expect(expected, () -> client.newCreateInstanceCommand().bpmnProcessId("order").latestVersion().execute());
      expect(expected, () -> client.newPublishMessageCommand().messageName("m").correlationKey("k").execute());
      if (expected == 200) {
        correctUserTask(client, caller[3]);
      }
    }
  }

  private static CredentialsProvider credentials(String[] caller, Path cache) {
    if (caller[0].equals("basic")) {
      return CredentialsProvider.newBasicAuthCredentialsProviderBuilder()
          .username(caller[1]).password(caller[2]).build();
    }
    return CredentialsProvider.newCredentialsProviderBuilder()
        .clientId(caller[1]).clientSecret(caller[2]).audience("orchestration-api")
        .authorizationServerUrl(System.getenv("TEST_TOUR_TOKEN_URL"))
        .credentialsCachePath(cache.toString())
        .build();
  }

  private static void correctUserTask(CamundaClient client, String tenant) {
    ActivatedJob job = client.newActivateJobsCommand().jobType("review").maxJobsToActivate(1)
        .tenantId(tenant).execute().getJobs().get(0);
    client.newCompleteCommand(job)
        .withResult(result -> result.forUserTask()
            .correctCandidateUsers(List.of("demo"))
            .correctCandidateGroups(List.of("operators")))
        .execute();
  }

  private static void expect(int expected, Runnable request) {
    int status = 200;
    RuntimeException cause = null;
    try {
      request.run();
    } catch (ClientHttpException error) {
      status = error.code();
      cause = error;
    } catch (ClientStatusException error) {
      status = switch (error.getStatusCode()) {
        case UNAUTHENTICATED -> 401;
        case PERMISSION_DENIED -> 403;
        default -> throw error;
      };
      cause = error;
    }
    if (status != expected) {
      throw new AssertionError("expected status " + expected + ", got " + status, cause);
    }
  }
}
