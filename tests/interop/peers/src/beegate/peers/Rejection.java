package beegate.peers;

/** A command that was decoded but is not executed. */
final class Rejection extends Exception {
  /** A constant of RejectionType, by name because older versions lack some. */
  final String type;

  Rejection(String type, String reason, Object... arguments) {
    super(reason.formatted(arguments));
    this.type = type;
  }
}
