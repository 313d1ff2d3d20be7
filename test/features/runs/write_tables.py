"""Writes the tables on standard input as training scripts do, and prints the bytes of each file."""

import base64
import csv
import io
import json
import sys
from typing import Any

import pandas


def write(table: dict[str, Any]) -> bytes:
    names, rows, options = table["names"], table["rows"], table["options"]
    file = io.BytesIO()
    if table["writer"] == "pandas":
        pandas.DataFrame(rows, columns=names).to_csv(file, **options)
        return file.getvalue()
    text = io.StringIO(newline="")
    csv.writer(text, **options).writerows([names, *rows])
    return text.getvalue().encode()


json.dump([base64.b64encode(write(one)).decode() for one in json.load(sys.stdin)], sys.stdout)
