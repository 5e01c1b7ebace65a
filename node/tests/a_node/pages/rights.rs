//! The table of docs/how-to/enable-authentication.md: who may do what.

use super::{Tables, table};
use node_web::access::rights::{ROLES, Right, Role};

pub fn tables() -> Tables {
    let row = |right: &Right| {
        let has_it = |role: &&str| {
            Role::parse(if *role == "partner" { "partner:x" } else { role }).unwrap().has_right(*right)
        };
        let roles: Vec<&str> = ROLES.iter().copied().filter(has_it).collect();
        let roles = if roles.len() == ROLES.len() { "everybody".to_owned() } else { roles.join(", ") };
        [format!("`{}`", right.as_str()), right.description().to_owned(), roles]
    };
    [("rights", table(["Right", "Allows", "Roles"], Right::ALL.iter().map(row)))].into()
}
