"""Counts the instructions for one operation of the program `instructions`, with callgrind.

    count_instructions.py PROGRAM ROW..

Each row runs twice, with different numbers of operations. The difference leaves out the start and the warm-up, and includes
all threads. The profiles stay beside the program, for `callgrind_annotate`.
"""

import re
import subprocess
import sys
from pathlib import Path


def total(program: str, row: str, operations: int) -> int:
    profile = Path(f"{program}.{row}.callgrind")
    command = ["valgrind", "--quiet", "--tool=callgrind", f"--callgrind-out-file={profile}", program, row, str(operations)]
    subprocess.run(command, check=True, timeout=300)
    return int(re.findall(r"^summary: (\d+)", profile.read_text(), re.MULTILINE)[0])


def main() -> None:
    program, *rows = sys.argv[1:]
    for row in rows:
        few = 640 if row.startswith("count-remote") else 12_800
        more = 4 * few
        before = total(program, row, few)
        print(f"{row}\tdistributed-actor\t{round((total(program, row, more) - before) / (more - few))}")


if __name__ == "__main__":
    main()
