//! Each link of the demo's tour shows what it promises.

use super::Demo;

/// The stops whose subjects exist even in a small demo.
pub const BASIC_STOPS: [&str; 4] =
    ["13 offers", "The same offer in every channel", "The KPI switch", "Measured and true uplift"];

/// Follows every link on Home, and returns the titles.
pub fn check_tour(demo: &Demo, expected: &[&str]) -> Vec<String> {
    let home = page(demo, "/console/home");
    let links = between(&home, r#"id="tour""#, "</ol>").split(r#"<a href=""#).skip(1);
    let mut titles = Vec::new();

    for link in links {
        let title = between(link, ">", "</a>");
        let path = link.split('"').next().unwrap();
        let page = page(demo, path);
        assert!(page.contains(&format!("Tour, {} of ", titles.len() + 1)), "{title}: {page}");
        check_subject(demo, title, &page);
        if title == "The KPI switch" {
            check_form_keeps_the_tour(demo, path);
        }
        titles.push(title.to_owned());
    }

    assert!(expected.iter().all(|stop| titles.iter().any(|title| title.contains(stop))), "{titles:?}");
    titles
}

fn check_form_keeps_the_tour(demo: &Demo, link: &str) {
    let headers = [("content-type", "application/x-www-form-urlencoded"), ("cookie", "rapport_form=f")];
    let sent = demo.client.send("POST", link.split('?').next().unwrap(), &headers, b"form=f");
    let result = demo.client.send("GET", sent.header("location"), &headers, b"");
    assert!(String::from_utf8_lossy(&result.body).contains("Next stop"), "{}", sent.header("location"));
}

fn check_subject(demo: &Demo, title: &str, page: &str) {
    match title {
        "One customer's 13 offers" => {
            let ranking = between(page, "The whole decision", "</table>");
            assert!(ranking.contains("13. ") && ranking.matches(r#"class="note""#).count() > 1, "{ranking}");
            assert_eq!(page.matches(r#"class="alternative""#).count(), 12);
        }
        "The same offer in every channel" => {
            let rows = between(page, "Best offer in each channel", "</table>").split("</tr>");
            let inbound = rows.filter(|row| row.contains("On a visit"));
            let offers = Vec::from_iter(inbound.map(|row| between(row, r#"data-label="Offer"><bdi>"#, "<")));
            assert!(!offers[0].is_empty() && offers == [offers[0]; 3], "{offers:?}");
            assert!(page.contains("It stays first, at the same price"), "{page}");
        }
        "A discovered micro-segment" => assert!(page.contains("card segment"), "{page}"),
        "The KPI switch" => assert!(page.contains(r#"value="revenue_30d" checked"#), "{page}"),
        "A personal price plan" => {
            assert!(between(page, "Personal price plan", "</li>").contains(" GB for "));
        }
        "Measured and true uplift" => {
            let is_net_value = |line: &&str| line.contains("Net incremental value");
            let row =
                between(page, "Net incremental value (EUR)", "</tr>").replace(',', "").replace('−', "-");
            // A restarted demo prints no summary.
            if let Some(line) = demo.output.lines().find(is_net_value) {
                assert!(
                    row.ends_with(&format!(">{}</td>", line.split(' ').next_back().unwrap())),
                    "{line}: {row}"
                );
            }
            assert_eq!(page.contains("” loses money"), page.contains("Loses money"), "{page}");
        }
        "The prepaid life cycle" => {
            assert!(page.contains("Stages") && page.to_lowercase().contains("dormant"), "{page}");
        }
        "What moved, and why" => {
            assert!(page.contains("Make room for other offers") && page.contains("Why?"), "{page}");
        }
        _ => panic!("no check for the stop {title}"),
    }
}

fn page(demo: &Demo, path: &str) -> String {
    let reply = demo.client.get(path);
    assert_eq!(reply.status, 200, "{path}");
    String::from_utf8_lossy(&reply.body).into_owned()
}

fn between<'a>(text: &'a str, start: &str, end: &str) -> &'a str {
    let (_, rest) = text.split_once(start).unwrap_or_else(|| panic!("no {start} in {text}"));
    rest.split(end).next().unwrap()
}
