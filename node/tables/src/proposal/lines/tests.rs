use crate::column_plan::TableSchema;
use crate::export::Export;
use crate::fields::RowKind;
use crate::input::{FileFormat, Input, Text, opener};
use crate::mapping::Mapping;
use crate::proposal::{ProposedMapping, QUANTITY, UNIT_PRICE};
use crate::row::Row;
use serde_json::{Value as Json, json};

fn schema() -> TableSchema {
    TableSchema { currency: Some("EUR".to_owned()), ..TableSchema::plain(RowKind::Purchases) }
}

fn open(table: &str) -> Export {
    let input = Input::new(FileFormat::Delimited, Text::plain(opener(table.as_bytes().to_vec())), 1);
    Export::open(&input, &Mapping::default(), &schema()).unwrap()
}

/// The lines that the mapping makes of the table, with only these fields.
fn read(export: &Export, mapping: &ProposedMapping, fields: &[&str]) -> Json {
    let table = export.table(&Mapping::parse(&mapping.to_string()).unwrap(), &schema()).unwrap();
    let pick = |row: Row| {
        let Row::Ready(row) = row else { panic!("{row:?}") };
        let line: Json = serde_json::from_slice(&row.json).unwrap();
        Json::from_iter(fields.iter().map(|field| line[field].clone()))
    };
    table.rows(export.reader().unwrap()).map(|row| pick(row.unwrap())).collect()
}

/// A table with a customer, a product and a date, and further columns whose cells `cells` makes of the row's number.
fn table(header: &str, cells: impl Fn(usize) -> String) -> String {
    let rows = (0..24).map(|number| {
        format!("c{},p{},2026-03-{:02},{}\n", number / 2, number % 5, 1 + number / 2, cells(number))
    });
    format!("customer,sku,date,{header}\n{}", String::from_iter(rows))
}

#[test]
fn the_columns_of_a_line_are_found_by_their_names_and_cells() {
    let check = |table: &str, expected: &str| {
        let mapping = ProposedMapping::new(&open(table), &schema());
        let choices = Vec::from_iter((3..mapping.rules.len()).map(|index| mapping.choice(index)));
        assert_eq!(choices.join(" "), expected, "{}", table.lines().next().unwrap());
    };

    for header in [
        "Invoice no,Line,Qty",
        "Auftragsnummer,Position,Menge",
        "numero_de_commande,numero_ligne,Qté",
        "id_pedido,línea,cantidad",
        "SalesOrderID,order_item_id,Pezzi",
    ] {
        let cells =
            |number| format!("A{},{},{}", number / 2, 1 + number % 2, if number == 7 { -1 } else { 1 });
        check(&table(header, cells), "order line quantity");
    }
    check(&table("Line ID,Row,id", |number| format!("L{number},{number},{}", 24 - number)), "line - -");
    check(&table("Order,Line", |number| format!("A{},{}", number / 2, number + 1)), "order -");
    check(&table("Line no", |number| format!("4917055500{number:02}")), "-");
    check(&table("Transaction ID", |number| format!("T{number}")), "line");
    check(&table("Transaction ID", |number| (number + 1).to_string()), "order");
    check(&table("Order ID", |number| format!("A{number}")), "order");
    check(&table("Delay,Discount", |number| format!("{0},{0}", number as i64 % 3 - 1)), "- -");

    let credit_notes =
        |number| if number < 22 { format!("A{},1,", number / 2) } else { "C1,-1,A3".to_owned() };
    check(&table("Invoice,Quantity,Concerns", credit_notes), "order quantity returns");
    check(
        &table("Invoice,Quantity,Original invoice", |number| format!("A{},1,A1", number / 2)),
        "order quantity -",
    );

    check(&table("Quantity,Unit price", |_| "1,".to_owned()), "quantity -");
    check(&table("Order,Total", |number| format!("A{0},{0}", number / 2)), "order -");
    let singles = "customer,sku,date,Order,Total\n".to_owned()
        + &String::from_iter(
            (1..24).chain([3]).map(|number| format!("c{number},p1,2026-03-01,{number},9.90\n")),
        );
    check(&singles, "line amount");
}

