//! Sends messages with files, and names the files for download.

use futures_util::FutureExt;
use percent_encoding::percent_decode_str;
use serde_json::{Value, json};
use stentor_content::text::{Text, prefix};
use stentor_files::inspect::BY_CONTENT;
use stentor_gateway::extension::Upload;
use stentor_proto::{
    method::files,
    reason::Reason,
    v1::{CopyFileRequest, File, FileKind, GetFilesRequest, TextEntity},
};

use super::sends::{of_text, post, post_one};
use crate::{Call, Error, Params, call::Chat, ids, keyboards, markup, options};

const MAX_FILES: usize = 10;
const MAX_PHOTO_DOWNLOAD_BYTES: usize = 5 * 1024 * 1024;
const MAX_DOWNLOAD_BYTES: usize = 20 * 1024 * 1024;
/// With a dot, they fit a file's name of 255 bytes.
const MAX_STEM_BYTES: usize = 238;
const MAX_EXTENSION_BYTES: usize = 16;

/// The decoded last segment of the path. A long name keeps its extension.
fn name_in_url(url: &str) -> String {
    let segment = url.split(['?', '#']).next().and_then(|path| path.rsplit('/').next()).unwrap_or_default();
    let name =
        percent_decode_str(segment).decode_utf8_lossy().replace(|c: char| c.is_control() || "/\\".contains(c), "_");
    match name.rsplit_once('.').filter(|(_, extension)| extension.len() <= MAX_EXTENSION_BYTES) {
        Some((stem, extension)) => format!("{}.{extension}", prefix(stem, MAX_STEM_BYTES)),
        None => prefix(&name, MAX_STEM_BYTES).to_owned(),
    }
}

/// The file in the parameter `name`: a part of the request, an address or a `file_id`. Without a kind, the content decides.
async fn file(
    call: &Call<'_>,
    chat: &Chat,
    (params, name): (&Params, &str),
    kind: Option<FileKind>,
) -> Result<File, Error> {
    let given = params.text(name);
    let mut file = File { kind: kind.unwrap_or(BY_CONTENT).into(), ..File::default() };
    let content = if let Some(part) = call.params.file(name, &given) {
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
        file.name = name_in_url(&given);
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

pub(super) async fn copy_file(call: &Call<'_>, conversation: String, id: String, to: &Chat) -> Result<File, Error> {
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

/// An animation is stored as a picture or a video. Bots take its `file_id` from the result's `animation`.
pub(super) async fn send_animation(call: &Call<'_>) -> Result<Value, Error> {
    let mut message = send(call, "animation", None).await?;
    if let Some(mut file) = message["photo"].get(0).or(message.get("video")).cloned() {
        file["duration"] = file["duration"].as_u64().unwrap_or_default().into();
        message["animation"] = file;
    }
    Ok(message)
}

/// The file of an `InputMedia`.
pub(super) async fn input_media(call: &Call<'_>, chat: &Chat, item: &Params) -> Result<File, Error> {
    let kind = match item.text("type").as_str() {
        "photo" => Some(FileKind::Picture),
        "video" => Some(FileKind::Video),
        "audio" => Some(FileKind::Audio),
        "document" => Some(FileKind::Unspecified),
        "animation" => None,
        _ => {
            return Err(Error::bad(
                "can't parse InputMedia: its type must be photo, video, animation, audio or document",
            ));
        }
    };
    file(call, chat, (item, "media"), kind).await
}

/// The distinct captions of an album's items, each on its own lines.
async fn album_caption(call: &Call<'_>, items: &[Params]) -> Result<Text, Error> {
    let (mut all, mut seen) = (Text::default(), Vec::new());
    for item in items {
        let caption = call.text(item, "caption").await?;
        if !caption.body.is_empty() && !seen.contains(&caption) {
            all.push_line(&caption.body);
            let shift = (all.body.len() - caption.body.len()) as u32;
            all.entities.extend(caption.entities.iter().map(|it| TextEntity { start: it.start + shift, ..it.clone() }));
            seen.push(caption);
        }
    }
    all.fit(markup::RESERVED_BYTES);
    Ok(all)
}

/// An album is one message.
pub(super) async fn send_group(call: &Call<'_>) -> Result<Value, Error> {
    let items: Vec<_> = call.params.list("media", MAX_FILES)?.into_iter().map(Params::of).collect();
    items.iter().try_for_each(options::check)?;
    if items.is_empty() {
        return Err(Error::bad("media is empty"));
    }
    let caption = album_caption(call, &items).await?;
    let (chat, mut files) = (call.chat().await?, Vec::new());
    for item in &items {
        files.push(input_media(call, &chat, item).await?);
    }
    Ok(post(call, &chat, of_text(caption), &files).await?.into())
}

pub(super) async fn get_file(call: &Call<'_>) -> Result<Value, Error> {
    let (file_id, invalid) = (call.params.required("file_id")?, || Error::bad("invalid file_id"));
    let [conversation, id] = ids::unpack(&file_id).ok_or_else(invalid)?;
    let request = GetFilesRequest { conversation: conversation.clone(), ids: vec![id], held: false };
    let file = call.api::<files::Get>(request).await?.files.pop().ok_or_else(invalid)?;
    let path = ids::file_path(&conversation, &file.id, &file.name);
    Ok(json!({"file_id": file_id, "file_unique_id": file.id, "file_size": file.size, "file_path": path}))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_from_an_address_is_decoded_and_keeps_its_extension() {
        assert_eq!(name_in_url("https://e.org/a/%D0%AF%20b.pdf?c=/d.e#f"), "Я b.pdf");
        assert_eq!(name_in_url("https://e.org/..%2F..%5Ca%0A%FF"), ".._.._a_\u{fffd}");
        assert_eq!(name_in_url(&format!("https://e.org/{}.pdf", "%D0%AF".repeat(200))), "Я".repeat(119) + ".pdf");
        assert_eq!(name_in_url(&format!("https://e.org/a.{}", "b".repeat(300))).len(), MAX_STEM_BYTES);
    }
}
