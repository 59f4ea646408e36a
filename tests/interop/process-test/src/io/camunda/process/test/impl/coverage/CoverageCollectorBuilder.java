package io.camunda.process.test.impl.coverage;

import java.util.List;
import java.util.function.Consumer;

/** A stand-in with the settings that the library passes at its start. */
public interface CoverageCollectorBuilder {
  default CoverageCollectorBuilder reportDirectory(String unused) {
    return this;
  }

  default CoverageCollectorBuilder excludeProcessDefinitionIds(List<String> unused) {
    return this;
  }

  default CoverageCollectorBuilder excludeDecisionDefinitionIds(List<String> unused) {
    return this;
  }

  default CoverageCollectorBuilder printStream(Consumer<String> unused) {
    return this;
  }

  default CoverageCollector build() {
    return new CoverageCollector() {};
  }
}
