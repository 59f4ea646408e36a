package beegate.tour;

import io.grpc.Status.Code;

/** The kinds of rejection, each with its gRPC code and HTTP status. */
enum Refusal {
  NOT_FOUND(Code.NOT_FOUND, 404),
  INVALID_ARGUMENT(Code.INVALID_ARGUMENT, 400),
  ALREADY_EXISTS(Code.ALREADY_EXISTS, 409),
  INVALID_STATE(Code.FAILED_PRECONDITION, 409),
  /** The request exceeds the broker's maximum batch size. */
  EXCEEDED(Code.INVALID_ARGUMENT, 413);

  final Code grpc;
  final int rest;

  Refusal(Code grpc, int rest) {
    this.grpc = grpc;
    this.rest = rest;
  }
}
