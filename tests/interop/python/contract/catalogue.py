"""The operations of Camunda's Python SDK, which has all of them, and sample values for their types."""

import datetime
import enum
import functools
import importlib
import inspect
import pkgutil
import re
import sys
import types
import typing
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

import attrs
from camunda_orchestration_sdk import api, models, semantic_types
from camunda_orchestration_sdk.types import File, Unset

NOW = datetime.datetime.now(datetime.UTC)


@dataclass(frozen=True)
class Operation:
    """One operation, as the SDK's generated module for it describes it."""

    name: str
    module: types.ModuleType
    method: str
    path: str
    statuses: frozenset[int]

    @property
    def ids(self) -> list[str]:
        """The names of the variables in the path."""
        return re.findall(r"\{(\w+)\}", self.path)

    @functools.cached_property
    def response(self) -> Any:
        """The type of its parsed responses."""
        return typing.get_type_hints(self.module._parse_response)["return"]

    @functools.cached_property
    def parameters(self) -> dict[str, Any]:
        """The types of the path variables, the query parameters and the `body`."""
        hints = typing.get_type_hints(self.module._get_kwargs)
        return {name: hint for name, hint in hints.items() if name != "return"}


def load() -> dict[str, Operation]:
    found = {}
    for info in pkgutil.walk_packages(api.__path__, f"{api.__name__}."):
        if info.ispkg:
            continue
        module = importlib.import_module(info.name)
        method, path = re.search(r'"method": "(\w+)",\s+"url": "([^"]+)"', inspect.getsource(module)).groups()
        statuses = re.findall(r"status_code == (\d+)", inspect.getsource(module._parse_response))
        name = info.name.rpartition(".")[2]
        found[name] = Operation(name, module, method, path, frozenset(map(int, statuses)))
    return found


OPERATIONS = load()


@functools.cache
def fields(model: type) -> dict[str, Any]:
    """The types of a model's fields. Its module imports some of them only for type checkers."""
    names = vars(semantic_types) | {name: getattr(models, name) for name in models.__all__}
    return typing.get_type_hints(model, names | vars(sys.modules[model.__module__]))


def alternatives(hint: Any) -> list[Any]:
    """The members of a union, without those for absent values."""
    members = typing.get_args(hint) if typing.get_origin(hint) in (typing.Union, types.UnionType) else [hint]
    return [member for member in members if member not in (Unset, types.NoneType)]


def violations(value: Any, hint: Any, at: str) -> list[str]:
    """Where a parsed value contradicts its type. The SDK itself checks only that required fields are present."""
    origin, arguments = typing.get_origin(hint), typing.get_args(hint)
    # The SDK does not always wrap a string in the class of its id.
    if hint in (Any, File) or (isinstance(value, str) and getattr(hint, "__module__", "") == semantic_types.__name__):
        return []
    if origin in (typing.Union, types.UnionType):
        return min((violations(value, member, at) for member in arguments), key=len)
    if origin is list and isinstance(value, list):
        return [found for item in value for found in violations(item, arguments[0], f"{at}[]")]
    if origin is dict and isinstance(value, dict):
        return [found for key, item in value.items() for found in violations(item, arguments[1], f"{at}.{key}")]
    if origin is None and isinstance(value, (int, float) if hint is float else hint):
        inner = fields(hint).items() if attrs.has(hint) else []
        return [found for name, of in inner for found in violations(getattr(value, name), of, f"{at}.{name}")]
    return [f"{at} is {value!r}, not {hint}"]


def samples(hint: Any, name: str = "") -> Iterator[Any]:
    """Valid values of a type: each constant, each member of a union, and each optional field on its own."""
    for member in alternatives(hint):
        if typing.get_origin(member) is list:
            yield from ([item] for item in samples(typing.get_args(member)[0], name))
        elif typing.get_origin(member) is dict:
            yield from ({"entry": item} for item in samples(typing.get_args(member)[1]))
        elif member is Any:
            yield 1
        elif attrs.has(member):
            yield from model_samples(member)
        elif issubclass(member, enum.Enum):
            yield from member
        elif issubclass(member, str):
            yield "1-1" if "EvaluationInstance" in member.__name__ else "PT1M" if name == "resolution" else "1"
        else:
            yield {datetime.datetime: NOW, bool: True, int: 1, float: 1.5}[member]


def field_samples(hint: Any, name: str) -> Iterator[Any]:
    """Camunda refuses a filter for a variable whose value has no operator."""
    is_empty = lambda sample: attrs.has(type(sample)) and not sample.to_dict()
    return (sample for sample in samples(hint, name) if name != "value" or not is_empty(sample))


def model_samples(model: type) -> Iterator[Any]:
    hints = fields(model)
    declared = [field for field in attrs.fields(model) if field.init]
    needed = [field.name for field in declared if field.default is attrs.NOTHING]
    required = {name: next(field_samples(hints[name], name)) for name in needed}
    yield model(**required)
    for field in declared:
        # The alternatives of `$or` repeat the whole filter.
        values = field_samples(hints[field.name], field.name)
        for value in [next(values)] if field.name == "or_" else values:
            yield model(**required | {field.name: value})
    if not declared:
        for entries in samples(hints["additional_properties"]):
            sample = model()
            sample.additional_properties = entries
            yield sample
