//! The table of docs/how-to/enable-authentication.md: who may do what.

use super::{Tables, table};
use node_web::access::rights::{ROLES, Right, Role};

pub fn tables() -> Tables {
    let row = |right: &Right| {
        let has_it = |role: &&str| {
            Role::parse(if *role == "partner" { "partner:x" } else { role }).unwrap().has_right(*right)
        };
        assert!(has_it(&"admin"), "the page says that an admin has every right");

        let roles: Vec<&str> = ROLES.iter().copied().filter(|role| *role != "admin").filter(has_it).collect();
        let roles = match roles.len() {
            0 => "none".to_owned(),
            count if count == ROLES.len() - 1 => "all".to_owned(),
            _ => roles.join(", "),
        };
        [format!("`{}`", right.as_str()), right.description().to_owned(), roles]
    };
    [("rights", table(["Right", "Allows", "Roles besides admin"], Right::ALL.iter().map(row)))].into()
}
