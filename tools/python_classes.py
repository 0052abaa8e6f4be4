#!/usr/bin/env python3
"""python_classes.py FILE...: prints the classes of tests in Python files, each as a line FILE:CLASS.

It parses the files, since importing them needs the wheels and the built command.
"""

import ast
import builtins
import sys
from collections.abc import Sequence
from pathlib import Path


def _roots_of_helpers(module: ast.Module) -> set[str]:
    """The names with which no base of a test begins: built-ins, and the standard library apart from unittest."""
    names = set(dir(builtins))
    for node in module.body:
        if isinstance(node, ast.Import | ast.ImportFrom):
            for alias in node.names:
                package = (getattr(node, "module", None) or alias.name).partition(".")[0]
                if package in sys.stdlib_module_names and package != "unittest":
                    names.add(alias.asname or alias.name.partition(".")[0])
    return names


def _classes(module: ast.Module) -> list[ast.ClassDef]:
    return [node for node in module.body if isinstance(node, ast.ClassDef)]


def _test_classes(module: ast.Module) -> list[str]:
    """A name that begins with "_" is a helper, and one that ends in "TestCase" is a shared base."""
    helpers, found = _roots_of_helpers(module), []
    for node in _classes(module):
        if all(ast.unparse(base).replace("[", ".").partition(".")[0] in helpers for base in node.bases):
            helpers.add(node.name)
        elif not node.name.startswith("_") and not node.name.endswith("TestCase"):
            found.append(node.name)
    return found


def _has_cases(node: ast.ClassDef) -> bool:
    return any(isinstance(member, ast.FunctionDef) and member.name.startswith("test") for member in node.body)


def _parse(file: Path) -> ast.Module:
    return ast.parse(file.read_bytes(), str(file))


def unselected(files: Sequence[Path], commands: Sequence[Sequence[str]]) -> list[str]:
    """The files and classes that none of the commands runs. A command that names no class runs its whole file."""
    modules = {file: _parse(file) for file in files}
    classes = [node for module in modules.values() for node in _classes(module)]
    bases = {ast.unparse(base).rpartition(".")[2] for node in classes for base in node.bases}
    runs: dict[Path, list[set[str]]] = {}
    for command in commands:
        for script in (word for word in command if word.endswith(".py")):
            runs.setdefault(Path(script).resolve(), []).append(set(command))
    missing = [str(file) for file in files if file.resolve() not in runs]
    for file, module in modules.items():
        names = {node.name for node in _classes(module)}
        named = [words & names for words in runs.get(file.resolve(), [])]
        if not named or not all(named):
            continue
        tests = _test_classes(module)
        for node in _classes(module):
            is_test, has_cases = node.name in tests, _has_cases(node)
            # The cases of a shared base run in its subclasses.
            must_run = (is_test and has_cases) if node.name in bases else (is_test or has_cases)
            if must_run and not any(node.name in each for each in named):
                missing.append(f"{file}:{node.name}")
    return missing


if __name__ == "__main__":
    for path in sys.argv[1:]:
        for name in _test_classes(_parse(Path(path))):
            print(f"{path}:{name}")
