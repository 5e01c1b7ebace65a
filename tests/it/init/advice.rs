//! Whatever `init` prints works when it is followed: its questions, its commands and its advice.

use crate::harness::manual::{Server, serve, shell_with};
use crate::harness::node::free_port;
use crate::harness::{Client, binary};
use serde_json::json;
use std::fs;
use std::process::Output;
use tempfile::TempDir;

const CUSTOMERS: &str =
    "Abonné,Forfait,Marketing consent\nann,Grand,yes\nben,Petit,yes\ncat,,yes\ndan,Ancien,yes\n";
const PLANS: &str =
    "id_forfait,nom_forfait,prix,durée\nS,Petit,10,28\nY,Petit annuel,100,365\nL,Grand,30,28\n";

/// A folder with files, in which a user types commands.
struct Terminal {
    home: TempDir,
    address: String,
    node: Option<Server>,
}

impl Terminal {
    fn new(files: &[(&str, &str)]) -> Terminal {
        let home = tempfile::tempdir().unwrap();
        let terminal = Terminal { home, address: format!("127.0.0.1:{}", free_port()), node: None };
        files.iter().for_each(|(name, text)| terminal.write(name, text));
        terminal
    }

    fn write(&self, name: &str, text: &str) {
        fs::write(self.home.path().join(name), text).unwrap();
    }

    fn output(&self, script: &str) -> Output {
        let mut shell = shell_with(&binary::path(), self.home.path(), script);
        shell.env("RAPPORT_SERVER", format!("http://{}", self.address)).output().unwrap()
    }

    fn run(&self, script: &str) -> String {
        let output = self.output(script);
        assert!(output.status.success(), "{script}: {output:?}");
        String::from_utf8(output.stdout).unwrap()
    }

    fn refusal(&self, script: &str) -> String {
        let output = self.output(script);
        assert_eq!(output.status.code(), Some(2), "{script}: {output:?}");
        String::from_utf8(output.stderr).unwrap()
    }

    /// Runs the indented commands in their order, and then those that the text quotes.
    fn follow(&mut self, printed: &str) {
        for command in printed.lines().filter_map(|line| line.strip_prefix("    ")) {
            if command.starts_with("rapport node ") {
                self.node = Some(serve(&binary::path(), self.home.path(), command, &self.address));
            } else {
                self.run(command);
            }
        }
        for command in printed.split('`').filter(|part| part.starts_with("rapport ")) {
            self.run(command);
        }
    }

    fn offers(&self, customer: &str) -> String {
        let request = json!({"channel": "app", "look": true, "explore": false});
        let decision = Client::new(&format!("http://{}", self.address)).decide(customer, &request).ok();
        Vec::from_iter(
            decision["items"].as_array().unwrap().iter().map(|item| item["offer"].as_str().unwrap()),
        )
        .join(" ")
    }
}

#[test]
fn a_script_gets_the_flags_for_each_answer_and_next_weeks_file_moves_the_plan() {
    let mut terminal = Terminal::new(&[("abonnés.csv", CUSTOMERS), ("mes forfaits.csv", PLANS)]);
    let mut command = "rapport init op --from abonnés.csv --products 'mes forfaits.csv'".to_owned();
    for (answer, other_flag) in
        [("yes: each row is a plan", "--no-plans"), ("as column durée says", "--period month")]
    {
        let question = terminal.refusal(&command);
        assert!(question.contains(other_flag) && !terminal.home.path().join("op").exists(), "{question}");
        command += question.lines().skip_while(|line| !line.contains(answer)).nth(1).expect(&question);
    }

    let printed = terminal.run(&command);
    assert!(
        printed.contains("ben holds Petit (10 EUR per 28 days), and is offered Grand (30 EUR per 28 days)\n"),
        "{printed}"
    );
    terminal.follow(&printed);
    assert_eq!(["ann", "ben", "cat", "dan"].map(|id| terminal.offers(id)), ["", "L", "L S Y", ""]);

    terminal.write(
        "abonnés.csv",
        &CUSTOMERS.replace("ann,Grand", "ann,Petit annuel").replace("ben,Petit", "ben,"),
    );
    terminal.run("rapport import tags abonnés.csv --mapping op/customers.mapping.yaml");
    assert_eq!(["ann", "ben"].map(|id| terminal.offers(id)), ["L S", "L S Y"]);

    terminal.write("mes forfaits.csv", &format!("{PLANS}X,Grand annuel,300,365\n"));
    terminal.run(
        "rapport import offers 'mes forfaits.csv' --out op --catalogue plans && rapport playbook apply op",
    );
    assert_eq!(terminal.offers("ann"), "L X S");
}

#[test]
fn a_terminal_is_asked() {
    tests::needs!("script");
    let terminal = Terminal::new(&[("c.csv", CUSTOMERS), ("p.csv", PLANS)]);
    let init = format!("{} init op --from c.csv --products p.csv", binary::path().display());
    let printed = terminal.run(&format!(r"printf '9\n1\n2\n' | script -qec '{init}' /dev/null"));

    assert_eq!(printed.matches("Enter a number").count(), 3, "{printed}");
    let update = "`rapport init op --update --from c.csv --plans p.csv --period-column 'durée'`";
    assert!(
        printed.contains(update)
            && printed.contains("ann holds Grand (30 EUR per 28 days), and is offered nothing"),
        "{printed}"
    );
}

#[test]
fn the_printed_join_gives_orders_that_can_be_imported() {
    tests::needs!("duckdb");
    let mut terminal = Terminal::new(&[
        ("customers.csv", "Customer ID,Marketing consent\n007,yes\n"),
        ("goods.csv", "SKU,Name,Price\nlamp,Lamp,20\n"),
        ("lines.csv", "Order ID,SKU\nA1,lamp\nA2,lamp\n"),
        ("Ann's heads.csv", "Order ID;Customer ID;Date\nA1;007;2026-01-31\nA2;;2026-01-31\n"),
    ]);
    let init = "rapport init shop --from customers.csv --products goods.csv --purchases";

    let advice = terminal.refusal(&format!("{init} lines.csv"));
    terminal.run(advice.split('`').nth(1).expect(&advice));
    let printed = terminal.run(&format!("{init} orders-joined.csv"));
    assert!(printed.contains("007 holds Lamp") && !printed.contains("import tags"), "{printed}");

    terminal.follow(&printed.replace("    rapport learning history\n", ""));
    assert!(terminal.run("rapport customer show 007").contains("lamp"));
}
