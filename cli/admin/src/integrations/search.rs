//! `stentor admin search`: shows the state of an app's message search, and changes its settings.

use std::time::Duration;

use clap::Subcommand;
use serde_json::json;
use stentor_cli_core::{args::ContextArgs, failure::Failure, output::Output, text::one_line};
use stentor_proto::{
    method::admin,
    v1::{ChangeSearchRequest, GetSearchStatusRequest, SearchLanguages, SearchStatus},
};

use crate::scope::Scope;

const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// What to do with an app's message search.
#[derive(Debug, Subcommand)]
pub enum SearchVerb {
    /// Print the state of the index; fails if search is configured but unavailable
    Status {
        /// Who acts, and on which cluster
        #[command(flatten)]
        context: ContextArgs,
        /// Return when the app's history is indexed
        #[arg(long)]
        wait: bool,
    },
    /// Remove the app's messages from the index, and index its history again
    Rebuild {
        /// Who acts, and on which cluster
        #[command(flatten)]
        context: ContextArgs,
        /// Return when the app's history is indexed
        #[arg(long)]
        wait: bool,
    },
    /// Set the languages whose inflected forms are found; a change indexes the app's history again
    Languages {
        /// Who acts, and on which cluster
        #[command(flatten)]
        context: ContextArgs,
        /// Up to 8 codes of ISO 639-1, such as en de; or none
        #[arg(required = true, value_delimiter = ',')]
        codes: Vec<String>,
        /// Return when the app's history is indexed
        #[arg(long)]
        wait: bool,
    },
    /// Refuse the app's searches, and remove its messages from the index
    Off(ContextArgs),
    /// Allow the app's searches again, and index its history
    On(ContextArgs),
}

/// Makes the change, and prints the state after it.
pub(crate) async fn run(verb: SearchVerb, for_app: Option<&str>, output: Output) -> Result<(), Failure> {
    let mut languages = None;
    let (context, enabled, rebuild, wait) = match verb {
        SearchVerb::Status { context, wait } => (context, None, false, wait),
        SearchVerb::Rebuild { context, wait } => (context, None, true, wait),
        SearchVerb::Languages { context, codes, wait } => {
            languages = Some(SearchLanguages { codes: if codes == ["none"] { Vec::new() } else { codes } });
            (context, None, false, wait)
        }
        SearchVerb::Off(context) => (context, Some(false), false, false),
        SearchVerb::On(context) => (context, Some(true), false, false),
    };
    let scope = Scope::open(&context, for_app, output).await?;
    if enabled.is_some() || rebuild || languages.is_some() {
        scope
            .api
            .call::<admin::ChangeSearch>(ChangeSearchRequest { enabled, rebuild, languages, client_id: String::new() })
            .await?;
    }
    let mut status = scope.api.call::<admin::GetSearchStatus>(GetSearchStatusRequest {}).await?;
    if wait && status.state == "building" {
        let bar = output.progress(status.shards.into(), "shards indexed");
        while status.state == "building" {
            bar.set_position(status.built_shards.into());
            tokio::time::sleep(POLL_INTERVAL).await;
            status = scope.api.call::<admin::GetSearchStatus>(GetSearchStatusRequest {}).await?;
        }
        bar.finish_and_clear();
    }
    let SearchStatus {
        state, engine, shards, built_shards, nodes, documents, bytes, unpurged_documents, problem, ..
    } = &status;
    let value = json!({
        "app": scope.app.as_str(), "state": state, "engine": engine, "shards": shards, "built_shards": built_shards,
        "nodes": nodes, "documents": documents, "bytes": bytes, "unpurged_documents": unpurged_documents, "problem": problem,
        "languages": status.languages,
    });
    output.result(&value, &in_words(&status))?;
    let is_missed = (wait && state != "ready") || (rebuild && state == "none");
    match is_missed || (enabled.is_none() && state == "unavailable") {
        true => Err(Failure::failed("the search index is not ready")),
        false => Ok(()),
    }
}

/// The state in one line.
pub fn in_words(status: &SearchStatus) -> String {
    let state = match status.state.as_str() {
        "none" => "no index: no gateway or worker has a [search] section".to_owned(),
        "off" => "off for this app".to_owned(),
        "building" if status.shards > 0 => {
            format!("building: {} of {} shards are indexed", status.built_shards, status.shards)
        }
        state if status.problem.is_empty() => state.to_owned(),
        state => format!("{state}: {}", status.problem),
    };
    let state = if status.languages.is_empty() {
        state
    } else {
        format!("{state}; languages: {}", status.languages.join(", "))
    };
    if status.nodes.is_empty() || status.shards == 0 {
        return one_line(&state);
    }
    let (nodes, mib) = (status.nodes.join(", "), status.bytes.div_ceil(1 << 20));
    let SearchStatus { engine, documents, unpurged_documents, .. } = status;
    one_line(&format!("{state}; {engine} at {nodes}: {documents} documents, {mib} MiB, {unpurged_documents} to purge"))
}
