package beegate.tour;

import io.camunda.client.CamundaClient;
import io.camunda.client.CredentialsProvider;
import java.io.IOException;
import java.net.URI;

/** A worker for test_job_streams.py, which describes the arguments. */
public final class StreamingWorker {
  public static void main(String[] arguments) throws IOException {
    var tokens =
        CredentialsProvider.newCredentialsProviderBuilder()
            .clientId("worker")
            .clientSecret("only for this test")
            .audience("zeebe-api")
            .authorizationServerUrl(arguments[1])
            .credentialsCachePath(arguments[2])
            .build();
    var client =
        CamundaClient.newClientBuilder()
            .grpcAddress(URI.create("http://" + arguments[0]))
            .preferRestOverGrpc(false)
            .credentialsProvider(tokens)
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
