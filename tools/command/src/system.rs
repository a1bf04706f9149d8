//! Finds out whether a signal is ignored, which differs between Linux and macOS.

use std::process::{Command, Stdio};

use rustix::process::Signal;

/// Whether this process ignores SIGHUP, as it does after `nohup`.
pub(crate) fn ignores_hangup() -> bool {
    if !cfg!(target_os = "linux") {
        return shell_survives(Signal::HUP);
    }
    is_ignored_in_proc(Signal::HUP)
}

fn is_ignored_in_proc(signal: Signal) -> bool {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let mask = status.lines().find_map(|line| line.strip_prefix("SigIgn:"));
    let mask = mask.and_then(|digits| u64::from_str_radix(digits.trim(), 16).ok());
    mask.is_some_and(|mask| mask >> (signal.as_raw() - 1) & 1 == 1)
}

/// A child inherits ignored signals. Asking `sigaction` instead would need unsafe code.
fn shell_survives(signal: Signal) -> bool {
    let mut shell = Command::new("/bin/sh");
    shell.args(["-c", &format!("kill -{} $$", signal.as_raw())]).stdin(Stdio::null());
    shell.status().is_ok_and(|status| status.success())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[cfg(target_os = "linux")]
    #[test]
    fn ignored_signals_are_told_by_the_kernel() {
        // The Rust runtime always ignores it.
        assert!(is_ignored_in_proc(Signal::PIPE));
        assert!(!is_ignored_in_proc(Signal::CHILD));
    }

    #[test]
    fn shell_survives_only_ignored_signals() {
        // Every process ignores this signal by default.
        assert!(shell_survives(Signal::WINCH));
        assert!(!shell_survives(Signal::KILL));
        assert_eq!(shell_survives(Signal::HUP), ignores_hangup());
    }
}
