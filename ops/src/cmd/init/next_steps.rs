//! The commands that lead from the new playbook to a first decision.

use super::questions::to_flag;
use super::{InitArgs, shell_argument};
use crate::clock;
use crate::output::{Show, shell_quote};
use node_playbooks::recipes::setup::questions::Topic;
use node_playbooks::recipes::setup::{Inputs, Setup};
use node_tables::export::Role;
use std::path::Path;

const TEST_CUSTOMER: &str = "test-customer";
const NO_CONSENT: &str = "\
This grants no consent, so they get no offers yet. If they have consented, import that as `rapport import consents --help` says.
If another lawful basis covers your marketing and profiling, run `init` again for a new directory, with `--basis legitimate_interest`.";

pub fn describe(args: &InitArgs, inputs: &Inputs, setup: &Setup) -> String {
    let dir = shell_argument(&args.dir);
    // A node's files must not be read as part of the playbook, which skips hidden directories.
    let is_here = args.dir.canonicalize().ok() == Path::new(".").canonicalize().ok();
    let data_dir = if is_here { " --data-dir .data" } else { "" };

    let mut text = format!(
        "{}{}\nThe playbook uses the time zone {} and {}; set yours at the top of playbook.yaml.\n",
        describe_examples(setup),
        describe_update(args, inputs),
        inputs.zone,
        setup.currency
    );
    text += &if inputs.has_offers() {
        "Start a node and leave it running:\n\n".to_owned()
    } else {
        format!("Test it, then start a node and leave it running:\n\n    rapport playbook test {dir}\n")
    };
    text += &format!("    rapport node --playbook {dir}{data_dir}\n\nContinue in a second terminal. ");
    text += &describe_imports(args, setup);

    text += &match setup.example_customer.as_ref().filter(|id| !id.starts_with('-')) {
        Some(id) => format!(
            "Ask what the app should offer:\n\n    rapport customer decide {} --channel app\n\n",
            shell_quote(id)
        ),
        None => format!(
            "Let a made-up customer consent, and ask what the app should offer:\n\n    \
             printf 'customer,purpose,channel,state,at\\n{TEST_CUSTOMER},marketing,any,granted,{}\\n' | rapport import consents /dev/stdin\n    \
             rapport customer decide {TEST_CUSTOMER} --channel app\n\n",
            clock::now()
        ),
    };
    for role in [Role::Plans, Role::Products].into_iter().filter(|role| inputs.export(*role).is_some()) {
        let (file, name) = (args.path_of(role).map(shell_argument).unwrap_or_default(), role.as_str());
        text +=
            &format!("`rapport import offers {file} --out {dir} --catalogue {name}` refreshes the {name}.\n");
    }
    text + "`rapport recipe list` shows the programmes that you can add."
}

fn describe_examples(setup: &Setup) -> String {
    if setup.examples.is_empty() {
        return String::new();
    }
    let lines = setup.examples.iter().map(|example| format!("  {}\n", example.to_string().show()));
    format!(
        "\nCheck these customers. If they consent, and before anything is learned:\n{}",
        String::from_iter(lines)
    )
}

/// Empty without an export.
fn describe_update(args: &InitArgs, inputs: &Inputs) -> String {
    let given = Role::ALL.into_iter().filter(|role| inputs.export(*role).is_some());
    let files = String::from_iter(given.filter_map(|role| {
        let flag = if role == Role::Customers { "from" } else { role.as_str() };
        Some(format!(" --{flag} {}", shell_argument(args.path_of(role)?)))
    }));
    if files.is_empty() {
        return files;
    }

    let basis = args.basis.as_ref().map(|basis| format!(" --basis {basis}")).unwrap_or_default();
    let answers = inputs.answers.0.iter().filter(|(topic, _)| *topic != Topic::Plans).map(to_flag);
    let has_sheets =
        Role::ALL.into_iter().filter_map(|role| inputs.export(role)).any(|export| export.sheets.len() > 1);
    format!(
        "\nIf a column is misread, correct its mapping and run `rapport init {} --update{files}{basis}{}`.{}",
        shell_argument(&args.dir),
        String::from_iter(answers),
        if has_sheets {
            "\nIf a sheet is the wrong one, start again in a new directory, and name it as in --sheet products=NAME."
        } else {
            ""
        }
    )
}

fn describe_imports(args: &InitArgs, setup: &Setup) -> String {
    let import = |kind: &str, file: &Path, mapping: &str| {
        let mapping = shell_argument(&args.dir.join(format!("{mapping}.mapping.yaml")));
        format!("    rapport import {kind} {} --mapping {mapping}\n", shell_argument(file))
    };

    let mut text = String::new();
    if let Some(file) = &args.from {
        let tags = if setup.mappings.has_tags() { import("tags", file, "customers") } else { String::new() };
        text += &if !setup.mappings.consents.is_empty() {
            let consents = import("consents", file, "consents");
            format!(
                "Check that the consents were read correctly, and import your customers:\n\n{tags}{consents}\n"
            )
        } else if tags.is_empty() {
            String::new()
        } else if args.basis.is_some() {
            format!("Import your customers. If you keep opt-outs elsewhere, import those first:\n\n{tags}\n")
        } else {
            format!("Import your customers:\n\n{tags}\n{NO_CONSENT}\n\n")
        };
    }
    if let Some(file) = &args.purchases {
        let purchases = import("purchases", file, "purchases");
        text += &format!("Learn from their purchases:\n\n{purchases}    rapport learning history\n\n");
    }
    text
}
