//! Ctrl-C and SIGTERM: the first asks the command to stop and clean up, the second ends it at once.

use crate::error::Failure;
use crate::output::print_status;
use parking_lot::{Condvar, Mutex};
use std::sync::Arc;
use std::thread;
use std::time::Duration;
use tokio::signal::unix::{SignalKind, signal};

/// Whether the command was asked to stop.
#[derive(Clone, Default)]
pub struct Interrupt(Arc<(Mutex<bool>, Condvar)>);

/// The exit code of a forced stop, by shell convention 128 + SIGINT.
const FORCED_EXIT_CODE: i32 = 130;

impl Interrupt {
    pub fn listen() -> Result<Self, Failure> {
        let listen_failure =
            |error: std::io::Error| Failure::Failed(format!("can't listen for Ctrl-C: {error}"));
        let runtime =
            tokio::runtime::Builder::new_current_thread().enable_all().build().map_err(listen_failure)?;
        let interrupt = Interrupt::default();
        let flag = interrupt.clone();
        let register = |kind| {
            let _context = runtime.enter();
            signal(kind).map_err(listen_failure)
        };
        let mut interrupts = register(SignalKind::interrupt())?;
        let mut terminations = register(SignalKind::terminate())?;
        let listener = thread::Builder::new().name("signals".to_owned()).spawn(move || {
            runtime.block_on(async {
                loop {
                    tokio::select! {
                        _ = interrupts.recv() => {}
                        _ = terminations.recv() => {}
                    }
                    if flag.raise() {
                        std::process::exit(FORCED_EXIT_CODE);
                    }
                    print_status(&format_args!("\nstopping (press Ctrl-C again to stop immediately)"));
                }
            });
        });
        listener.map_err(listen_failure)?;
        Ok(interrupt)
    }

    /// Sets the flag and returns its previous value.
    fn raise(&self) -> bool {
        let (flag, changed) = &*self.0;
        let was_raised = std::mem::replace(&mut *flag.lock(), true);
        changed.notify_all();
        was_raised
    }

    /// Whether the command was asked to stop.
    pub fn is_raised(&self) -> bool {
        *self.0.0.lock()
    }

    /// Fails if the command was asked to stop.
    pub fn check(&self) -> Result<(), Failure> {
        if self.is_raised() { Err(Failure::Failed("stopped before the end".to_owned())) } else { Ok(()) }
    }

    /// Sleeps, and fails as soon as the command is asked to stop.
    pub fn sleep(&self, duration: Duration) -> Result<(), Failure> {
        let (flag, changed) = &*self.0;
        changed.wait_while_for(&mut flag.lock(), |is_raised| !*is_raised, duration);
        self.check()
    }

    pub fn wait(&self) {
        let (flag, changed) = &*self.0;
        changed.wait_while(&mut flag.lock(), |is_raised| !*is_raised);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn raise_reports_whether_the_flag_was_already_set() {
        let interrupt = Interrupt::default();
        assert!(interrupt.check().is_ok());
        assert!(!interrupt.raise());
        interrupt.wait();
        assert!(interrupt.check().is_err());
        assert!(interrupt.raise());
    }
}
