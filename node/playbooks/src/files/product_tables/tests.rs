use super::refresh::Refresh;
use super::*;
use crate::files::edits::{apply_all, end_offers, find_item, item_changes};
use node_api::playbook_edit::ItemEdit;
use node_tables::column_plan::TableSchema;
use node_tables::export::Export;
use node_tables::fields::RowKind;
use node_tables::input::{Input, Resources, opener};
use node_tables::mapping::Mapping;
use node_tables::products::spreadsheet;
use playbook::Timestamp;

const PLAYBOOK: &str = "tags: [{id: age, type: int}]
catalogues: [{id: shop, file: shop.csv, defaults: {value: {clv: 1}, channels: [app]}}]
";
const NOW: &str = "2031-03-10T12:00:00Z";
const TABLE: &str = "id,title,price\na,A,10\nb,B,20\nc,C,30\nd,D,40\ne,E,50\n";

fn playbook(table: &str) -> PlaybookFiles {
    vec![("all.yaml".to_owned(), PLAYBOOK.to_owned()), ("shop.csv".to_owned(), table.to_owned())]
}

fn refresh(files: &PlaybookFiles, export: impl AsRef<[u8]>) -> Refresh {
    let mapping = Mapping::default();
    let input =
        Input::detect(opener(export.as_ref().to_vec()), &mapping, &Resources::on_node(&std::env::temp_dir()))
            .unwrap();
    let export = Export::open(&input, &mapping, &TableSchema::plain(RowKind::Products)).unwrap();
    let now = Timestamp::parse(NOW).unwrap();
    let file = ProductFile::read(&export, &mapping, &conventions(files), now).unwrap();
    Refresh::new(files, "shop", file, now).unwrap()
}

fn item(files: &PlaybookFiles, id: &str) -> Json {
    find_item(files, "offers", id).unwrap().1
}

#[test]
fn the_variants_of_a_file_give_the_same_offers() {
    let tabs =
        "\u{feff}Item no\tProduct name\tPrice (EUR)\tValid until\r\n007\tHülle, rot\t1299.50\t2031-12-31\r\n";
    let variants: [&[u8]; 6] = [
        "id,title,price,valid.to\n007,\"Hülle, rot\",1299.5,2031-12-31\n".as_bytes(),
        b"Sortiment\n\nArtikelnummer;Bezeichnung;Preis;G\xfcltig bis;Gewicht\n=\"007\";H\xfclle, rot;1.299,50 EUR;31.12.2031;3\n",
        ",SKU,Name,Price,Currency,End date\n0,007,\"Hülle, rot\",\"€1,299.50\",eur,48213\n".as_bytes(),
        &Vec::from_iter(tabs.encode_utf16().flat_map(u16::to_le_bytes)),
        r#"{"sku": "007", "name": "Hülle, rot", "price": "1299.50", "valid": {"to": "2031-12-31"}}"#.as_bytes(),
        r#"[{"id": "007", "title": "Hülle, rot", "price": 1299.5, "valid_to": "2031-12-31", "tags": ["a"]}]"#.as_bytes(),
    ];

    let expected = json!({"id": "007", "title": "Hülle, rot", "price": 1299.5, "valid": {"to": "2031-12-31"}, "value": {"clv": 1}, "channels": ["app"]});
    for variant in variants {
        let refreshed = refresh(&playbook("id\n"), variant);
        assert_eq!(refreshed.rejected, [], "{}", String::from_utf8_lossy(variant));
        assert_eq!(item(&refreshed.files, "007"), expected);
    }
}

#[test]
fn a_mapping_translates_the_words_of_a_period() {
    let mapping = "customer: SKU\ncolumns: {Fee: {field: price}, Cycle: {field: period, values: {Annual: year, Monthly: month}}}";
    let mapping = Mapping::parse(mapping).unwrap();
    let export = b"SKU,Fee,Cycle\na,100,Annual\nb,40,Monthly\n".to_vec();
    let input = Input::detect(opener(export), &mapping, &Resources::on_node(&std::env::temp_dir())).unwrap();
    let (files, now) = (playbook("id\n"), Timestamp::parse(NOW).unwrap());
    let file = ProductFile::read(
        &Export::open(&input, &mapping, &TableSchema::plain(RowKind::Products)).unwrap(),
        &mapping,
        &conventions(&files),
        now,
    );
    let refreshed = Refresh::new(&files, "shop", file.unwrap(), now).unwrap();
    assert_eq!(refreshed.errors.len(), 0);
    assert_eq!(["a", "b"].map(|id| item(&refreshed.files, id)["period"].clone()), ["year", "month"]);
}

