package beegate.tour;

import io.camunda.client.CamundaClient;
import io.camunda.client.CredentialsProvider;
import java.io.IOException;
import java.net.URI;
import java.nio.charset.StandardCharsets;

/** A worker for test_job_streams.py, which describes the arguments. */
public final class StreamingWorker {
  private record Tokens(URI url) implements CredentialsProvider {
    @Override
    public void applyCredentials(CredentialsApplier applier) throws IOException {
      try (var token = url.toURL().openStream()) {
        applier.put("Authorization", new String(token.readAllBytes(), StandardCharsets.UTF_8));
      }
    }

    @Override
    public boolean shouldRetryRequest(StatusCode code) {
      return false;
    }
  }

  public static void main(String[] arguments) throws IOException {
    var client =
        CamundaClient.newClientBuilder()
            .grpcAddress(URI.create("http://" + arguments[0]))
            .preferRestOverGrpc(false)
            .credentialsProvider(new Tokens(URI.create(arguments[1])))
            .build();
    client
        .newWorker()
        .jobType("java")
        .handler((jobs, job) -> jobs.newCompleteCommand(job).send().join())
        .streamEnabled(true)
        .open();
    System.in.readAllBytes();
  }
}
