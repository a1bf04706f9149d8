//! A pseudo-terminal, with an emulator that computes the content of its screen.

use std::fs::File;
use std::io::{Read, Write};
use std::num::NonZero;
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{self, Receiver};
use std::time::Instant;

use rustix::fs::{Mode, OFlags};
use rustix::process::{Pid, Signal, kill_process};
use rustix::pty::{grantpt, ptsname, unlockpt};
use rustix::termios::{LocalModes, Winsize, tcgetattr, tcsetwinsize};
use thalweg_harness::{DEADLINE, wait};

const LINES: NonZero<u16> = NonZero::new(24).unwrap();
const COLUMNS: NonZero<u16> = NonZero::new(80).unwrap();

pub struct Terminal {
    child: Child,
    keys: File,
    /// The program's side of the terminal, kept open to check its modes after the program has
    /// ended.
    inner: File,
    output: Receiver<Vec<u8>>,
    screen: vt100::Parser,
}

impl Terminal {
    /// Starts a program in a terminal of 80 columns and 24 lines.
    pub fn start(command: &mut Command) -> Self {
        // Close it in processes that other tests start, so that they do not keep it open.
        let flags = OFlags::RDWR | OFlags::NOCTTY | OFlags::CLOEXEC;
        let outer = rustix::fs::open("/dev/ptmx", flags, Mode::empty()).unwrap();
        grantpt(&outer).unwrap();
        unlockpt(&outer).unwrap();
        let size =
            Winsize { ws_row: LINES.get(), ws_col: COLUMNS.get(), ws_xpixel: 0, ws_ypixel: 0 };
        let name = ptsname(&outer, Vec::new()).unwrap();
        let inner = File::from(rustix::fs::open(name.as_c_str(), flags, Mode::empty()).unwrap());
        tcsetwinsize(&inner, size).unwrap();
        let stdio = || Stdio::from(inner.try_clone().unwrap());
        command.env("TERM", "xterm-256color").stdin(stdio()).stdout(stdio()).stderr(stdio());
        let child = command.spawn().unwrap();
        // Inherited handles would keep the terminal open.
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
        let keys = File::from(outer);
        let mut reader = keys.try_clone().unwrap();
        let (sender, output) = mpsc::channel();
        std::thread::spawn(move || {
            let mut bytes = [0; 4096];
            while let Ok(count @ 1..) = reader.read(&mut bytes) {
                if sender.send(bytes[..count].to_vec()).is_err() {
                    return;
                }
            }
        });
        Self { child, keys, inner, output, screen: vt100::Parser::new(LINES, COLUMNS, 0) }
    }

    pub fn press(&mut self, keys: &str) {
        self.keys.write_all(keys.as_bytes()).unwrap();
    }

    /// Reads output until the screen satisfies the condition, and returns the screen.
    #[expect(clippy::disallowed_methods, reason = "a deadline")]
    pub fn until(&mut self, what: &str, is_there: impl Fn(&str) -> bool) -> String {
        let end = Instant::now() + DEADLINE;
        loop {
            let screen = self.screen.screen().contents();
            if is_there(&screen) {
                return screen;
            }
            let left = end.saturating_duration_since(Instant::now());
            let Ok(bytes) = self.output.recv_timeout(left) else {
                panic!("{what} did not come; the screen:\n{screen}");
            };
            self.screen.process(&bytes);
        }
    }

    /// All output until the program ends, split at the program's own line ends, so that a line may
    /// be wider than the terminal.
    pub fn lines(mut self) -> Vec<String> {
        let size = |number| NonZero::new(number).unwrap();
        self.screen.screen_mut().set_size(size(300), size(400));
        let status = wait(&mut self.child);
        assert!(status.code().is_some_and(|code| code < 2), "{status:?}");
        // The reader ends only when no process has the terminal open any more.
        self.inner = File::open("/dev/null").unwrap();
        while let Ok(bytes) = self.output.recv_timeout(DEADLINE) {
            self.screen.process(&bytes);
        }
        let screen = self.screen.screen().contents();
        screen.lines().map(str::to_owned).collect()
    }

    /// Changes the size, like resizing a window. The program has no session of its own, so the test
    /// has to send the signal.
    pub fn resize(&mut self, lines: u16, columns: u16) {
        let size = Winsize { ws_row: lines, ws_col: columns, ws_xpixel: 0, ws_ypixel: 0 };
        tcsetwinsize(&self.keys, size).unwrap();
        let some = |number| NonZero::new(number).unwrap();
        self.screen.screen_mut().set_size(some(lines), some(columns));
        self.signal(Signal::WINCH);
    }

    pub fn signal(&self, signal: Signal) {
        let pid = Pid::from_raw(i32::try_from(self.child.id()).unwrap()).unwrap();
        kill_process(pid, signal).unwrap();
    }

    /// Whether any character on the screen has a colour.
    pub fn has_colours(&self) -> bool {
        let cells = (0..LINES.get()).flat_map(|line| (0..COLUMNS.get()).map(move |at| (line, at)));
        let mut cells = cells.filter_map(|(line, at)| self.screen.screen().cell(line, at));
        cells.any(|cell| cell.fgcolor() != vt100::Color::Default)
    }

    /// Waits for the end of the program, and returns its exit code.
    pub fn end(&mut self) -> i32 {
        wait(&mut self.child).code().unwrap_or(-1)
    }

    /// Whether line editing and echo are on again, and the original screen is back.
    pub fn is_restored(&mut self) -> bool {
        let modes = tcgetattr(&self.inner).unwrap().local_modes;
        // The last output of the program may not have arrived yet.
        self.until("the first screen", |screen| !screen.contains("thalweg top"));
        modes.contains(LocalModes::ICANON | LocalModes::ECHO)
            && !self.screen.screen().alternate_screen()
    }
}

impl Drop for Terminal {
    fn drop(&mut self) {
        // This fails if the program has already ended.
        drop(self.child.kill());
        drop(self.child.wait());
    }
}