#[test]
fn a_refresh_objects_to_what_looks_like_a_broken_export() {
    for (old, new, ended, objection) in [
        ("a,A,10\n", "", 1, ""),
        ("a,A,10", "a,A,5.01", 0, ""),
        ("a,A,10", "a,A,5", 0, "prices vanish or halve: 1"),
        ("a,A,10", "a,A,", 0, "prices vanish or halve: 1"),
        ("a,A,10\nb,B,20\n", "", 2, "2 of 5 products would end"),
        ("a,A,10", "a,A,$10", 0, "rows are rejected: 1"),
        ("a,A,10", "a,A,-10", 0, "rows are rejected: 1"),
        ("a,A,10", "a,A,10\na,A,11", 0, "rows are rejected: 1"),
        ("d,D,40\ne,E,50", "d,D,40,1", 1, "rows are rejected: 1"),
        ("d,D,40\ne,E,50", ",D,40", 0, "so no product ends"),
    ] {
        let refreshed = refresh(&playbook(TABLE), TABLE.replace(old, new));
        let objections = refreshed.objections.concat();
        assert_eq!((refreshed.ended.len(), refreshed.errors.len()), (ended, 0), "{new}");
        assert!(
            objections.contains(objection) && objections.is_empty() == objection.is_empty(),
            "{new}: {objections}"
        );
        assert!(refreshed.rejected.is_empty() || item(&refreshed.files, "a")["price"] == 10, "{new}");
    }
}

#[test]
fn a_product_that_returns_is_sold_again_unless_somebody_has_ended_it() {
    let first = refresh(&playbook(TABLE), "SKU,Price\nb,21\nc,45\nd,40\ne,50\nf,60\n");
    assert_eq!(first.summary(), "1 added, 1 ended, 2 repriced, 0 otherwise changed, 0 rejected");
    assert_eq!((&*first.repriced[0].id, &item(&first.files, "c")["title"]), ("c", &json!("C")));
    assert_eq!(item(&first.files, "a")["valid"]["to"], NOW);

    let files = end_offers(first.files, &["b".to_owned()].into(), "2031-03-10T11:00:00+00:00").unwrap();
    let second = refresh(&files, TABLE);
    assert_eq!([second.added, second.ended], [["a"], ["f"]]);
}

#[test]
fn a_download_keeps_texts_as_texts_and_its_upload_changes_nothing() {
    let files = playbook(
        "id,title,price,lever,learn,kind,valid.to\n0012,=1+1,1.250,-5,FALSE,info,2031-01-01T00:00:00+01:00\n\
         4006381333931,\"a;@b \"\"c\"\"\r\n-d\",,,,,2031-02-03\n-x,NULL,2,,,,\n1E5,'=kept,3,,,,\nq,3-4,4,,,,\n",
    );
    let download = spreadsheet::write(&read_table(&files, "shop").unwrap().1);
    for cell in ["'0012,'=1+1,1.250,-5,", "'4006381333931,", ";'@b", "\n'-d", "'-x,", "'1E5,", "'3-4"] {
        assert!(download.contains(cell), "{cell}: {download}");
    }

    let refreshed = refresh(&files, &download);
    assert_eq!((refreshed.files, refreshed.objections), (files.clone(), Vec::new()));
    assert_eq!(item(&refresh(&files, download.replace("1+1", "2+2")).files, "0012")["title"], "=2+2");
}

#[test]
fn a_row_is_edited_like_a_written_offer_as_far_as_cells_can_hold_it() {
    let before = playbook(TABLE);
    let edit = |key: &str, value: Json| {
        let mut offer = item(&before, "b");
        offer[key] = value;
        apply_all(before.clone(), &[ItemEdit::replace("offers", "b", offer)])
    };

    let after = edit("price", json!(2)).unwrap();
    assert_eq!(after, playbook(&TABLE.replace("20", "2")));
    assert!(
        matches!(&item_changes(&before, &after)[..], [change] if change.id == "b" && change.is_large_price_change)
    );

    for (key, value) in
        [("purpose", json!("service")), ("channels", json!(["sms"])), ("title", json!("{{ t.age }}"))]
    {
        assert!(edit(key, value).unwrap_err().to_document().detail.contains("defaults of catalogue shop"));
    }
    assert_eq!(apply_all(before, &[ItemEdit::remove("catalogues", "shop")]).unwrap().len(), 1);
}

#[test]
fn a_status_applies_only_if_the_mapping_names_it_and_a_product_returns_with_its_stock() {
    let read = |files: &PlaybookFiles, mapping: &str, stock: u32, now: &str| {
        let (mapping, now) = (Mapping::parse(mapping).unwrap(), Timestamp::parse(now).unwrap());
        let text = format!("SKU,Stock,Valid until\na,{stock},\nb,3,\n");
        let input =
            Input::detect(opener(text.into_bytes()), &mapping, &Resources::on_node(&std::env::temp_dir()))
                .unwrap();
        let file = ProductFile::read(
            &Export::open(&input, &mapping, &TableSchema::plain(RowKind::Products)).unwrap(),
            &mapping,
            &conventions(files),
            now,
        )
        .unwrap();
        (file.description.clone(), Refresh::new(files, "shop", file, now).unwrap())
    };
    let files = playbook("id,title\na,A\nb,B\n");
    let (description, skipped) = read(&files, "columns: {Stock: skip}", 0, NOW);
    assert!(skipped.ended.is_empty() && description.contains("column Stock has no effect"), "{description}");

    let mapping = "columns: {Stock: {field: stock}}";
    let sold_out = read(&files, mapping, 0, NOW).1;
    assert_eq!(sold_out.ended, ["a"]);
    let later = "2031-03-11T12:00:00Z";
    assert_eq!(read(&sold_out.files, mapping, 0, later).1.files, sold_out.files);
    assert_eq!(read(&sold_out.files, mapping, 2, later).1.added, ["a"]);
}