#[test]
fn a_file_of_returns_is_read_as_that() {
    let check = |table: &str, expected: Json| {
        let export = open(table);
        let mapping = ProposedMapping::new(&export, &schema());
        let kept = ProposedMapping::parse_all(&mapping.to_string(), &export, RowKind::Purchases).unwrap();
        assert_eq!(
            read(&export, &kept[0], &["customer", "returns", "line", "quantity", "amount"]),
            json!([expected]),
            "{mapping}"
        );
    };

    check("devolucion_id,venta_id,fecha\n1,77,2026-03-01\n", json!([null, "77", null, null, null]));
    check("Returned,Order ID\nYes,A7\n", json!([null, "A7", null, null, null]));
    check(
        "RMA no,Order no,Customer,Refund amount,Date\nR1,A7,ann,9.5,2026-03-01\n",
        json!(["ann", "A7", "R1", null, 9.5]),
    );
    check(
        "Customer,SKU,Return date,Qty returned\nann,tv,2026-03-01,2\n",
        json!(["ann", "any", null, 2, null]),
    );
    check(
        "Customer,SKU,Date,Return date,Order\nann,tv,2026-03-01,2026-03-02,A7\n",
        json!(["ann", null, null, null, null]),
    );
}

#[test]
fn the_rows_of_a_line_are_added_up_and_returns_come_last() {
    let check = |rows: &str, expected: Json| {
        let export = open(&format!(
            "customer,at,order,line,product,quantity,amount,state\n{}",
            rows.replace('@', "ann,2026-03-01")
        ));
        let mut mapping = ProposedMapping::empty(&export, RowKind::Purchases);
        export.columns().iter().enumerate().skip(1).for_each(|(index, name)| mapping.assign(index, name));
        assert_eq!(
            read(&export, &mapping, &["product", "quantity", "amount", "discount", "state"]),
            expected,
            "{rows}"
        );
    };

    check(
        "@,C,,tv,-1,-5,\n@,A,,tv,2,0.1,\n@,C,,tv,-1,-5,\n@,A,,tv,1,0.2,\n",
        json!([["tv", 3.0, 0.3, null, null], ["tv", -2.0, -10.0, null, null]]),
    );
    check("@,A,,tv,1,-5,\n@,A,,tv,1,26,\n", json!([["tv", 1.0, 26.0, 5.0, null]]));
    check("@,A,1,tv,1,26,\n@,A,1,tv,1,26,\n", json!([["tv", 1.0, 26.0, null, null]]));
    check("@,A,,tv,1,26,declined\n@,A,,tv,1,26,paid\n", json!([["tv", 1.0, 26.0, null, "done"]]));
    check(
        "@,A,,tv,1,26,paid\n@,A,,tv,1,13,refunded\n",
        json!([["tv", 2.0, 39.0, null, "done"], ["tv", 1.0, 13.0, null, "undone"]]),
    );
}

#[test]
fn a_refund_that_alone_is_marked_leaves_the_other_lines_of_its_order() {
    let export =
        open("Customer,SKU,Date,Order,Status\nann,tv,2026-03-01,A,Refunded\nann,box,2026-03-01,A,\n");
    let mapping = ProposedMapping::new(&export, &schema());
    assert_eq!(read(&export, &mapping, &["order", "state"]), json!([["A", "undone"], ["A", "done"]]));
}

#[test]
fn a_kept_mapping_no_longer_skips_returns() {
    let export = open("Customer,SKU,Date,Qty,Price\nann,tv,2026-03-01,-1,5\n");
    let kept = "customer: Customer\nwhen: '!(has(data.qty) && data.qty < 0)'
columns: {SKU: {field: product}, Date: {field: at}, Qty: skip, Price: {field: amount, times: Qty}}";
    let mut mapping = ProposedMapping::parse_all(kept, &export, RowKind::Purchases).unwrap().remove(0);
    mapping.choose(&export, &[(3, QUANTITY), (4, UNIT_PRICE)]).unwrap();
    assert_eq!(read(&export, &mapping, &["quantity", "amount"]), json!([[-1, -5]]));
}
