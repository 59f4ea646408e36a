package io.camunda.zeebe.util;

/** A resource whose close method does not throw. */
public interface CloseableSilently extends AutoCloseable {
  @Override
  void close();
}
