//! `stentor admin export` and `import`: conversations as JSON lines (docs/cli.md, "Export and import"). Import uses the
//! restore path of backups, so each conversation appears completely or not at all.

mod conversation;
mod existing;
mod export;
mod import;
mod input;
mod line;
mod listing;
mod logs;
mod moment;
mod parts;
mod related;
mod source;
mod survey;
#[cfg(test)]
mod tests;

use stentor_cli_core::{args::ContextArgs, context, failure::Failure};

pub(crate) use self::{export::run as export, import::run as import};

/// The app whose conversations are meant.
fn app(args: &ContextArgs) -> Result<String, Failure> {
    if args.app.is_none() && args.dir.is_none() {
        return Err(Failure::misuse("say whose conversations: --app A, or STENTOR_APP"));
    }
    context::app(args)
}
