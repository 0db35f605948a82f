"""Counts the instructions for one operation of the program `instructions`, with callgrind.

    count_instructions.py PROGRAM ROW..

Each row runs twice, with different numbers of operations. The difference leaves out the start and the warm-up, and includes
all threads. The profiles stay beside the program, for `callgrind_annotate`.
"""

import os
import re
import shutil
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory


def total(program: str, row: str, operations: int) -> int:
    profile = Path(f"{program}.{row}.callgrind").absolute()
    valgrind = shutil.which("valgrind") or sys.exit("valgrind is not installed")
    callgrind = [valgrind, "--quiet", "--tool=callgrind", f"--callgrind-out-file={profile}"]
    # The lengths of the program's path and environment shift the heap. That changes what glibc needs for an aligned
    # allocation, such as a task, by 5 % of some rows. So they are the same for each checkout.
    with TemporaryDirectory(dir="/tmp") as folder:
        copy = shutil.copy(program, folder)
        subprocess.run([*callgrind, copy, row, str(operations)], cwd=folder, env={}, check=True, timeout=300)
    return int(re.findall(r"^summary: (\d+)", profile.read_text(), re.MULTILINE)[0])


def count(program: str, row: str) -> int:
    few = 640 if row.startswith("count-remote") else 12_800
    more = 4 * few
    before = total(program, row, few)
    return round((total(program, row, more) - before) / (more - few))


def main() -> None:
    program, *rows = sys.argv[1:]
    # The counts do not depend on the machine's load.
    with ThreadPoolExecutor(os.cpu_count()) as pool:
        for row, instructions in zip(rows, pool.map(partial(count, program), rows), strict=True):
            print(f"{row}\tdistributed-actor\t{instructions}")


if __name__ == "__main__":
    main()
