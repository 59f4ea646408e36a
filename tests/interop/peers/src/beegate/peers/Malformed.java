package beegate.peers;

/** A request that cannot be decoded. Brokers respond with the error MALFORMED_REQUEST. */
final class Malformed extends Exception {
  Malformed(String reason) {
    super(reason);
  }
}
