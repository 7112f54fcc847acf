//! Push settings as JSON, and the calls that `stentor push` and `stentor admin push` share.

use serde_json::{Value, json};
use stentor_proto::{
    method::{gateways, push},
    reason::Reason,
    v1::{
        ExplainPushRequest, LocateRequest, PushAttempt, PushLevel, PushPreferences, PushProvider, PushSettings,
        TestPushRequest,
    },
};

use crate::{
    api::Api,
    context::ApiContext,
    event_line::{moment, short},
    failure::Failure,
    output::Output,
    text::one_line,
};

/// The name of a level, such as `mentions`; `None` if it is inherited.
pub fn level(level: PushLevel) -> Option<String> {
    (level != PushLevel::Unspecified).then(|| short(level.as_str_name(), "PUSH_LEVEL_"))
}

fn provider(provider: PushProvider) -> Option<String> {
    (provider != PushProvider::Unspecified).then(|| short(provider.as_str_name(), "PUSH_PROVIDER_"))
}

/// Leaves out the members that are null.
fn object(mut value: Value) -> Value {
    if let Some(members) = value.as_object_mut() {
        members.retain(|_, member| !member.is_null());
    }
    value
}

/// The preferences that are set.
pub fn preferences(preferences: Option<PushPreferences>) -> Value {
    let (it, time) = (preferences.unwrap_or_default(), |minute: u32| format!("{:02}:{:02}", minute / 60, minute % 60));
    let quiet_hours = it.quiet_hours.map(|hours| format!("{}-{}", time(hours.start_minute), time(hours.end_minute)));
    let muted_until_ms = (it.muted_until_ms > 0).then_some(it.muted_until_ms);
    object(
        json!({ "level": level(it.level()), "preview": it.preview, "quiet_hours": quiet_hours, "muted_until_ms": muted_until_ms }),
    )
}

/// A user's settings.
pub fn settings(settings: &PushSettings) -> Value {
    let if_set = |text: &str| (!text.is_empty()).then(|| text.to_owned());
    let devices = settings.devices.iter().map(|it| {
        object(json!({
            "device": it.device, "provider": provider(it.provider()), "time_zone": it.time_zone,
            "registered_ms": it.registered_ms, "preferences": preferences(it.preferences),
            "bundle_id": if_set(&it.bundle_id), "project_id": if_set(&it.project_id),
            "data_only": it.data_only.then_some(true), "language": if_set(&it.language),
        }))
    });
    object(json!({
        "preferences": preferences(settings.preferences), "devices": devices.collect::<Vec<_>>(),
        "conversation": settings.conversation.map(|it| preferences(Some(it))),
    }))
}

fn attempt(it: &PushAttempt) -> Value {
    json!({ "device": it.device, "seq": it.seq, "time_ms": it.time_ms, "result": it.result, "message": it.message })
}

/// Prints for each device whether a message notifies it.
pub async fn explain(api: &Api, request: ExplainPushRequest, output: Output) -> Result<(), Failure> {
    for it in api.call::<push::Explain>(request).await?.devices {
        let value = json!({
            "device": it.device, "provider": provider(it.provider()), "notifies": it.notifies, "reason": it.reason,
            "message": it.message, "attempts": it.attempts.iter().map(attempt).collect::<Vec<_>>(),
        });
        let device = if it.device.is_empty() { "no device".to_owned() } else { one_line(&it.device) };
        let mut text = format!("{device}: {} ({})", it.message, it.reason);
        for PushAttempt { seq, time_ms, result, message, .. } in &it.attempts {
            text += format!("\n  {}  seq {seq}  {result}  {}", moment(*time_ms), one_line(message)).trim_end();
        }
        output.result(&value, &text)?;
    }
    Ok(())
}

/// Sends a test notification through a gateway, and fails unless every push service accepts it.
pub async fn test(context: &ApiContext, request: TestPushRequest, output: Output) -> Result<(), Failure> {
    let api = Api::new(context)?;
    let response = match api.call::<push::Test>(request.clone()).await {
        // The context names brokers.
        Err(Failure::Refused(refusal)) if refusal.reason == Reason::NotBuilt.code() => {
            let found = api.call::<gateways::Locate>(LocateRequest::default()).await?.gateways;
            let apis: Vec<_> = found.iter().filter_map(|gateway| gateway.address.parse().ok()).collect();
            if apis.is_empty() {
                return Err(Failure::misuse("only a gateway sends a test notification; name one with --server"));
            }
            Api::new(&ApiContext { apis, ..context.clone() })?.call::<push::Test>(request).await?
        }
        response => response?,
    };
    for it in &response.attempts {
        let text = format!("{}: {}  {}", one_line(&it.device), it.result, one_line(&it.message));
        output.result(&attempt(it), text.trim_end())?;
    }
    match response.attempts.iter().filter(|it| it.result != "SENT").count() {
        0 => Ok(()),
        failed => {
            Err(Failure::failed(format_args!("{failed} of {} test notifications failed", response.attempts.len())))
        }
    }
}
