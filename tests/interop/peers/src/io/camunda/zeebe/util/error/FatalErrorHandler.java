package io.camunda.zeebe.util.error;

import org.slf4j.Logger;

/** Handles fatal errors. */
public interface FatalErrorHandler {
  void handleError(Throwable error);

  static FatalErrorHandler withLogger(Logger log) {
    return error -> {
      if (error instanceof VirtualMachineError) {
        log.error("fatal", error);
      }
    };
  }
}
