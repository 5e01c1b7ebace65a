"""Writes the workbooks and the Parquet files that tests import. Needs openpyxl, pandas and pyarrow."""

from datetime import date, datetime
from decimal import Decimal
from typing import Any

import openpyxl
import pandas
import pyarrow
import pyarrow.parquet


def workbook(sheets: dict[str, list[list[Any]]]) -> openpyxl.Workbook:
    book = openpyxl.Workbook()
    book.remove(book.active)
    for name, rows in sheets.items():
        sheet = book.create_sheet(name)
        for row in rows:
            sheet.append(row)
    return book


book = workbook(
    {
        "Old": [["customer", "city"], ["00042", "Hof"]],
        "Read me": [["Exported for the spring campaign"], ["Ask the data team before changing it"]],
        "Customers": [
            [],
            [None, "customer", "city", "used_mb", "seen_at", "plan"],
            [None, 42, "Jena", 0.15, datetime.fromisoformat("2026-03-02 10:30")],
            [None, "c2", None, "#DIV/0!", date(2026, 3, 2)],
            [None, "c3", 1067, None, None, "=1+1"],
        ],
    }
)
book["Old"].sheet_state = "hidden"
book.active = 2
sheet = book["Customers"]
sheet["B3"].number_format = sheet["C5"].number_format = "00000"
sheet["D3"].number_format = "0%"
sheet.merge_cells("C3:C4")
sheet.row_dimensions[5].hidden = True
book.save("customers.xlsx")

workbook({"March": [["code"], ["M-1"]], "April": [["Promo Code"], ["A-1"], ["A-2"]]}).save("two-lists.xlsx")
workbook({"Offers": [["id", "from", "to"], ["spring", date(2031, 3, 1), date(2031, 3, 31)]]}).save("offers.xlsx")

book = workbook({"Wide": [["customer", "city"]]})
book["Wide"]["XFD1048576"] = "x"
book.save("far-cell.xlsx")

times = pandas.to_datetime(["2026-03-02 10:30:00.123456789"]).as_unit("ns")
frame = pandas.DataFrame({"customer": ["c1"], "local": times, "zoned": times.tz_localize("Europe/Berlin"), "short": [39.95]})
frame.astype({"short": "float32"}).to_parquet("nanoseconds.parquet")

columns = {
    "sims": pyarrow.array([["a", "b"]]),
    "whole": pyarrow.array([Decimal(70011)], pyarrow.decimal128(15, 0)),
    "scaled": pyarrow.array([Decimal(70012)], pyarrow.decimal128(38, 10)),
    "short": pyarrow.array([491705550111.0], pyarrow.float32()),
    "uuid": pyarrow.array([bytes(range(16))], pyarrow.uuid()),
    "mb": pyarrow.array([Decimal("2.125")], pyarrow.decimal128(9, 3)),
}
pyarrow.parquet.write_table(pyarrow.table(columns), "warehouse.parquet", compression="gzip")
