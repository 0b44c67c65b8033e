//! `netsplit completions` and `netsplit man`: the help of the command line, for shells and for `man`.

use std::path::PathBuf;

use clap::{Args, Command, CommandFactory};
use clap_complete::Shell;
use clap_mangen::Man;
use miette::Report;

use super::exit_code::SUCCESS;
use super::{Cli, print, try_folder, write};

#[derive(Args)]
pub(super) struct CompletionsArgs {
    /// The shell.
    shell: Shell,
}

#[derive(Args)]
pub(super) struct ManArgs {
    /// Write a page for each command into this folder, such as ~/.local/share/man/man1. Default: print the page of the program.
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
}

/// The command line under the name of the program, which is another one for a protocol of the user.
fn command_line(program: &str) -> Command {
    Cli::command().name(program.to_owned())
}

pub(super) fn completions(program: &str, args: &CompletionsArgs) -> u8 {
    let mut script = Vec::new();
    clap_complete::generate(args.shell, &mut command_line(program), program, &mut script);
    print(&String::from_utf8_lossy(&script));
    SUCCESS
}

pub(super) fn man(program: &str, args: &ManArgs) -> Result<u8, Report> {
    let mut root = command_line(program).disable_help_subcommand(true);
    root.build();
    let Some(folder) = &args.out else {
        print(&page(&root).1);
        return Ok(SUCCESS);
    };
    try_folder(folder)?;
    let mut commands = vec![&root];
    while let Some(command) = commands.pop() {
        commands.extend(command.get_subcommands().filter(|it| !it.is_hide_set()));
        let (name, text) = page(command);
        write(&folder.join(name), &text)?;
    }
    Ok(SUCCESS)
}

/// File name and text of the page of a command.
fn page(command: &Command) -> (String, String) {
    let (man, mut text) = (Man::new(command.clone()), Vec::new());
    man.render(&mut text).expect("memory can be written");
    (man.get_filename(), String::from_utf8_lossy(&text).into())
}
