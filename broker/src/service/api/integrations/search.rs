//! `Admin/GetSearchStatus` and `Admin/ChangeSearch`. Both run on the leader of the meta shard.

use stentor_api::{SEARCH_CONSUMER, SEARCH_LANGUAGES};
use stentor_proto::{
    ids::AppId,
    internal::SearchSettings,
    reason::Reason,
    text::quoted,
    v1::{ChangeSearchRequest, ChangeSearchResponse, Refusal, SearchStatus},
};
use stentor_transport::token::Claims;

use crate::service::api::{Api, integrations};

const CLIENT_ID_BYTES: usize = 128;
const MAX_LANGUAGES: usize = 8;

/// A confined admin learns nothing about nodes or other apps.
pub(in crate::service::api) async fn status(
    api: &Api,
    admin: &Claims,
    is_confined: bool,
) -> Result<SearchStatus, Refusal> {
    let settings = integrations::get(api, &admin.app).await?.search.unwrap_or_default();
    let mut status = api.handlers().search_status(admin, settings.generation).await?;
    if settings.off {
        (status.state, status.built_shards) = ("off".into(), 0);
    }
    if is_confined {
        return Ok(SearchStatus { state: status.state, languages: settings.languages, ..SearchStatus::default() });
    }
    Ok(SearchStatus { languages: settings.languages, ..status })
}

/// The nodes with the index follow the setting within seconds.
pub(in crate::service::api) async fn change(
    api: &Api,
    app: &AppId,
    request: &ChangeSearchRequest,
) -> Result<ChangeSearchResponse, Refusal> {
    Reason::Malformed.at_most("clientId", request.client_id.len(), CLIENT_ID_BYTES, "bytes")?;
    if request.languages.is_none() && request.enabled.is_none() && !request.rebuild {
        return Err(Reason::Malformed.with("`enabled`, `rebuild` or `languages` must be set"));
    }
    integrations::change(api, app, |all| {
        let settings = changed(all.search.clone().unwrap_or_default(), request, api.node.wall_ms())?;
        all.search = Some(settings).filter(|settings| *settings != SearchSettings::default());
        Ok(())
    })
    .await?;
    if request.enabled == Some(false) {
        // Without a node that has the index, nobody else would close it.
        api.handlers().close_consumer(app, SEARCH_CONSUMER).await?;
    }
    Ok(ChangeSearchResponse {})
}

fn changed(
    mut settings: SearchSettings,
    request: &ChangeSearchRequest,
    now_ms: u64,
) -> Result<SearchSettings, Refusal> {
    let off = request.enabled.map_or(settings.off, |enabled| !enabled);
    if off && request.rebuild {
        return Err(Reason::SearchOff.refusal());
    }
    let is_repeat = !request.client_id.is_empty() && request.client_id == settings.client_id;
    let languages =
        request.languages.as_ref().map_or_else(|| Ok(settings.languages.clone()), |it| checked(&it.codes))?;
    if (settings.off && !off) || languages != settings.languages || (request.rebuild && !is_repeat) {
        // The clock keeps it above a generation that the index has and a rescue has lost.
        settings.generation = settings.generation.saturating_add(1).max(now_ms);
        settings.client_id.clone_from(&request.client_id);
    }
    Ok(SearchSettings { off, languages, ..settings })
}

/// Valid language codes, sorted and distinct.
fn checked(codes: &[String]) -> Result<Vec<String>, Refusal> {
    Reason::Malformed.at_most("languages", codes.len(), MAX_LANGUAGES, "entries")?;
    if let Some(unknown) = codes.iter().find(|code| !SEARCH_LANGUAGES.contains(&code.as_str())) {
        return Err(Reason::Malformed.invalid(
            "languages",
            quoted(unknown),
            format!("one of {}", SEARCH_LANGUAGES.join(", ")),
        ));
    }
    Ok(SEARCH_LANGUAGES.into_iter().map(String::from).filter(|code| codes.contains(code)).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_other_valid_languages_start_a_generation() {
        let mut settings = SearchSettings::default();
        let mut set = |codes: &str| {
            let codes = codes.split_whitespace().map(String::from).collect();
            let request = ChangeSearchRequest {
                languages: Some(stentor_proto::v1::SearchLanguages { codes }),
                ..Default::default()
            };
            settings = changed(settings.clone(), &request, 100).ok()?;
            Some((settings.languages.len(), settings.generation))
        };
        assert_eq!([set("en de"), set("de en de")], [Some((2, 100)); 2]);
        assert_eq!([set("english"), set(&"en ".repeat(9)), set("")], [None, None, Some((0, 101))]);
    }

    #[test]
    fn a_rebuild_and_switching_on_start_a_generation_and_their_repeats_do_not() {
        let mut settings = SearchSettings::default();
        let mut step = |enabled, rebuild, client_id: &str| {
            let request = ChangeSearchRequest { enabled, rebuild, client_id: client_id.into(), languages: None };
            settings = changed(settings.clone(), &request, 100).ok()?;
            Some((settings.off, settings.generation))
        };
        assert_eq!(step(Some(true), false, "a"), Some((false, 0)));
        assert_eq!([step(None, true, "b"), step(None, true, "b")], [Some((false, 100)); 2]);
        assert_eq!([step(Some(false), false, "c"), step(None, true, "d")], [Some((true, 100)), None]);
        assert_eq!([step(Some(true), false, "e"), step(Some(true), false, "f")], [Some((false, 101)); 2]);
    }
}
