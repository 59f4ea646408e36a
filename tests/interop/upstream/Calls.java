import com.fasterxml.jackson.annotation.JsonSubTypes;
import com.fasterxml.jackson.databind.JavaType;
import com.fasterxml.jackson.databind.ObjectMapper;
import io.camunda.client.CamundaClient;
import java.lang.classfile.ClassFile;
import java.lang.classfile.ClassModel;
import java.lang.classfile.CodeElement;
import java.lang.classfile.Instruction;
import java.lang.classfile.instruction.ConstantInstruction;
import java.lang.classfile.instruction.InvokeInstruction;
import java.lang.classfile.instruction.NewObjectInstruction;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.jar.JarFile;
import java.util.regex.Pattern;

/** The REST calls of the client. It has no table of them, so they are read from its byte code. */
final class Calls {
  /**
   * What one class of the client sends. A route is like {@code POST /v2/jobs/{}/failure}. A field is
   * a path of names, in which {@code []} stands for the items of a list.
   */
  record Call(String sender, Set<String> routes, Set<List<String>> fields) {}

  private static final String HTTP_CLIENT = "io/camunda/client/impl/http/HttpClient";
  private static final String MODELS = "io.camunda.client.protocol.rest";
  private static final Pattern METHOD = Pattern.compile("get|post|put|patch|delete");
  private static final ObjectMapper JSON = new ObjectMapper();

  static List<Call> ofClient() throws Exception {
    var location = CamundaClient.class.getProtectionDomain().getCodeSource().getLocation();
    List<Call> calls = new ArrayList<>();
    try (var jar = new JarFile(Path.of(location.toURI()).toFile())) {
      for (var entry : jar.stream().toList()) {
        var name = entry.getName();
        if (name.contains("/impl/") && name.endsWith(".class") && !name.startsWith(HTTP_CLIENT)) {
          addCall(ClassFile.of().parse(jar.getInputStream(entry).readAllBytes()), calls);
        }
      }
    }
    return calls;
  }

  private static void addCall(ClassModel sender, List<Call> calls) throws ClassNotFoundException {
    var code = sender.methods().stream().flatMap(method -> method.code().stream());
    var instructions = code.flatMap(it -> it.elementStream()).filter(Instruction.class::isInstance).toList();
    Set<String> prefixes = new TreeSet<>();
    Set<String> types = new TreeSet<>();
    for (var instruction : instructions) {
      if (instruction instanceof InvokeInstruction call && call.owner().name().equalsString(HTTP_CLIENT)) {
        var method = METHOD.matcher(call.name().stringValue());
        var base = call.name().stringValue().endsWith("ClusterApi") ? " /cluster/v2" : " /v2";
        if (method.lookingAt()) {
          prefixes.add(method.group().toUpperCase() + base);
        }
      } else if (instruction instanceof NewObjectInstruction creation) {
        types.add(creation.className().asInternalName().replace('/', '.'));
      }
    }
    if (prefixes.isEmpty()) {
      return;
    }
    Set<String> routes = new TreeSet<>();
    for (var path : paths(instructions)) {
      prefixes.forEach(prefix -> routes.add(prefix + path));
    }
    for (var field : sender.fields()) {
      types.add(field.fieldTypeSymbol().packageName() + "." + field.fieldTypeSymbol().displayName());
    }
    calls.add(new Call(sender.thisClass().asSymbol().displayName(), routes, fields(types)));
  }

  /** The paths among the constants, formats and concatenations. */
  private static List<String> paths(List<CodeElement> instructions) {
    List<String> texts = new ArrayList<>();
    StringBuilder concatenation = null;
    String operand = "{}";
    for (var instruction : instructions) {
      boolean isConcatenating = concatenation != null;
      switch (instruction) {
        case NewObjectInstruction it when it.className().name().equalsString("java/lang/StringBuilder") ->
            concatenation = new StringBuilder();
        case ConstantInstruction it when it.constantValue() instanceof String text -> {
          if (isConcatenating) {
            operand = text;
          } else {
            texts.add(text.replaceAll("%[sd]", "{}"));
          }
        }
        case InvokeInstruction it when isConcatenating && it.name().equalsString("append") -> {
          concatenation.append(operand);
          operand = "{}";
        }
        case InvokeInstruction it when isConcatenating && it.name().equalsString("toString") -> {
          texts.add(concatenation.toString());
          concatenation = null;
        }
        default -> {}
      }
    }
    // Some searches omit the first slash.
    var paths = texts.stream().filter(text -> text.startsWith("/") || text.endsWith("/search"));
    return paths.map(path -> path.startsWith("/") ? path : "/" + path).toList();
  }

  /** The fields of those types that are request models, and not part of another one. */
  private static Set<List<String>> fields(Set<String> types) throws ClassNotFoundException {
    List<JavaType> models = new ArrayList<>();
    for (var name : types) {
      if (name.startsWith(MODELS)) {
        models.add(JSON.constructType(Class.forName(name)));
      }
    }
    Set<JavaType> parts = new HashSet<>();
    models.forEach(model -> addFields(model, List.of(), new HashSet<>(), parts));
    models.removeAll(parts);
    Set<List<String>> fields = new HashSet<>();
    models.forEach(model -> addFields(model, List.of(), fields, parts));
    return fields;
  }

  private static void addFields(JavaType type, List<String> path, Set<List<String>> fields, Set<JavaType> parts) {
    if (type.isCollectionLikeType()) {
      addFields(type.getContentType(), longer(path, "[]"), fields, parts);
    } else if (type.getRawClass().getPackageName().equals(MODELS) && !type.isEnumType()) {
      if (!path.isEmpty()) {
        parts.add(type);
      }
      var variants = type.getRawClass().getAnnotation(JsonSubTypes.class);
      if (variants != null && type.isInterface()) {
        for (var variant : variants.value()) {
          addFields(JSON.constructType(variant.value()), path, fields, parts);
        }
      }
      for (var property : JSON.getSerializationConfig().introspect(type).findProperties()) {
        if (!property.hasField()) {
          continue;
        }
        var field = longer(path, property.getName());
        fields.add(field);
        addFields(property.getPrimaryType(), field, fields, parts);
      }
    }
  }

  private static List<String> longer(List<String> path, String name) {
    var longer = new ArrayList<>(path);
    longer.add(name);
    return longer;
  }
}
