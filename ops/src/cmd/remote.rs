//! Groups of commands that all call a node, and so all take [`CallArgs`].

use super::flags::CallArgs;
use clap::{ArgMatches, Args, Command, Error, FromArgMatches, Subcommand};

/// A subcommand of `C`, with its connection flags.
#[derive(Debug)]
pub struct Remote<C>(pub C, pub CallArgs);

impl<C: Subcommand> Subcommand for Remote<C> {
    fn augment_subcommands(group: Command) -> Command {
        add_call_flags(C::augment_subcommands(group))
    }

    fn augment_subcommands_for_update(group: Command) -> Command {
        Self::augment_subcommands(group)
    }

    fn has_subcommand(name: &str) -> bool {
        C::has_subcommand(name)
    }
}

impl<C: FromArgMatches> FromArgMatches for Remote<C> {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, Error> {
        let mut innermost = matches;
        while let Some((_, inner)) = innermost.subcommand() {
            innermost = inner;
        }
        Ok(Remote(C::from_arg_matches(matches)?, CallArgs::from_arg_matches(innermost)?))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), Error> {
        Self::from_arg_matches(matches).map(|parsed| *self = parsed)
    }
}

/// Adds the flags to every leaf command. With clap's global flags, an invalid environment variable would be an error even if a flag
/// overrides it.
fn add_call_flags(command: Command) -> Command {
    if command.has_subcommands() {
        return command.mut_subcommands(add_call_flags);
    }
    let flags = CallArgs::augment_args(Command::new("call"));
    command.args(flags.get_arguments().map(|flag| flag.clone().display_order(None)))
}
