//! `stentor admin retention`: shows or sets the age at which an app's events are removed.

use std::time::Duration;

use serde_json::json;
use stentor_cli_core::{
    event_line::{moment, span},
    failure::Failure,
    output::Output,
    unix_time,
};
use stentor_engine::command;
use stentor_proto::{method::admin, v1::RetentionRequest};

use crate::{scope::Scope, words};

/// Sets the app's retention if one is given, and prints it.
pub(super) async fn run(scope: &Scope, time: Option<Duration>, dry_run: bool, output: Output) -> Result<(), Failure> {
    let wanted_ms = time.map(|time| time.as_millis() as u64);
    let request = RetentionRequest { retention_ms: wanted_ms.filter(|_| !dry_run) };
    let ms = scope.api.call::<admin::Retention>(request).await?.retention_ms;
    if let Some(wanted_ms) = wanted_ms.filter(|_| dry_run) {
        return preview(scope, ms, wanted_ms, output);
    }
    if wanted_ms.is_some() && ms > 0 {
        output.news(&format!("removing {}", removed(scope, ms)));
    }
    let text = if ms == 0 { "events are kept for good".into() } else { format!("events are kept for {}", span(ms)) };
    output.result(&json!({ "app": scope.app.as_str(), "retention_ms": ms, "retention": in_words(ms) }), &text)
}

fn preview(scope: &Scope, current_ms: u64, wanted_ms: u64, output: Output) -> Result<(), Failure> {
    command::validate(&command::put_retention(&scope.app, wanted_ms)).map_err(Failure::Refused)?;
    let value = json!({
        "app": scope.app.as_str(), "dry_run": true, "retention_ms": wanted_ms, "retention": in_words(wanted_ms),
        "current_retention_ms": current_ms, "removes_before_ms": (wanted_ms > 0).then(|| cutoff_ms(wanted_ms)),
    });
    let effect = match wanted_ms {
        0 => format!("would keep all events of the app `{}`", scope.app),
        ms => format!("would remove {}", removed(scope, ms)),
    };
    output.result(&value, &format!("{effect}\nthe retention stays at: {}", in_words(current_ms)))
}

fn removed(scope: &Scope, ms: u64) -> String {
    format!(
        "every event of the app `{}` that is older than {}: all from before {}, and later ones as they reach that age",
        scope.app,
        words::duration(ms),
        moment(cutoff_ms(ms))
    )
}

/// The time before which events are too old for this retention.
pub(crate) fn cutoff_ms(retention_ms: u64) -> u64 {
    (unix_time().as_millis() as u64).saturating_sub(retention_ms)
}

fn in_words(ms: u64) -> String {
    if ms == 0 { "unlimited".into() } else { words::duration(ms) }
}
