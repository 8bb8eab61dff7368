"""The public names and parameters of the client libraries. Each function yields lines."""

import inspect
import re
import subprocess
import tempfile
from pathlib import Path

import armazem
from compatibility.servers import Unavailable
from support import npm
from support.server import ROOT
from support.wait import SCALE


def python_parameters(name, function):
    parameters = [one for one in inspect.signature(function).parameters.values() if one.name != "self"]
    for place, parameter in enumerate(parameters, 1):
        if parameter.kind is not parameter.POSITIONAL_ONLY:
            yield f"python: {name} takes {parameter.name} by name"
        if parameter.kind is not parameter.KEYWORD_ONLY:
            yield f"python: {name} takes {parameter.name} as argument {place}"
    needed = [parameter.name for parameter in parameters if parameter.default is parameter.empty]
    yield f"python: {name} needs only ({', '.join(needed)})"


def python_class(name, kind):
    ours = [base for base in kind.__mro__ if base.__module__.startswith("armazem")]
    yield from (f"python: {name} is a {base.__name__}" for base in kind.__mro__[1:-1])
    yield from python_parameters(name, kind.__init__)
    for base in ours:
        members = {*vars(base), *inspect.get_annotations(base)}
        members.update(re.findall(r"\bself\.(\w+) =", inspect.getsource(base)))
        for member in members:
            if not member.startswith("_") or member in ("__enter__", "__exit__"):
                yield f"python: {name}.{member}"
            if not member.startswith("_") and inspect.isfunction(getattr(kind, member, None)):
                yield from python_parameters(f"{name}.{member}", getattr(kind, member))


def python():
    for name in armazem.__all__:
        yield f"python: {name}"
        thing = getattr(armazem, name)
        if inspect.isclass(thing):
            yield from python_class(name, thing)
        elif callable(thing):
            yield from python_parameters(name, thing)


def split_outside_brackets(text, separator):
    parts, depth = [""], 0
    for character in text.replace("=>", "→"):
        depth += (character in "({[<") - (character in ")}]>")
        if character == separator and depth == 0:
            parts.append("")
        else:
            parts[-1] += character
    return [part.strip() for part in parts if part.strip()]


def typescript_parameters(name, text):
    """Callers give them by position. Only the members of an object have names that count."""
    needed = 0
    for place, parameter in enumerate(split_outside_brackets(text, ","), 1):
        pattern, kind = split_outside_brackets(parameter, ":")
        needed += not pattern.endswith("?")
        yield f"typescript: {name} takes an argument {place}"
        if kind.startswith("{"):
            for member in re.findall(r"(\w+)\??:", kind):
                yield f"typescript: {name} takes {member} in argument {place}"
        elif re.fullmatch(r"\w+Options", kind):
            yield f"typescript: {name} takes {kind} as argument {place}"
    yield f"typescript: {name} needs only {needed} arguments"


def typescript_members(name, body):
    for member in split_outside_brackets(body, ";"):
        found = re.match(r"(?:(?:readonly|get|static) )*(\w+)(\??)(?:<[^(]*>)?(?:\((.*)\)(?=:|$))?", member, re.S)
        if found and not member.startswith("private "):
            yield f"typescript: {name}.{found[1]}"
            if found[2]:
                yield f"typescript: {name}.{found[1]} is optional"
            if found[3] is not None and not member.startswith("get "):
                yield from typescript_parameters(f"{name}.{found[1]}", found[3])


def typescript_module(file):
    """`file`: declarations as the compiler prints them. Each begins a line."""
    text = re.sub(r"/\*.*?\*/", "", file.read_text("utf-8"), flags=re.S)
    for declaration in re.split(r"^(?=export |import |declare |type )", text, flags=re.M):
        if other := re.match(r"export \* from '\./(\w+)\.js'", declaration):
            yield from typescript_module(file.with_name(f"{other[1]}.d.ts"))
        elif found := re.match(r"export (?:declare )?(class|interface) (\w+)([^{]*)\{(.*)\}", declaration, re.S):
            yield f"typescript: {found[1]} {found[2]}"
            yield from (f"typescript: {found[2]} is a {base}" for base in re.findall(r"extends (\w+)", found[3]))
            yield from typescript_members(found[2], found[4])
        elif found := re.match(r"export type (\w+)", declaration):
            yield f"typescript: type {found[1]}"
            yield from (f"typescript: {found[1]}.{member}" for member in re.findall(r"(\w+)\??:", declaration))
            yield from (f"typescript: {found[1]} can have {text}" for text in re.findall(r"\w+: '\w+'", declaration))
        else:
            assert not re.match(r"export (?!\{\})", declaration), f"cannot record this export: {declaration}"


def typescript():
    if npm.MISSING:
        raise Unavailable(npm.MISSING)
    library = ROOT / "clients/typescript"
    compiler = npm.install(library) / ".bin/tsc"
    with tempfile.TemporaryDirectory() as out:
        subprocess.run(
            [compiler, "--project", library, "--emitDeclarationOnly", "--outDir", out], check=True, timeout=120 * SCALE
        )
        yield from typescript_module(Path(out) / "store.d.ts")
