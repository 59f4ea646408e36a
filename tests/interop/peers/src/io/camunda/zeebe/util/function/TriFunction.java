package io.camunda.zeebe.util.function;

/** A function of three arguments. */
public interface TriFunction<A, B, C, R> {
  R apply(A first, B second, C third);
}
