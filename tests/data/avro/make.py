"""Writes the Avro records that tests read, and the same customers as Parquet. Needs Apache's avro, and pyarrow."""

import io
import json
from datetime import UTC, date, datetime
from decimal import Decimal
from pathlib import Path
from typing import Any

import avro.io
import avro.schema
import pyarrow
import pyarrow.parquet

DAY = {"type": "int", "logicalType": "date"}
TIME = {"type": "long", "logicalType": "timestamp-micros"}
MONEY = {"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": 2}


def record(name: str, **fields: Any) -> dict[str, Any]:
    listed = [{"name": field, "type": kind} for field, kind in fields.items()]
    return {"type": "record", "name": name, "namespace": "crm", "fields": listed}


def encode(name: str, schema: dict[str, Any], values: list[dict[str, Any]]) -> list[bytes]:
    Path(f"{name}.avsc").write_text(json.dumps(schema) + "\n")
    writer = avro.io.DatumWriter(avro.schema.parse(json.dumps(schema)))
    encoded = []
    for value in values:
        buffer = io.BytesIO()
        writer.write(value, avro.io.BinaryEncoder(buffer))
        encoded.append(buffer.getvalue())
    return encoded


at = datetime(2026, 3, 1, 9, tzinfo=UTC)
samples: dict[str, tuple[Any, Any]] = {
    "flag": ("boolean", True),
    "small": ("int", -3),
    "large": ("long", -(2**63)),
    "single": ("float", 39.95),
    "double": ("double", 0.1),
    "text": ("string", "Köln"),
    "raw": ({"type": "fixed", "name": "Raw", "size": 2}, b"\0\xff"),
    "tier": ({"type": "enum", "name": "Tier", "symbols": ["BASIC", "GOLD"]}, "GOLD"),
    "list": ({"type": "array", "items": "int"}, [1, 2]),
    "counts": ({"type": "map", "values": "long"}, {"a": 1}),
    "day": (DAY, at.date()),
    "at": (TIME, at),
    "price": (MONEY, Decimal("-19.99")),
    "id": (MONEY, Decimal("70010.00")),
    "before": (["null", record("Link", next=["null", "Link"])], {"next": {"next": None}}),
    "after": (["null", "crm.Link"], None),
}
schema = record("Sample", **{name: kind for name, (kind, _) in samples.items()})
Path("types.bin").write_bytes(encode("types", schema, [{name: value for name, (_, value) in samples.items()}])[0])

names = ["id", "city", "bill", "joined", "state", "changed"]
rows: list[list[Any]] = [
    [4, "Ulm", Decimal("19.99"), date(2020, 3, 1), "granted", datetime(2025, 1, 1, 9, tzinfo=UTC)],
    [5, "Köln", Decimal("1.25"), date(2021, 12, 31), "granted", datetime(2025, 1, 2, 9, tzinfo=UTC)],
    [4, None, Decimal("20.00"), date(2020, 3, 1), "withdrawn", datetime(2025, 2, 1, 9, tzinfo=UTC)],
]
customers = [dict(zip(names, row, strict=True)) for row in rows]
schema = record("Customer", id="long", city=["null", "string"], bill=MONEY, joined=DAY, state="string", changed=TIME)
Path("customers.hex").write_text("".join(f"{value.hex()}\n" for value in encode("customers", schema, customers)))
pyarrow.parquet.write_table(pyarrow.Table.from_pylist(customers), "customers.parquet")
