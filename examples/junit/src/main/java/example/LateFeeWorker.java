package example;

import io.camunda.client.CamundaClient;
import io.camunda.client.api.response.ActivatedJob;
import io.camunda.client.api.worker.JobClient;
import io.camunda.client.api.worker.JobHandler;
import io.camunda.client.api.worker.JobWorker;

/** Adds a late fee to an invoice. */
public class LateFeeWorker implements JobHandler {
  private static final int LATE_FEE = 5;

  /** Handles jobs until the worker or the client is closed. */
  public static JobWorker open(CamundaClient client) {
    return client.newWorker().jobType("add-late-fee").handler(new LateFeeWorker()).open();
  }

  @Override
  public void handle(JobClient client, ActivatedJob job) {
    int amount = ((Number) job.getVariable("amount")).intValue();
    client.newCompleteCommand(job).variable("amount", amount + LATE_FEE).send().join();
  }
}
