//! The result of one check. Each warning and problem comes with a remedy.

use serde_json::{Value, json};
use stentor_cli_core::{failure::Failure, output::Output};

/// How something is, the best first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum State {
    Ok,
    /// Something optional is not set up.
    Notice,
    /// It works, and will not under load or soon.
    Warning,
    /// It does not work as it should.
    Problem,
}

impl State {
    /// A problem, a warning, or neither.
    pub(super) fn of(is_problem: bool, is_warning: bool) -> Self {
        match (is_problem, is_warning) {
            (true, _) => Self::Problem,
            (false, true) => Self::Warning,
            (false, false) => Self::Ok,
        }
    }

    fn name(self) -> &'static str {
        match self {
            Self::Ok => "ok",
            Self::Notice => "notice",
            Self::Warning => "warning",
            Self::Problem => "problem",
        }
    }
}

/// See the module.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Finding {
    /// What was looked at; programs know it by this name.
    pub(crate) check: &'static str,
    pub(crate) state: State,
    /// What was seen, with its unit.
    pub(crate) figure: String,
    /// Why it matters.
    pub(crate) why: &'static str,
    /// What to do: a command or a setting.
    pub(crate) remedy: String,
}

impl Finding {
    pub(crate) fn new(check: &'static str, state: State, figure: impl Into<String>) -> Self {
        Self { check, state, figure: figure.into(), why: "", remedy: String::new() }
    }

    /// Why it matters, and what to do unless all is well.
    pub(crate) fn explained(self, why: &'static str, remedy: impl Into<String>) -> Self {
        Self { why, remedy: if self.state == State::Ok { String::new() } else { remedy.into() }, ..self }
    }

    /// All of it in a line.
    pub(crate) fn in_short(&self) -> String {
        format!("{}: {}. {}", self.check.replace('_', " "), self.figure, self.remedy)
    }

    fn json(&self) -> Value {
        let Self { check, state, figure, why, remedy } = self;
        json!({ "check": check, "state": state.name(), "figure": figure, "why": why, "remedy": remedy })
    }

    fn print(&self, output: Output) -> Result<(), Failure> {
        if output.json() {
            return output.value(&self.json());
        }
        output.verdict(
            self.state <= State::Notice,
            &format!("{:8}{:19} {}", self.state.name(), self.check.replace('_', " "), self.figure),
        )?;
        if self.state == State::Ok {
            return Ok(());
        }
        output.text(&format!("{:8}{}", "", self.why))?;
        self.remedy.lines().try_for_each(|line| output.text(&format!("{:8}→ {line}", "")))
    }
}

/// Prints all, and fails if there is a problem.
pub(super) fn conclude(findings: &[Finding], output: Output) -> Result<(), Failure> {
    findings.iter().try_for_each(|finding| finding.print(output))?;
    let count = |state| findings.iter().filter(|finding| finding.state == state).count();
    let told = |count: usize, what: &str| format!("{count} {what}{}", if count == 1 { "" } else { "s" });
    let told = format!("{}, {}", told(count(State::Problem), "problem"), told(count(State::Warning), "warning"));
    match count(State::Problem) {
        0 if output.json() => Ok(()),
        0 => output.text(&told),
        _ => Err(Failure::Failed(told)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_is_not_well_has_a_remedy_and_only_problems_fail() {
        let finding = |state| Finding::new("open_files", state, "7").explained("why", "do");
        assert_eq!(finding(State::Ok).remedy, "");
        assert_eq!(finding(State::Warning).in_short(), "open files: 7. do");
        let output = Output::new(true);
        assert_eq!(conclude(&[finding(State::Ok), finding(State::Warning)], output), Ok(()));
        let told = conclude(&[finding(State::Problem), finding(State::Warning)], output);
        assert_eq!(told, Err(Failure::Failed("1 problem, 1 warning".into())));
    }
}
