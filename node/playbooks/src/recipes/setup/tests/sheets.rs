//! One workbook serves as all files.

use super::*;

const ORDERS: &str = "Paragon,Dzień,Klient,Towar,Price\nP1,2026-01-05,K-1,G-1,3\nP2,2026-01-06,K-2,G-1,3\nP3,2026-01-07,K-2,G-2,4\n";
const PEOPLE: &str = "Klient,Name,Ulica,Od\nK-1,Ann Example,The longest street of all,2020-01-01\nK-2,Ben Example,The second longest street,2021-01-01\n";
const GOODS: &str = "Towar,Name,Price\nG-1,Cap,3\nG-2,Hat,4\n";
const TARIFFS: &str = "plan_id,Name,Price\nS,Small,10\nM,Medium,20\nL,Large,30\n";

fn chosen(sheets: &[&'static str], role: Role, named: Option<&str>) -> &'static str {
    let text = |(text, number): (&&'static str, u32)| Text {
        sheet: Some(format!("Sheet{number}")),
        size_bytes: Some(text.len() as u64),
        ..Text::plain(opener(*text))
    };
    let mut input = Input::new(FileFormat::Converted, Text::plain(opener("")), 1);
    input.texts = sheets.iter().zip(0..).map(text).collect();

    let mapping = Mapping { sheet: named.map(str::to_owned), ..Mapping::default() };
    let export = Export::open_as(&input, &mapping, &TableSchema::plain(role.kind()), Some(role)).unwrap();
    sheets[export.sheets.iter().position(|sheet| Some(sheet) == export.text.sheet.as_ref()).unwrap()]
}

#[test]
fn sheets_are_chosen_by_their_links_in_any_order() {
    let mut sheets = [ORDERS, PEOPLE, GOODS, TARIFFS];
    for _ in 0..2 {
        for _ in 0..sheets.len() {
            assert_eq!(Role::ALL.map(|role| chosen(&sheets, role, None)), [PEOPLE, TARIFFS, GOODS, ORDERS]);
            sheets.rotate_left(1);
        }
        sheets.reverse();
    }
    assert_eq!(chosen(&sheets, Role::Products, Some("Sheet1")), PEOPLE);
}
