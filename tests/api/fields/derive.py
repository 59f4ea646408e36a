"""Derives rest.json and grpc.json, the tables of operations and fields that the tests here walk.

    pip install --no-deps --target sdk camunda-orchestration-sdk==10.0.1
    python3 derive.py rest sdk > rest.json
    unzip zeebe-gateway-protocol-impl-8.10.7.jar gateway.proto
    python3 derive.py grpc gateway.proto > grpc.json

The tables hold only names, numbers and types. A type is a scalar, `[element]`, `one|other` or a name
in `types`, where an array lists an enum's values and `?` marks a field that may be absent.
`null` comes last among the variants of a field that may be null.
"""

import ast
import json
import re
import sys
from pathlib import Path

SCALARS = {"str": "string", "int": "int", "float": "int", "bool": "bool", "Any": "object",
           "datetime.datetime": "date", "File": "file", "None": "null"}
# The criteria of searches and batch operations are large, and beegate forwards them unread.
OPAQUE = {"filter", "sort", "page"}


def rest(sdk):
    root, classes, types, operations = Path(sdk, "camunda_orchestration_sdk"), {}, {}, {}
    for file in root.glob("models/*.py"):
        source = file.read_text()
        classes |= {c.name: (c, source) for c in ast.parse(source).body if isinstance(c, ast.ClassDef)}

    def type_of(node):
        if isinstance(node, ast.BinOp):
            variants = "|".join(filter(None, [type_of(node.left), type_of(node.right)])).split("|")
            return "|".join(sorted(variants, key=lambda variant: variant == "null"))
        if isinstance(node, ast.Subscript):
            return f"[{type_of(node.slice)}]" if ast.unparse(node.value) == "list" else "object"
        name = ast.unparse(node)
        if name == "Unset":
            return None
        if name in SCALARS or name.endswith("Key") and name not in classes or name == "ElementInstanceKey":
            return SCALARS.get(name, "key")
        return model(name) if name in classes else "string"

    def model(name):
        node, source = classes[name]
        if any("Enum" in ast.unparse(base) for base in node.bases):
            types[name] = [item.value.value for item in node.body if isinstance(item, ast.Assign)]
            return name
        members = [m for m in node.body if isinstance(m, ast.AnnAssign) and m.target.id != "additional_properties"]
        if not members:
            return "object"
        if name not in types:
            fields = types[name] = {}
            popped = re.findall(r'd\.pop(_required)?\(\s*"([^"]+)"', source)
            names = {re.sub(r"\W|_", "", field).lower(): (field, required) for required, field in popped}
            for member in members:
                field, required = names[member.target.id.replace("_", "")]
                # The SDK types the tag of a union as a string, and gives its value as the example.
                tag = re.search(rf"^ +{member.target.id} \(str[^\n]*Example: (\w+)\.", source, re.M)
                is_tag = tag and re.search("JobResult|Instruction", name) and re.search("[tT]ype$", field)
                is_opaque = field in OPAQUE and "Response" not in ast.unparse(member.annotation)
                kind = f"={tag[1]}" if is_tag else "object" if is_opaque else type_of(member.annotation)
                fields[field + ("" if required else "?")] = kind
        return name

    for file in sorted(root.glob("api/*/[a-z]*.py")):
        source = file.read_text()
        path = re.search(r'"url": "([^"]+)"', source)[1]
        path = re.sub(r"_(\w)", lambda m: m[1].upper(), path if path.startswith("/cluster/") else "/v2" + path)
        operation = {"status": int(re.search(r"status_code == (2\d\d)", source)[1])}
        kwargs = next(f for f in ast.parse(source).body if getattr(f, "name", "") == "_get_kwargs")
        for argument in kwargs.args.kwonlyargs:
            if argument.arg == "body":
                operation["request"] = type_of(argument.annotation)
        if query := re.findall(r'params\["(\w+)"\]', source):
            operation["query"] = query
        response = re.search(r"response_20[01] = (\w+)\.from_dict", source)
        if response and not path.startswith("/cluster/"):
            operation["response"] = model(response[1])
        operations[re.search(r'"method": "(\w+)"', source)[1].upper() + " " + path] = operation
    model("ProblemDetail")
    return "camunda-orchestration-sdk 10.0.1 (PyPI), generated from the REST API of 8.10", operations, types


def grpc(proto):
    source = re.sub(r"/\*.*?\*/|//[^\n]*", "", Path(proto).read_text(), flags=re.S)
    types, open_blocks = {}, []
    token = r"(\w+) +(\w+) *\{|(\{|\})|(?:(repeated) +)?(?:([\w.]+) +)?(\w+) *= *(\d+)"
    for keyword, name, brace, repeated, kind, field, number in re.findall(token, source.split("service ")[0]):
        if keyword:
            open_blocks.append(open_blocks[-1] if keyword == "oneof" else types.setdefault(name, {}))
        elif brace:
            open_blocks.pop()
        else:
            open_blocks[-1][field] = [int(number), f"[{kind}]" if repeated else kind] if kind else int(number)
    rpcs = re.findall(r"rpc +(\w+) *\((\w+)\) *returns *\((?:stream )?(\w+)\)", source)
    operations = {name: {"request": request, "response": response} for name, request, response in rpcs}
    return "gateway.proto of zeebe-gateway-protocol-impl 8.10.7 (Maven Central)", operations, types


def section(name, entries):
    rows = (f"{json.dumps(key)}:{json.dumps(value, separators=(',', ':'))}" for key, value in sorted(entries.items()))
    return f'"{name}": {{\n' + ",\n".join(rows) + "\n}"


origin, all_operations, all_types = {"rest": rest, "grpc": grpc}[sys.argv[1]](sys.argv[2])
print(f'{{\n"source": "{origin}",\n{section("operations", all_operations)},\n{section("types", all_types)}\n}}')
