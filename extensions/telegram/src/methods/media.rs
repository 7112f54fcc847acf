//! Sends and copies messages with files, and names the files for download.

use futures_util::FutureExt;
use serde_json::{Value, json};
use stentor_files::inspect::BY_CONTENT;
use stentor_gateway::extension::Upload;
use stentor_proto::{
    method::files,
    reason::Reason,
    v1::{CopyFileRequest, EntityKind, EventKind, File, FileKind, GetFilesRequest, Send, event::Content},
};

use super::sends::{of_text, post, post_one};
use crate::{Call, Error, Params, call::Chat, ids, keyboards, objects};

const MAX_FILES: usize = 10;
const MAX_PHOTO_DOWNLOAD_BYTES: usize = 5 * 1024 * 1024;
const MAX_DOWNLOAD_BYTES: usize = 20 * 1024 * 1024;

/// The file in the parameter `name`: a part of the request, an address or a `file_id`. Without a kind, the content decides.
async fn file(
    call: &Call<'_>,
    chat: &Chat,
    (params, name): (&Params, &str),
    kind: Option<FileKind>,
) -> Result<File, Error> {
    let given = params.text(name);
    let mut file = File { kind: kind.unwrap_or(BY_CONTENT).into(), ..File::default() };
    let content = if let Some(part) = call.params.file(given.strip_prefix("attach://").unwrap_or(name)) {
        if part.content.is_empty() {
            return Err(Error::bad("file must be non-empty"));
        }
        file.name = part.filename.clone().unwrap_or_default();
        // Most libraries declare this type for every file.
        if part.content_type != "application/octet-stream" {
            file.content_type.clone_from(&part.content_type);
        }
        Upload::Bytes(part.content.clone())
    } else if given.starts_with("http://") || given.starts_with("https://") {
        let path = given.split(['?', '#']).next().unwrap_or_default();
        file.name = path.rsplit('/').next().unwrap_or_default().chars().take(60).collect();
        Upload::Url(given, if kind == Some(FileKind::Picture) { MAX_PHOTO_DOWNLOAD_BYTES } else { MAX_DOWNLOAD_BYTES })
    } else if given.is_empty() {
        return Err(Error::bad(format!("there is no {name} in the request")));
    } else {
        let [conversation, id] = ids::unpack(&given).ok_or_else(|| Reason::UnknownFile.refusal())?;
        return copy_file(call, conversation, id, chat).await;
    };
    if file.name.is_empty() {
        name.clone_into(&mut file.name);
    }
    file.duration_ms = u64::from(params.number::<u32>("duration")?.unwrap_or_default()) * 1_000;
    file.width = params.number("width")?.unwrap_or_default();
    file.height = params.number("height")?.unwrap_or_default();
    let store = call.files.ok_or_else(|| Error::bad("the response of a webhook can send files only by file_id"))?;
    store.upload(&chat.id, file, content).boxed().await.map_err(|refusal| chat.explain(refusal.into()))
}

async fn copy_file(call: &Call<'_>, conversation: String, id: String, to: &Chat) -> Result<File, Error> {
    let request = CopyFileRequest { conversation, id, to_conversation: to.id.clone(), client_id: String::new() };
    call.api::<files::Copy>(request).await.map_err(|error| to.explain(error))
}

pub(super) async fn send(call: &Call<'_>, name: &str, kind: Option<FileKind>) -> Result<Value, Error> {
    let (chat, caption) = (call.chat().await?, call.text(&call.params, "caption").await?);
    // A bad keyboard should not leave an upload behind.
    keyboards::field(&call.params.json("reply_markup")?)?;
    let file = file(call, &chat, (&call.params, name), kind).await?;
    post_one(call, &chat, of_text(caption), &[file]).await
}

/// An album is one message, which has the first caption.
pub(super) async fn send_group(call: &Call<'_>) -> Result<Value, Error> {
    let items: Vec<_> = call.params.list("media", MAX_FILES)?.into_iter().map(Params::of).collect();
    let captioned = items.iter().find(|item| !item.text("caption").is_empty()).or(items.first());
    let caption = call.text(captioned.ok_or_else(|| Error::bad("media is empty"))?, "caption").await?;
    let (chat, mut files) = (call.chat().await?, Vec::new());
    for item in &items {
        let kind = match item.text("type").as_str() {
            "photo" => FileKind::Picture,
            "video" => FileKind::Video,
            "audio" => FileKind::Audio,
            "document" => FileKind::Unspecified,
            _ => return Err(Error::bad("can't parse InputMedia: its type must be photo, video, audio or document")),
        };
        files.push(file(call, &chat, (item, "media"), Some(kind)).await?);
    }
    Ok(post(call, &chat, of_text(caption), &files).await?.into())
}

pub(super) async fn copy(call: &Call<'_>, is_forward: bool) -> Result<Value, Error> {
    let verb = if is_forward { "forward" } else { "copy" };
    let (from, to) = (call.chat_in("from_chat_id").await?, call.chat().await?);
    let original = call.message(&from, verb).await?;
    if !call.may_read(&from, &original) {
        return Err(Error::bad(format!("message to {verb} not found")));
    }
    let is_message = matches!(original.kind(), EventKind::Message | EventKind::Action);
    let vanishes = original.vanishes_ms > 0 || original.vanish_after_read_ms > 0;
    if !is_message || vanishes || !objects::body_of(&original, objects::INVOICE).is_null() {
        return Err(Error::bad(format!("the message can't be {}", if is_forward { "forwarded" } else { "copied" })));
    }
    let mut send = Send { content_type: original.content_type, entities: original.entities, ..Send::default() };
    send.entities.retain(|entity| !matches!(entity.kind(), EntityKind::Mention | EntityKind::MentionAll));
    match original.content {
        Some(Content::Text(text)) => send.text = text,
        Some(Content::Body(body)) => send.body = body,
        None => {}
    }
    if is_forward {
        let author = if original.sender.is_empty() { "/".to_owned() } else { original.sender };
        send.fields.insert("stentor.forwarded_from".into(), author);
    } else if !original.files.is_empty() && !call.params.text("caption").is_empty() {
        send = of_text(call.text(&call.params, "caption").await?);
    }
    let mut files = Vec::new();
    for attachment in original.files {
        files.push(copy_file(call, from.id.clone(), attachment.id, &to).await?);
    }
    let message = post_one(call, &to, send, &files).await?;
    Ok(if is_forward { message } else { json!({"message_id": message["message_id"]}) })
}

pub(super) async fn get_file(call: &Call<'_>) -> Result<Value, Error> {
    let (file_id, invalid) = (call.params.required("file_id")?, || Error::bad("invalid file_id"));
    let [conversation, id] = ids::unpack(&file_id).ok_or_else(invalid)?;
    let request = GetFilesRequest { conversation: conversation.clone(), ids: vec![id], held: false };
    let file = call.api::<files::Get>(request).await?.files.pop().ok_or_else(invalid)?;
    let path = ids::file_path(&conversation, &file.id, &file.name);
    Ok(json!({"file_id": file_id, "file_unique_id": file.id, "file_size": file.size, "file_path": path}))
}
