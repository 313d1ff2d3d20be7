"""Writes the results of the sweep to report.md, with the lowest validation loss first."""

import json
import sys
from pathlib import Path


def main() -> None:
    results = [json.loads(path.read_text()) for path in Path("results").glob("*.json")]
    if not results:
        sys.exit("There are no results. Run the sweep first.")
    lines = ["| learning rate | validation loss | accuracy |", "| --- | --- | --- |"]
    for result in sorted(results, key=lambda result: result["loss"]):
        lines.append("| {learning_rate} | {loss:.6f} | {accuracy:.1%} |".format(**result))
    Path("report.md").write_text("\n".join(lines) + "\n")


if __name__ == "__main__":
    main()
