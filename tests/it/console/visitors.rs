//! Access control for pages and forms, tested with plain same-site and cross-site requests.

use super::sample::Sample;
use crate::harness::{Client, Home, Reply};
use serde_json::json;

/// The value of a hidden field of a page.
fn field(page: &Reply, name: &str) -> String {
    let text = String::from_utf8_lossy(&page.body).into_owned();
    let (_, rest) = text.split_once(&format!("name=\"{name}\" value=\"")).expect("the field is there");
    rest.split('"').next().expect("a value").to_owned()
}

fn cookie(reply: &Reply) -> String {
    reply.header("set-cookie").split(';').next().expect("a cookie").to_owned()
}

fn send(client: &Client, path: &str, cookies: &str, form: &str) -> Reply {
    let kind = ("content-type", "application/x-www-form-urlencoded");
    client.send("POST", path, &[kind, ("cookie", cookies)], form.as_bytes())
}

fn read(client: &Client, path: &str, cookies: &str) -> Reply {
    client.send("GET", path, &[("cookie", cookies)], b"")
}

#[test]
fn people_sign_in_and_see_what_their_role_can_use() {
    let home = Home::with(&[("RAPPORT_ACCESS", "tokens")]);
    let admin_file = home.path().join("admin");
    let home = home.with_settings(&[("RAPPORT_ADMIN_TOKEN_FILE", admin_file.to_str().unwrap())]);
    let node = home.start();
    let client = node.client();
    let admin = std::fs::read_to_string(&admin_file).expect("a token");
    let admin = format!("Bearer {}", admin.trim());
    let headers = [("authorization", admin.as_str()), ("content-type", "application/json")];
    let token = |role: &str| {
        let wanted = json!({"name": role, "role": role}).to_string();
        let made = client.send("POST", "/v1/access/tokens", &headers, wanted.as_bytes()).ok();
        made["token"].as_str().expect("a token").to_owned()
    };
    let agent = token("agent");

    let root = client.send("GET", "/", &[("accept", "text/html,*/*")], b"");
    assert_eq!((root.status, root.header("location")), (303, "/console"));
    let asked = client.get("/console/customers/c-1");
    assert_eq!(
        (asked.status, asked.header("location")),
        (303, "/console/sign-in?to=%2Fconsole%2Fcustomers%2Fc-1")
    );
    let page = client.get(asked.header("location"));
    assert_eq!(page.status, 200, "{page}");
    assert!(page.header("content-security-policy").contains("frame-ancestors 'none'"), "{:?}", page.headers);
    let form = field(&page, "form");
    let own = cookie(&page);

    let wrong = send(client, "/console/sign-in", &own, &format!("form={form}&token=rapport_guess"));
    let wrong = read(client, wrong.header("location"), &format!("{own}; {}", cookie(&wrong)));
    assert_eq!(wrong.status, 401, "{wrong}");
    // Another site can send a form, but knows neither cookie nor field.
    let foreign = send(client, "/console/sign-in", &own, &format!("form=rapport_x&token={agent}"));
    assert_eq!(foreign.status, 403, "{foreign}");
    let to = "%2Fconsole%2Fcustomers%2Fc-1";
    let signed_in = send(client, "/console/sign-in", &own, &format!("form={form}&token={agent}&to={to}"));
    assert_eq!((signed_in.status, signed_in.header("location")), (303, "/console/customers/c-1"));
    let set = signed_in.header("set-cookie");
    assert!(
        set.contains("HttpOnly") && set.contains("SameSite=Lax") && set.contains("Path=/console"),
        "{set}"
    );
    let elsewhere =
        send(client, "/console/sign-in", &own, &format!("form={form}&token={agent}&to=https://evil.example"));
    assert_eq!(elsewhere.header("location"), "/console");

    let cookies = format!("{own}; {}", cookie(&signed_in));
    assert_eq!(read(client, "/console/customers", &cookies).status, 200);
    assert_eq!(read(client, "/v1/customers/c-1", &cookies).status, 401, "the cookie is for pages alone");
    for (path, status) in [("/console/operations/events", 403), ("/console/nothing", 404)] {
        let page = read(client, path, &cookies);
        assert_eq!((page.status, menu(&page).len()), (status, 5), "an error keeps the menu: {page}");
    }
    let frame = read(client, "/console/frame/c-1", &cookies);
    assert!(menu(&frame).is_empty(), "{frame}");

    let all =
        "home campaigns offers journeys audiences experiments reports customers drafts settings operations";
    for (role, first, items) in [
        ("admin", "home", all.to_owned()),
        ("marketer", "home", all.replace(" customers", "")),
        ("publisher", "home", all.replace(" customers", "")),
        ("reader", "home", all.replace(" drafts", "")),
        ("operator", "operations", all.replace(" audiences", "").replace(" customers drafts", "")),
        ("agent", "customers", "offers journeys customers settings operations".to_owned()),
        ("partner:acme", "offers", "offers".to_owned()),
    ] {
        let cookies = format!("rapport_session={}", token(role));
        let start = read(client, "/console", &cookies);
        assert_eq!(start.header("location"), format!("/console/{first}"), "{role}");
        assert_eq!(menu(&read(client, start.header("location"), &cookies)).join(" "), items, "{role}");
        for item in items.split(' ') {
            let page = read(client, &format!("/console/{item}"), &cookies);
            assert_eq!(page.status, 200, "{item} for {role}: {page}");
        }
    }
    assert_eq!(read(client, "/console", &format!("rapport_session={}", token("gateway"))).status, 403);
}

/// The paths of the side menu, below `/console/`.
fn menu(page: &Reply) -> Vec<String> {
    let text = String::from_utf8_lossy(&page.body);
    let items = text.split("class=\"item\" href=\"/console/").skip(1);
    items.filter_map(|rest| rest.split('"').next().map(str::to_owned)).collect()
}

#[test]
fn the_root_leads_to_the_console() {
    assert_eq!(Sample::start().client.get("/").header("location"), "/console");
}
