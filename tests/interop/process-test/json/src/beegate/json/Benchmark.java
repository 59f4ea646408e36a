package beegate.json;

import io.camunda.process.test.api.CamundaProcessTest;
import io.camunda.process.test.api.TestDeployment;
import io.camunda.process.test.api.testCases.TestCase;
import io.camunda.process.test.api.testCases.TestCaseRunner;
import io.camunda.process.test.api.testCases.TestCaseSource;
import org.junit.jupiter.params.ParameterizedTest;

/** The passing cases with the library's default settings. It runs only if it is named. */
@CamundaProcessTest
@TestDeployment(resources = {"test-cases/order.bpmn", "test-cases/small.bpmn", "test-cases/fee.dmn"})
class Benchmark {
  private TestCaseRunner runner;

  @ParameterizedTest
  @TestCaseSource(fileNames = "passing.json")
  void passes(TestCase testCase) {
    runner.run(testCase);
  }
}
