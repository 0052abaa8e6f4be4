"""Fails where a program runs unoptimized code of a template in place of the optimized code that it has, too.

  link_order.py PROGRAM UNOPTIMIZED_LIBRARY... -- OPTIMIZED_LIBRARY...

Of each instance of a template the linker keeps the first that it meets. Instances are told apart by their sizes.
"""

import subprocess
import sys


def instances(*files):
    """(name, size) of the functions that several objects may define."""
    listed = subprocess.check_output(['nm', '--print-size', *files], text=True)
    rows = (line.split(maxsplit=3) for line in listed.splitlines())
    return {(row[3], row[1]) for row in rows if len(row) == 4 and row[2] == 'W'}


def main(program, *libraries):
    unoptimized, optimized = libraries[:libraries.index('--')], libraries[libraries.index('--') + 1:]
    fast = instances(*optimized)
    used = {name for name, _ in fast}
    rivals = {(name, size) for name, size in instances(*unoptimized) - fast if name in used}
    lost = sorted(rivals & instances(program))
    for name, _ in lost:
        print(f'unoptimized: {name}')
    print(f'{len(rivals)} functions stand twice, {len(lost)} of them are linked unoptimized')
    return 1 if lost or not rivals else 0


if __name__ == '__main__':
    sys.exit(main(*sys.argv[1:]))
