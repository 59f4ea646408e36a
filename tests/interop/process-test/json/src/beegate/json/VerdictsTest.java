package beegate.json;

import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowable;

import io.camunda.process.test.api.CamundaAssert;
import io.camunda.process.test.api.CamundaProcessTest;
import io.camunda.process.test.api.TestDeployment;
import io.camunda.process.test.api.testCases.ImmutableTestCase;
import io.camunda.process.test.api.testCases.TestCase;
import io.camunda.process.test.api.testCases.TestCaseInstruction;
import io.camunda.process.test.api.testCases.TestCaseRunner;
import io.camunda.process.test.api.testCases.TestCaseSource;
import io.camunda.process.test.impl.assertions.util.AwaitilityBehavior;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.locks.LockSupport;
import org.assertj.core.api.SoftAssertionsProvider.ThrowingRunnable;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.params.ParameterizedTest;

/** The library's verdicts on the files that `beegate test` runs in tests/operations. */
@CamundaProcessTest
@TestDeployment(resources = {"test-cases/order.bpmn", "test-cases/small.bpmn", "test-cases/fee.dmn"})
class VerdictsTest {
  private TestCaseRunner runner;

  /** Fails after a few attempts, where the library would poll until its timeout. */
  private static class Attempts extends AwaitilityBehavior {
    static boolean areFew;

    @Override
    public void untilAsserted(ThrowingRunnable assertion) {
      if (!areFew) {
        super.untilAsserted(assertion);
        return;
      }
      Throwable failure = null;
      for (int attempt = 0; attempt < 3; attempt++) {
        LockSupport.parkNanos(Duration.ofMillis(20).toNanos());
        failure = catchThrowable(assertion::run);
        if (failure == null) {
          return;
        }
      }
      throw new AssertionError(failure);
    }
  }

  static {
    CamundaAssert.setAwaitBehavior(new Attempts());
  }

  @BeforeEach
  void bePatient() {
    Attempts.areFew = false;
    CamundaAssert.setAssertionTimeout(Duration.ofSeconds(60));
    CamundaAssert.setAssertionInterval(Duration.ofMillis(10));
  }

  @ParameterizedTest
  @TestCaseSource(fileNames = {"passing.json", "recorded.json"})
  void passes(TestCase testCase) {
    runner.run(testCase);
  }

  @ParameterizedTest
  @TestCaseSource(fileNames = "failing.json")
  void failsAtItsLastStep(TestCase testCase) {
    List<TestCaseInstruction> steps = testCase.getInstructions();
    int last = steps.size() - 1;
    ImmutableTestCase whole = ImmutableTestCase.copyOf(testCase);
    runner.run(whole.withInstructions(steps.subList(0, last)));
    Attempts.areFew = true;
    assertThatThrownBy(() -> runner.run(whole.withInstructions(steps.get(last))), testCase.getName());
  }
}
