"""Python code shares its helpers through the package tests/testlib, and in no other way."""

import ast
from pathlib import PurePosixPath

LIBRARY = "tests/testlib/"
PATH_OWNER = LIBRARY + "wheels.py"


def _changes_path(node):
    if isinstance(node, ast.Call) and isinstance(node.func, ast.Attribute):
        changers = ("append", "extend", "insert")
        return node.func.attr == "addsitedir" or (node.func.attr in changers and _is_path(node.func.value))
    if isinstance(node, (ast.Attribute, ast.Subscript)) and isinstance(node.ctx, ast.Store):
        return _is_path(node) or _is_path(node.value)
    return False


def _is_path(node):
    return isinstance(node, ast.Attribute) and ast.unparse(node) == "sys.path"


def _imports(nodes):
    """Yields the line, the parts of the dotted name and the local name of everything imported."""
    for node in nodes:
        if isinstance(node, (ast.Import, ast.ImportFrom)):
            module = getattr(node, "module", None)
            for alias in node.names:
                name = f"{module}.{alias.name}" if module else alias.name
                yield node.lineno, name.split("."), alias.asname or alias.name


def _uses_besides_suites(nodes, module):
    """The lines that use a test module other than to derive from one of its suites or to borrow a case."""
    bases = [base for node in nodes if isinstance(node, ast.ClassDef) for base in node.bases]
    bases += [node.value for node in nodes if isinstance(node, ast.Attribute) and node.attr.startswith("test_")]
    suites = {base.value for base in bases if isinstance(base, ast.Attribute) and not base.attr.endswith("TestCase")}
    return [node.lineno for node in nodes if isinstance(node, ast.Name) and node.id == module and node not in suites]


def _check_file(path, nodes, local_modules):
    if path != PATH_OWNER:
        for node in filter(_changes_path, nodes):
            yield node.lineno, "do not change sys.path: import from testlib, or call wheels.use()"
    for line, parts, local in _imports(nodes):
        if parts[-1].endswith("_test") and "." not in local and not path.startswith(LIBRARY):
            for use in _uses_besides_suites(nodes, local):
                yield use, "only derive from the suites of another test file: move its helpers to tests/testlib"
        elif any(part.endswith("_test") for part in parts):
            yield line, "do not import helpers from a test file: move them to tests/testlib"
        elif "/".join(parts[:2]) in local_modules:
            yield line, "do not import the helpers of another folder: move them to tests/testlib"


def check(texts):
    paths = [path for path in texts if path.endswith(".py") and path.startswith(("bench/", "tests/", "tools/"))]
    tests = [path for path in paths if path.startswith("tests/")]
    local_modules = {path.removeprefix("tests/").removesuffix(".py") for path in tests if not path.startswith(LIBRARY)}
    owners = {PurePosixPath(path).name: path for path in tests if path.startswith(LIBRARY)}
    owners.pop("__init__.py", None)
    for path in tests:
        if (owner := owners.get(PurePosixPath(path).name, path)) != path:
            yield path, 1, "python", f"{owner} has the same name: merge the two, or rename one"
    for path in paths:
        try:
            nodes = list(ast.walk(ast.parse(texts[path])))
        except SyntaxError:
            continue  # ruff reports it
        for line, message in _check_file(path, nodes, local_modules):
            yield path, line, "python", message
