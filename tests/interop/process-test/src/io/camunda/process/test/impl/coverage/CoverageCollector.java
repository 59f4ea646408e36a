package io.camunda.process.test.impl.coverage;

/** A stand-in that lets the library start. It then skips its own coverage report, with a warning. */
public interface CoverageCollector {
  static CoverageCollectorBuilder newBuilder() {
    return new CoverageCollectorBuilder() {};
  }
}
