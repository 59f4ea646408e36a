package beegate.tour;

import ${library}.api.command.SetVariablesCommandStep1;
import ${library}.api.response.ActivatedJob;

/** Stubs for the features that the 8.5 library lacks. */
final class Since86 {
  private Since86() {}

  static <T> T refer(T command, long reference) {
    return command;
  }

  /** The library only sends this command over gRPC. */
  static SetVariablesCommandStep1 overGrpc(SetVariablesCommandStep1 command) {
    return command;
  }

  static void update(Tour tour, ActivatedJob job) {}

  static void refusedUpdate(Tour tour, long unknown) {}

  static void prioritize(Tour tour, long task) {}

  static void clock(Tour tour) {}

  static void correlated(Tour tour) {}
}
