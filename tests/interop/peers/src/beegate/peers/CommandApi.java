package beegate.peers;

import io.camunda.zeebe.protocol.record.ErrorCode;
import io.camunda.zeebe.protocol.record.ErrorResponseEncoder;
import io.camunda.zeebe.protocol.record.ExecuteCommandRequestDecoder;
import io.camunda.zeebe.protocol.record.ExecuteCommandResponseEncoder;
import io.camunda.zeebe.protocol.record.MessageHeaderDecoder;
import io.camunda.zeebe.protocol.record.MessageHeaderEncoder;
import io.camunda.zeebe.protocol.record.RecordType;
import io.camunda.zeebe.protocol.record.RejectionType;
import io.camunda.zeebe.protocol.record.ValueType;
import io.camunda.zeebe.protocol.record.intent.Intent;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.Map;
import org.agrona.ExpandableArrayBuffer;
import org.agrona.concurrent.UnsafeBuffer;

/** Decodes a command with this version's SBE schema, executes it and reports the outcome. */
final class CommandApi {
  private CommandApi() {}

  static byte[] execute(int minor, String prefix, int partition, byte[] request) {
    var input = new UnsafeBuffer(request);
    var header = new MessageHeaderDecoder().wrap(input, 0);
    var command = new ExecuteCommandRequestDecoder();
    command.wrap(input, header.encodedLength(), header.blockLength(), header.version());
    byte[] value = new byte[command.valueLength()];
    command.getValue(value, 0, value.length);
    byte[] authorization = new byte[command.authorizationLength()];
    command.getAuthorization(authorization, 0, authorization.length);
    ValueType type = command.valueType();
    short intent = command.intent();

    String encoding = "";
    String outcome = "ACCEPTED";
    String reason = "";
    boolean isProbe = false;
    byte[] response;
    try {
      Claims claims = Claims.decode(authorization, minor);
      encoding = claims.encoding();
      Map<String, Object> record = MsgPack.readMap(value);
      Schema.validate(type, record);
      isProbe = type == ValueType.JOB_BATCH && "beegate-probe".equals(record.get("type"));
      Engine.process(minor, partition, type, record, claims);
      response = response(partition, type, eventOf(type, intent), MsgPack.write(record), null);
    } catch (Malformed error) {
      outcome = ErrorCode.MALFORMED_REQUEST.name();
      reason = error.getMessage();
      response = error(ErrorCode.MALFORMED_REQUEST, reason);
    } catch (Rejection rejection) {
      outcome = rejection.type;
      reason = rejection.getMessage();
      response = response(partition, type, intent, value, rejection);
    }
    // A slow machine causes probes at any time, so they are not listed among the commands.
    if (isProbe) {
      Main.report("probe", outcome);
      return response;
    }
    Main.report("command", prefix, "" + partition, type.toString(),
        Intent.fromProtocolValue(type, intent).toString(), encoding, outcome, reason);
    return response;
  }

  /** The intent of the event that a command results in. For most it is the next one. */
  private static int eventOf(ValueType type, int intent) {
    return switch (type) {
      case DECISION_EVALUATION -> 0;
      case PROCESS_INSTANCE -> 6;
      case MESSAGE_CORRELATION -> 3;
      default -> intent + 1;
    };
  }

  private static byte[] response(int partition, ValueType type, int intent, byte[] value, Rejection rejection) {
    byte[] reason = (rejection == null ? "" : rejection.getMessage()).getBytes(StandardCharsets.UTF_8);
    var output = new ExpandableArrayBuffer();
    var response = new ExecuteCommandResponseEncoder();
    response.wrapAndApplyHeader(output, 0, new MessageHeaderEncoder())
        .partitionId(partition)
        .key(Engine.nextKey(partition))
        .recordType(rejection == null ? RecordType.EVENT : RecordType.COMMAND_REJECTION)
        .valueType(type)
        .intent((short) intent)
        .rejectionType(rejection == null ? RejectionType.NULL_VAL : RejectionType.valueOf(rejection.type))
        .putValue(value, 0, value.length)
        .putRejectionReason(reason, 0, reason.length);
    return Arrays.copyOf(output.byteArray(), response.limit());
  }

  private static byte[] error(ErrorCode code, String message) {
    var output = new ExpandableArrayBuffer();
    var response = new ErrorResponseEncoder();
    response.wrapAndApplyHeader(output, 0, new MessageHeaderEncoder()).errorCode(code).errorData(message);
    return Arrays.copyOf(output.byteArray(), response.limit());
  }
}
