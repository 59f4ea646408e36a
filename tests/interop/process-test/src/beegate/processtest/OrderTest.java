package beegate.processtest;

import static io.camunda.process.test.api.CamundaAssert.assertThat;
import static io.camunda.process.test.api.CamundaAssert.assertThatUserTask;
import static io.camunda.process.test.api.assertions.ElementSelectors.byId;
import static io.camunda.process.test.api.assertions.ElementSelectors.byName;
import static io.camunda.process.test.api.assertions.UserTaskSelectors.byTaskName;

import io.camunda.client.CamundaClient;
import io.camunda.client.api.response.ProcessInstanceEvent;
import io.camunda.process.test.api.CamundaProcessTest;
import io.camunda.process.test.api.CamundaProcessTestContext;
import java.time.Duration;
import java.util.Map;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Each test starts with an empty broker. */
@CamundaProcessTest
class OrderTest {
  private CamundaClient client;
  private CamundaProcessTestContext context;

  @BeforeEach
  void deploy() {
    client.newDeployResourceCommand().addResourceFromClasspath("order.bpmn").send().join();
  }

  private ProcessInstanceEvent order(String id) {
    return client
        .newCreateInstanceCommand()
        .bpmnProcessId("order")
        .latestVersion()
        .variables(Map.of("orderId", id))
        .send()
        .join();
  }

  @Test
  void anOrderThatIsPaidIsDone() {
    context.mockJobWorker("charge").thenComplete(Map.of("charged", 5));
    ProcessInstanceEvent order = order("o-1");
    assertThat(order).isActive().hasActiveElements(byName("Check the order"));
    assertThatUserTask(byTaskName("Check the order")).isCreated().hasElementId("check");
    context.completeUserTask(byTaskName("Check the order"), Map.of("approved", true));
    client.newPublishMessageCommand().messageName("payment").correlationKey("o-1").send().join();
    assertThat(order)
        .isCompleted()
        .hasCompletedElementsInOrder(byId("charge"), byId("check"), byId("paid"), byId("done"))
        .hasNotActivatedElements(byId("given-up"))
        .hasVariable("charged", 5)
        .hasVariable("approved", true)
        .hasNoActiveIncidents();
  }

  @Test
  void anOrderThatNobodyChecksIsGivenUpAfterTwoDays() {
    context.mockJobWorker("charge").thenComplete();
    ProcessInstanceEvent order = order("o-1");
    assertThat(order).hasActiveElements(byId("check"));
    context.increaseTime(Duration.ofDays(2));
    assertThat(order).isCompleted().hasTerminatedElements(byId("check"));
    assertThat(order).hasCompletedElements(byName("Given up"));
  }

  @Test
  void aJobThatFailsForGoodIsAnIncident() {
    ProcessInstanceEvent order = order("o-1");
    client
        .newWorker()
        .jobType("charge")
        .handler((jobs, job) -> jobs.newFailCommand(job).retries(0).errorMessage("no card").send())
        .open();
    assertThat(order).hasActiveIncidents().isActive();
  }
}
