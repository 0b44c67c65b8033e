//! The commands of `post_start` and `pre_stop`. They run in the container one after another, as `docker exec` would run them.
//!
//! Compose runs them, and not the engine. So `post_start` does not run when a restart policy brings a container back, and it does run
//! when an operator has to.

use netsplit::{Outbox, Span};
use netsplit_supervisor::{CommandId, Ending, Program, RootedCommand};

use super::Server;
use crate::container::service::Restart;
use crate::output::trace_note;
use crate::system::mode::{System, Timer};
use crate::system::shared::Run;
use crate::text::{joined, printable};

/// About what Compose takes from the start of a container to that of its first hook.
const START_DELAY: Span = Span::millis(100);

#[derive(Clone, Copy, PartialEq, Eq)]
enum Stage {
    PostStart,
    PreStop,
}

/// The hooks that a server has yet to finish.
pub(super) struct Hooks {
    stage: Stage,
    /// The index of the one that runs, or that is next.
    index: usize,
    command: Option<CommandId>,
    /// Whether the server would be ready without them.
    delays_readiness: bool,
}

impl Hooks {
    fn new(stage: Stage) -> Hooks {
        Hooks {
            stage,
            index: 0,
            command: None,
            delays_readiness: false,
        }
    }
}

impl Server {
    fn commands_of(&self, stage: Stage) -> &[RootedCommand] {
        match (&self.installation.container, stage) {
            (None, _) => &[],
            (Some(container), Stage::PostStart) => &container.post_start,
            (Some(container), Stage::PreStop) => &container.pre_stop,
        }
    }

    /// Plans the hooks of a container that starts now.
    pub(super) fn plan_post_start(&mut self, run: &Run, out: &mut Outbox<System>) {
        let service = self.system.services.get(&self.me);
        let has_policy = service.is_some_and(|service| service.restart != Restart::Never);
        let is_by_engine = has_policy && run.post_started.get(&self.me) == Some(&PostStart::Done);
        if !is_by_engine && !self.commands_of(Stage::PostStart).is_empty() {
            self.hooks = Some(Hooks::new(Stage::PostStart));
            out.arm(Timer::Hook, START_DELAY);
        }
    }

    /// Whether a server that is ready must wait for `post_start` before it counts as that.
    pub(super) fn waits_for_hooks(&mut self) -> bool {
        let hooks = self
            .hooks
            .as_mut()
            .filter(|hooks| hooks.stage == Stage::PostStart);
        let waits = hooks.map(|hooks| hooks.delays_readiness = true).is_some();
        if waits {
            self.symptoms.health = Some("its `post_start` has not ended".to_owned());
        }
        waits
    }

    /// Runs `pre_stop`, and then sends the signal that asks the server to end.
    pub(super) fn begin_stop(&mut self, run: &mut Run, out: &mut Outbox<System>) {
        self.is_asked_to_stop = true;
        (run.post_started.entry(self.me)).and_modify(|state| *state = PostStart::DueAgain);
        self.hooks = Some(Hooks::new(Stage::PreStop));
        self.start_hook(run, out);
    }

    /// Starts the next hook, or does what follows the last.
    pub(super) fn start_hook(&mut self, run: &mut Run, out: &mut Outbox<System>) {
        let Some(hooks) = self.hooks.take_if(|hooks| hooks.command.is_none()) else {
            return;
        };
        let next = self.commands_of(hooks.stage).get(hooks.index);
        let (Some(next), Ok(guest)) = (next, self.guest()) else {
            return self.finish_hooks(run, &hooks, out);
        };
        trace_note(format_args!("runs {}", self.hook_name(&hooks)));
        let program = Program::rooted(next).map_err(|error| error.to_string());
        match program.and_then(|program| guest.run_command(program)) {
            Ok(id) => {
                self.hooks = Some(Hooks {
                    command: Some(id),
                    ..hooks
                })
            }
            Err(why) => self.fail_hook(run, (&hooks, &format!("cannot run: {why}")), out),
        }
    }

    /// Takes the end of a command, if it is a hook.
    pub(super) fn end_hook(
        &mut self,
        run: &mut Run,
        (id, ending): &(CommandId, Ending),
        out: &mut Outbox<System>,
    ) -> bool {
        let Some(hooks) = self.hooks.take_if(|hooks| hooks.command == Some(*id)) else {
            return false;
        };
        if *ending == Ending::Exit(0) {
            self.hooks = Some(Hooks {
                index: hooks.index + 1,
                command: None,
                ..hooks
            });
            out.arm(Timer::Hook, Span::micros(1));
        } else {
            let missing = self.symptoms.missing_behind(Some(*id), ending);
            let cause = missing.map_or(String::new(), |missing| format!(", since {missing}"));
            self.fail_hook(run, (&hooks, &format!("{ending}{cause}")), out);
        }
        true
    }

    fn hook_name(&self, hooks: &Hooks) -> String {
        let key = match hooks.stage {
            Stage::PostStart => "post_start",
            Stage::PreStop => "pre_stop",
        };
        let words = joined(&self.commands_of(hooks.stage)[hooks.index].words, " ");
        let words = self.system.conceal_in_log(words.into_bytes());
        format!("the `{key}` hook `{}`", printable(words, 200))
    }

    /// Compose skips the other hooks, reports an error, and leaves the container running. At the first start that ends
    /// `docker compose up`, so there is no system to test. Later a fault may be the cause.
    fn fail_hook(&mut self, run: &mut Run, (hooks, how): (&Hooks, &str), out: &mut Outbox<System>) {
        let text = format!("{} {how}", self.hook_name(hooks));
        trace_note(format_args!("{text}"));
        if hooks.stage == Stage::PostStart && !run.post_started.contains_key(&self.me) {
            let log = self.last_lines();
            run.guests
                .give_up(format!("{} does not start: {text}{log}", self.me));
        }
        self.hooks = Some(Hooks {
            index: usize::MAX,
            command: None,
            ..*hooks
        });
        out.arm(Timer::Hook, Span::micros(1));
    }

    fn finish_hooks(&mut self, run: &mut Run, hooks: &Hooks, out: &mut Outbox<System>) {
        if hooks.stage == Stage::PostStart {
            run.post_started.insert(self.me, PostStart::Done);
            if hooks.delays_readiness {
                self.become_ready(run, out);
            }
        } else {
            self.ask_to_stop(out);
        }
    }
}

/// What is known of a container whose `post_start` has run.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum PostStart {
    Done,
    /// An operator has stopped the container since.
    DueAgain,
}
