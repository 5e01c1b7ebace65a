use super::*;

#[test]
fn a_list_takes_only_plausible_phone_numbers() {
    let cases = [
        ("DE", "0170 1234567", "+491701234567"),
        ("DE", "1701234567", "+491701234567"),
        ("DE", "491701234567", "+491701234567"),
        ("DE", "15112345678", "+4915112345678"),
        ("DE", "030 123456", "+4930123456"),
        ("DE", "436641234567", "+436641234567"),
        ("US", "212-555-0142", "+12125550142"),
        ("IN", "9876543210", "+919876543210"),
        ("IN", "6123456789", "+916123456789"),
        ("IN", "9198765432", "+919198765432"),
        ("NO", "91234567", "+4791234567"),
        ("MX", "5215523456789", "+5215523456789"),
        ("AR", "011 15 2345-6789", "+5491123456789"),
        ("DE", "200345", ""),
        ("DE", "490345", ""),
        ("DE", "20034567", ""),
        ("DE", "1000034567", ""),
        ("DE", "0000034567", ""),
        ("DE", "999999999999999", ""),
        // Mobile in Germany, and a number in Arizona.
        ("DE", "15202345678", "+4915202345678"),
        ("US", "5550142", ""),
        ("US", "4930142", ""),
        ("US", "+1555014", ""),
    ];
    let normalize = |country, input| register_readings(input, Some(country)).join(" ");
    let wrong: Vec<_> = cases.iter().filter(|case| normalize(case.0, case.1) != case.2).collect();
    assert!(wrong.is_empty(), "{wrong:?}");
}

#[test]
fn phone_numbers_are_compared_in_e164() {
    let check = |country: Option<&str>, spellings: &[&str], expected: Option<&str>| {
        for input in spellings {
            assert_eq!(parse(input, country).as_deref(), expected, "{input} in {country:?}");
        }
    };
    let international =
        ["+491701234567", "491701234567", " +49 170 123 45 67", "0049170/1234567", "tel:+49 (0)170-1234567"];
    check(None, &international, Some("+491701234567"));
    check(Some("DE"), &international, Some("+491701234567"));
    check(Some("IN"), &international, Some("+491701234567"));
    check(Some("DE"), &["0170 1234567", "1701234567"], Some("+491701234567"));
    check(Some("IN"), &["9876543210", "09876543210", "919876543210"], Some("+919876543210"));
    check(Some("DE"), &["436641234567"], Some("+436641234567"));
    check(None, &["0170 1234567", "4711", "ann", "", "+", "+49+1701234567", "4.91701E+11"], None);
}

#[test]
fn the_example_mobile_of_every_region_is_read_in_every_spelling() {
    for line in include_str!("examples.tsv").lines().skip(1) {
        let fields: Vec<&str> = line.split('\t').collect();
        let [region, number, national] = fields[..] else { panic!("{line}") };
        for input in [number, &number[1..], national] {
            assert_eq!(readings(input, Some(region)), [number], "{region} {input}");
            assert_eq!(register_readings(input, Some(region)), [number], "{region} {input}");
            assert!(parse_id(input, region).is_none_or(|id| id == number), "{region} {input}");
        }
    }
}

#[test]
fn ranges_choose_between_readings_and_reject_none() {
    for (country, input, expected) in [
        ("CL", "56987650001", "+56987650001"),
        ("CL", "56221234567", "+56221234567"),
        ("CL", "51912345678", "+51912345678"),
        ("CL", "+5656987650001", "+5656987650001"),
        ("DE", "15125550142", "+4915125550142"),
        ("DE", "+15125550142", "+15125550142"),
        ("DE", "msisdn:15125550142", "+15125550142"),
        ("DE", "12025550173", "+12025550173"),
        ("DE", "33612345678", "+33612345678"),
        ("DE", "4930123456", "+4930123456"),
        ("DE", "491705550142.0", "+491705550142"),
        ("DE", "1705550142,00", "+491705550142"),
        ("DE", "0170555.0000", "+491705550000"),
        ("FR", "06.12.34.56.00", "+33612345600"),
        ("DE", "0140 5550142", "+491405550142"),
        ("DE", "+999123456", "+999123456"),
        // A landline without its zero, or a Norwegian mobile.
        ("DE", "4791234567", "+494791234567 +4791234567"),
    ] {
        assert_eq!(readings(input, Some(country)).join(" "), expected, "{input} in {country}");
    }
}

#[test]
fn the_forms_of_release_0_2_are_derived_from_the_right_number() {
    assert_eq!(legacy::parse_id("56987650001", "CL").as_deref(), Some("+5656987650001"));
    assert_eq!(doubled_id("+56987650001", "CL").as_deref(), Some("+5656987650001"));
    assert_eq!(parse_id("+5656987650001", "CL").as_deref(), Some("+56987650001"));
    assert_eq!(misread_forms("+56987650001", "CL"), ["+5656987650001"]);
    assert_eq!(repair_id("+393931234567", "IT"), None);
    assert!(misread_forms("+4915125550142", "DE").is_empty(), "+15125550142 is a number in Texas");
    assert!(misread_forms("+491705550142", "DE").is_empty());
}
