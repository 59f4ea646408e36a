import com.google.protobuf.DescriptorProtos.FileDescriptorSet;
import com.google.protobuf.Descriptors.Descriptor;
import com.google.protobuf.Descriptors.FieldDescriptor;
import com.google.protobuf.Descriptors.FileDescriptor;
import com.google.protobuf.Descriptors.MethodDescriptor;
import io.camunda.zeebe.gateway.protocol.GatewayOuterClass;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Set;
import java.util.TreeSet;

/** Compares our gateway.proto with the client's descriptors. */
final class Grpc {
  /** Adds the differences to the findings, and returns a summary. */
  static String compare(Path descriptors, Compare findings) throws Exception {
    var file = FileDescriptorSet.parseFrom(Files.readAllBytes(descriptors)).getFile(0);
    var ours = FileDescriptor.buildFrom(file, new FileDescriptor[0]).findServiceByName("Gateway");
    var theirs = GatewayOuterClass.getDescriptor().findServiceByName("Gateway");
    Set<String> expected = new TreeSet<>();
    Set<String> served = new TreeSet<>();
    for (var rpc : theirs.getMethods()) {
      var own = ours.findMethodByName(rpc.getName());
      if (own == null) {
        findings.lacking.add("rpc " + rpc.getName() + ": refused by name with UNIMPLEMENTED");
      } else {
        describe(rpc, expected);
        describe(own, served);
      }
    }
    // Protobuf drops a field that its reader does not know, so none may be missing.
    expected.stream()
        .filter(fact -> !served.contains(fact))
        .forEach(fact -> findings.faults.add("gateway.proto lacks " + fact));
    return "gRPC: %d rpcs, %d definitions".formatted(theirs.getMethods().size(), expected.size());
  }

  private static void describe(MethodDescriptor rpc, Set<String> facts) {
    var response = (rpc.isServerStreaming() ? "stream " : "") + rpc.getOutputType().getName();
    facts.add("rpc %s(%s) returns (%s)".formatted(rpc.getName(), rpc.getInputType().getName(), response));
    describe(rpc.getInputType(), facts);
    describe(rpc.getOutputType(), facts);
  }

  private static void describe(Descriptor message, Set<String> facts) {
    for (var field : message.getFields()) {
      var label = field.isRepeated() ? "repeated " : field.hasPresence() ? "optional " : "";
      var name = message.getName() + "." + field.getName();
      if (!facts.add("%s%s %s = %d".formatted(label, type(field), name, field.getNumber()))) {
        continue;
      }
      if (field.getType() == FieldDescriptor.Type.MESSAGE) {
        describe(field.getMessageType(), facts);
      } else if (field.getType() == FieldDescriptor.Type.ENUM) {
        for (var constant : field.getEnumType().getValues()) {
          facts.add("%s.%s = %d".formatted(type(field), constant.getName(), constant.getNumber()));
        }
      }
    }
  }

  private static String type(FieldDescriptor field) {
    return switch (field.getType()) {
      case MESSAGE -> field.getMessageType().getName();
      case ENUM -> field.getEnumType().getName();
      default -> field.getType().name().toLowerCase();
    };
  }
}
