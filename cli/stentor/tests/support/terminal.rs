//! Runs the real binary in a pseudo-terminal and reads its screen. Tests wait for screen content with a deadline, never
//! for a fixed time.

use std::{
    ffi::OsStr,
    fs::File,
    io::{Read, Write},
    num::NonZero,
    os::{fd::OwnedFd, unix::ffi::OsStrExt},
    process::{Command, Stdio},
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};

use rustix::{
    fs::{Mode, OFlags},
    process::{Pid, Signal},
    pty::{OpenptFlags, grantpt, openpt, ptsname, unlockpt},
    termios::{LocalModes, Winsize, tcgetattr, tcsetwinsize},
};

use super::{DEADLINE, Process, stentor};

/// The binary in a terminal; killed when dropped.
pub(crate) struct Terminal {
    process: Process,
    keyboard: File,
    /// Held open, so that the settings can be read when the program has ended.
    line: OwnedFd,
    screen: Arc<Mutex<vt100::Parser<LastFrame>>>,
}

/// The screen's text at the end of the last synchronized update (`CSI ? 2026 l`).
#[derive(Default)]
struct LastFrame(String);

impl vt100::Callbacks for LastFrame {
    fn unhandled_csi(
        &mut self,
        screen: &mut vt100::Screen,
        prefix: Option<u8>,
        _: Option<u8>,
        params: &[&[u16]],
        action: char,
    ) {
        if matches!((prefix, params, action), (Some(b'?'), [[2026]], 'l')) {
            self.0 = screen.contents();
        }
    }
}

impl Terminal {
    pub(crate) fn start(args: &[&str], columns: u16, rows: u16) -> Self {
        Self::start_with(stentor(args), columns, rows)
    }

    pub(crate) fn start_with(mut command: Command, columns: u16, rows: u16) -> Self {
        let master = openpt(OpenptFlags::RDWR | OpenptFlags::NOCTTY).unwrap();
        grantpt(&master).unwrap();
        unlockpt(&master).unwrap();
        let path = ptsname(&master, Vec::new()).unwrap();
        let open =
            || rustix::fs::open(OsStr::from_bytes(path.as_bytes()), OFlags::RDWR | OFlags::NOCTTY, Mode::empty());
        let line = open().unwrap();
        tcsetwinsize(&line, size(columns, rows)).unwrap();
        let end = || Stdio::from(open().unwrap());
        command.env("TERM", "xterm-256color").env("TZ", "UTC").env_remove("NO_COLOR");
        let child = command.stdin(end()).stdout(end()).stderr(end()).spawn().unwrap();
        let parser = vt100::Parser::new_with_callbacks(some(rows), some(columns), 0, LastFrame::default());
        let screen = Arc::new(Mutex::new(parser));
        let mut reader = File::from(master.try_clone().unwrap());
        let drawn = Arc::clone(&screen);
        std::thread::spawn(move || {
            let mut bytes = [0; 4_096];
            while let Ok(n @ 1..) = reader.read(&mut bytes) {
                drawn.lock().unwrap().process(&bytes[..n]);
            }
        });
        Self { process: Process(child), keyboard: master.into(), line, screen }
    }

    /// Presses keys, as the bytes that a terminal sends.
    pub(crate) fn press(&mut self, keys: &str) {
        self.keyboard.write_all(keys.as_bytes()).unwrap();
    }

    /// The visible text. A full-screen program shows its last complete frame, never a partly drawn one.
    pub(crate) fn text(&self) -> String {
        let parser = self.screen.lock().unwrap();
        if parser.screen().alternate_screen() { parser.callbacks().0.clone() } else { parser.screen().contents() }
    }

    /// Waits until the screen is as it should be.
    pub(crate) fn wait(&mut self, what: &str, is_so: impl Fn(&str) -> bool) {
        let deadline = Instant::now() + DEADLINE;
        while !is_so(&self.text()) {
            let ended = self.process.0.try_wait().unwrap();
            assert!(ended.is_none(), "{what}: it has ended, {ended:?}\n{}", self.text());
            assert!(Instant::now() < deadline, "{what} is not on the screen:\n{}", self.text());
            std::thread::sleep(Duration::from_millis(10));
        }
    }

    pub(crate) fn wait_for(&mut self, text: &str) {
        self.wait(text, |screen| screen.contains(text));
    }

    pub(crate) fn resize_without_signal(&mut self, columns: u16, rows: u16) {
        self.screen.lock().unwrap().screen_mut().set_size(some(rows), some(columns));
        tcsetwinsize(&self.line, size(columns, rows)).unwrap();
    }

    pub(crate) fn resize(&mut self, columns: u16, rows: u16) {
        self.resize_without_signal(columns, rows);
        // A terminal tells its own foreground programs; this one is not the test's.
        self.signal(Signal::WINCH);
    }

    pub(crate) fn signal(&self, signal: Signal) {
        rustix::process::kill_process(Pid::from_child(&self.process.0), signal).unwrap();
    }

    /// Waits for its end; returns the exit code.
    pub(crate) fn ended(&mut self) -> i32 {
        let deadline = Instant::now() + DEADLINE;
        loop {
            if let Some(status) = self.process.0.try_wait().unwrap() {
                return status.code().unwrap_or(-1);
            }
            assert!(Instant::now() < deadline, "it does not end:\n{}", self.text());
            std::thread::sleep(Duration::from_millis(10));
        }
    }

    /// Waits until the screen of a program that has ended says something.
    pub(crate) fn screen_says(&self, text: &str) {
        let deadline = Instant::now() + DEADLINE;
        while !self.text().contains(text) {
            assert!(Instant::now() < deadline, "{text} is not on the screen:\n{}", self.text());
            std::thread::sleep(Duration::from_millis(10));
        }
    }

    /// Whether the terminal is as a shell needs it: first screen, a cursor, lines and echo.
    pub(crate) fn is_given_back(&self) -> bool {
        let modes = tcgetattr(&self.line).unwrap().local_modes;
        let parser = self.screen.lock().unwrap();
        let screen = parser.screen();
        modes.contains(LocalModes::ICANON | LocalModes::ECHO)
            && !screen.alternate_screen()
            && !screen.hide_cursor()
            && !screen.bracketed_paste()
    }
}

fn some(n: u16) -> NonZero<u16> {
    NonZero::new(n).unwrap()
}

fn size(columns: u16, rows: u16) -> Winsize {
    Winsize { ws_row: rows, ws_col: columns, ws_xpixel: 0, ws_ypixel: 0 }
}
