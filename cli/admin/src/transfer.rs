//! `stentor admin export` and `import`: conversations as JSON lines (docs/features/cli.md, "Export and import"). Import
//! uses the restore path of backups, so a new conversation appears completely or not at all.

mod activity;
mod additions;
mod archive;
mod args;
mod completeness;
mod conversation;
mod convert;
mod delta;
mod event_line;
mod export;
mod export_files;
mod file_entry;
pub mod fuzz;
mod import;
mod input;
mod line;
mod listing;
mod media;
mod parts;
mod people;
mod plausibility;
mod read_cursors;
mod related;
mod report;
mod source;
mod survey;
#[cfg(test)]
mod tests;
mod update;
mod warnings;

pub(crate) use self::{args::ImportArgs, export::run as export, import::run as import};
