package beegate.processtest;

import static io.camunda.process.test.api.CamundaAssert.assertThatDecision;

import io.camunda.client.CamundaClient;
import io.camunda.client.api.response.EvaluateDecisionResponse;
import io.camunda.process.test.api.CamundaProcessTest;
import java.util.Map;
import org.junit.jupiter.api.Test;

/** A standalone decision evaluation is found through its response. */
@CamundaProcessTest
class DecisionTest {
  private CamundaClient client;

  @Test
  void aHeavyParcelCostsMore() {
    client.newDeployResourceCommand().addResourceFromClasspath("fee.dmn").send().join();
    EvaluateDecisionResponse heavy =
        client
            .newEvaluateDecisionCommand()
            .decisionId("fee")
            .variables(Map.of("weight", 3))
            .send()
            .join();
    assertThatDecision(heavy).isEvaluated().hasOutput(9).hasMatchedRules(2);
  }
}
