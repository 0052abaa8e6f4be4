#!/usr/bin/env python3
"""Compiles each header alone: headers.py --root TREE --compiler PROGRAM. Exits with 1 when one needs another."""

import argparse
import concurrent.futures
import os
import pathlib
import subprocess
import sys
import tempfile

import house
import rules_includes
from source import Source

INCLUDE_FOLDERS = ('.', 'include', 'src')
# Most of the time goes into these, the largest first. A header gets one of them precompiled only if it includes it anyway.
COMMON = ('src/meta/metadata_store.h', 'src/runtime/runtime.h', 'include/lakestream/task.h', 'include/lakestream/status.h')


def check(root, compiler, jobs):
    """(number of headers, [(path, what is wrong)])."""
    headers = sorted(path for path in house.list_files(root) if path.endswith('.h'))
    sources = {path: Source(path, pathlib.Path(root, path).read_text(encoding='utf-8')) for path in headers}
    graph = rules_includes.build_graph(sources)
    command = [compiler, '-std=c++20', '-Wall', '-Wextra', *(f'-I{os.path.join(root, name)}' for name in INCLUDE_FOLDERS)]

    with tempfile.TemporaryDirectory() as folder, concurrent.futures.ThreadPoolExecutor(jobs) as pool:
        generator = os.path.join(root, 'src/kafka/protocol/generate.py')
        if os.path.exists(generator):
            subprocess.run([sys.executable, '-B', generator, folder], check=True)
            command.append(f'-I{folder}')

        def includer_of(path):
            name = os.path.join(folder, path.replace('/', '-'))
            with open(name, 'w', encoding='utf-8') as file:
                file.write(f'#include "{os.path.abspath(os.path.join(root, path))}"\n')
            return name

        def compile_alone(path):
            """What the compiler says against the header, or nothing."""
            included = rules_includes.reached(path, sources, graph)
            first = next((['-include', includers[common]] for common in COMMON if common in included), [])
            options = ['-x', 'c++-header'] if path in COMMON else [*first, '-fsyntax-only', '-x', 'c++']
            done = subprocess.run([*command, *options, includers[path]], capture_output=True, text=True)
            return done.stderr if done.returncode != 0 else ''

        includers = {path: includer_of(path) for path in headers}
        wrong = []
        for paths in ([path for path in headers if path in COMMON], [path for path in headers if path not in COMMON]):
            wrong += [(path, answer) for path, answer in zip(paths, pool.map(compile_alone, paths)) if answer]
    return len(headers), wrong


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('--root', required=True)
    parser.add_argument('--compiler', required=True)
    parser.add_argument('--jobs', type=int, default=2)
    options = parser.parse_args()
    count, wrong = check(options.root, options.compiler, options.jobs)
    for path, answer in wrong:
        print(f'{path}: does not compile alone: include what it uses\n{answer}')
    print(f'{count} headers compiled alone, {len(wrong)} of them do not')
    return 1 if wrong or count == 0 else 0


if __name__ == '__main__':
    sys.exit(main())
