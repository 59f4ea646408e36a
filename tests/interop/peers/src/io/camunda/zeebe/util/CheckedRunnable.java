package io.camunda.zeebe.util;

import java.util.concurrent.Callable;

/** A Runnable that can throw. */
public interface CheckedRunnable {
  void run() throws Exception;

  static Callable<Void> toCallable(CheckedRunnable runnable) {
    return () -> {
      runnable.run();
      return null;
    };
  }
}
