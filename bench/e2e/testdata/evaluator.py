"""Evaluates filters as docs/queries.md describes them. It reads users and filters, and prints each filter's ids.

A scope has the attributes under (), and the chosen element of an array under the array's path.
"""
import json
import re
import sys
from datetime import datetime, timedelta, timezone
from typing import Any

TYPES = {type(None): "null", bool: "boolean", int: "number", float: "number", str: "string", list: "array",
         dict: "object"}


def values_at(scope: Any, path: Any, whole: bool = False) -> Any:
    """Returns the values at a path, and whether an array was entered. With whole, one at the path's end is not."""
    parents, entered = ([scope[path[:-1]]], False) if path[:-1] in scope else values_at(scope, path[:-1])
    found = [p[path[-1]] for p in parents if isinstance(p, dict) and path[-1] in p]
    arrays = [] if whole else [v for v in found if isinstance(v, list)]
    return [e for v in found for e in (v if v in arrays else [v])], entered or arrays != []


def typed(value: Any) -> Any:
    """Returns the type of a value, and what it is compared by."""
    if isinstance(value, str) and re.match(r"\d{4}-\d\d-\d\d", value):
        time = datetime.fromisoformat(value)
        return "time", time.replace(tzinfo=time.tzinfo or timezone.utc)
    return TYPES[type(value)], value


def satisfies(value: Any, op: str, sought: Any) -> Any:
    if op == "starts_with":
        return isinstance(value, str) and value.startswith(sought)
    (kind, a), (sought_kind, b) = typed(value), typed(sought)
    if kind == "time" and re.fullmatch(r"\d{4}", str(sought)) and sought_kind == "string":
        sought_kind, b = "time", typed(sought + "-01-01")[1] - timedelta(microseconds=1)
    return kind == sought_kind and ("<" if a < b else ">" if a > b else "=") in op


def condition_holds(e: Any, scope: Any) -> Any:
    values, entered = values_at(scope, tuple(e["Path"].split(".")), whole=e["Measure"] != "")
    if e["Measure"] == "size":
        values = [len(v) for v in values if isinstance(v, (str, list, dict))]
    if e["Measure"] == "type":
        values = ["integer" if type(v) is int and e["Value"] == "integer" else TYPES[type(v)] for v in values]
    if e["Op"] == "!=":
        has_value = entered or any(v is not None for v in values)
        return has_value and not any(satisfies(v, "=", e["Value"]) for v in values)
    return any(satisfies(v, e["Op"], e["Value"]) for v in values)


def paths(e: Any, negated: bool = False) -> Any:
    """Returns the path of each condition, and whether that asks for a value rather than excluding one."""
    negated ^= e["Not"]
    if e["Operands"]:
        return [p for operand in e["Operands"] for p in paths(operand, negated)]
    return [(tuple(e["Path"].split(".")), negated == (e["Op"] == "!="))]


def equalities(e: Any) -> Any:
    own = [(tuple(e["Path"].split(".")), repr(e["Value"]))] if e["Op"] in ("=", "!=") and not e["Measure"] else []
    return [pair for operand in e["Operands"] for pair in equalities(operand)] if e["Op"] == "AND" else own


def joined(operands: Any, ignores: Any = lambda operand, array: False) -> Any:
    """Returns the arrays below which several operands test different keys, and not only to exclude values."""
    tests: Any = {}
    for i, operand in enumerate(operands):
        for path, asks in paths(operand):
            for n in (n for n in range(1, len(path)) if not ignores(operand, path[:n])):
                tests.setdefault(path[:n], []).append((i, path[n], asks))
    columns = {array: [set(column) for column in zip(*rows)] for array, rows in tests.items()}
    return sorted(a for a, (who, keys, asks) in columns.items() if len(who) > 1 and len(keys) > 1 and True in asks)


def holds(e: Any, scope: Any) -> Any:
    operands = e["Operands"]
    if e["Op"] != "AND":
        return e["Not"] != (any(holds(o, scope) for o in operands) if operands else condition_holds(e, scope))

    def apart(group: Any, path: Any = None) -> Any:
        """Says whether a group chooses an element of its own, at a path or anywhere."""
        others = [pair for o in operands if o is not group for pair in equalities(o)]
        shared = {p for p, value in equalities(group) for other, its in others if p == other and value != its}
        arrays = [a for a in joined(group["Operands"] or []) for p in shared if p[:-1][:len(a)] == a]
        return group["Op"] == "AND" and any(path is None or path[:len(array)] == array for array in arrays)

    for i, o in enumerate(operands):
        if o["Op"] == "AND" and not o["Not"] and not apart(o):
            return holds({**e, "Operands": operands[:i] + o["Operands"] + operands[i + 1:]}, scope)
    for array in joined(operands, apart):
        elements, entered = values_at(scope, array)
        if array not in scope and entered and elements:
            return e["Not"] != any(holds({**e, "Not": False}, {**scope, array: element}) for element in elements)
    return e["Not"] != all(holds(o, {path: v for path, v in scope.items() if not apart(o, path)}) for o in operands)


users, filters = json.load(sys.stdin)
json.dump([[id for id, attributes in sorted(users.items()) if holds(e, {(): attributes})] for e in filters], sys.stdout)
