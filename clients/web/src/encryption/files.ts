// Files of encrypted conversations. The server gets one upload without name or type: the encrypted thumbnail, then the encrypted
// content. The description and the key travel inside the message.

import { create } from "@bufbuild/protobuf";
import { failure, type StentorError } from "../error.js";
import { withoutLocation } from "../files/location.js";
import { type FileClient, pathOf, Transfer, type TransferOptions } from "../files/transfer.js";
import { downloadFile, nameOf, removeUpload, type UploadOptions, uploadBytes, uploadFile } from "../files/upload.js";
import { Driver } from "../gen/stentor/device/v1/device_pb.js";
import { type File as FileInfo, FileSchema, Files } from "../gen/stentor/v1/api_pb.js";
import { FileKind } from "../gen/stentor/v1/event_pb.js";
import { randomBytes } from "../numbers.js";
import { CONTENT, seal, THUMBNAIL, unseal } from "./cipher.js";
import { isEncrypted } from "./driver.js";
import { ENCRYPTED } from "./link.js";
import { pictureOf } from "./picture.js";

const MAX_THUMBNAIL_BYTES = 1 << 20;
const PICTURE = /^image\/(jpeg|png|webp|gif)$/;
/** Not every reader can decode these, so they are pictures only with a thumbnail. */
const HEIF = /^image\/(hei[cf]|avif)$/;
/** A `blob:` address has the page's origin, so a sender's type such as HTML or SVG could run scripts there. */
const HARMLESS = /^(image\/(jpeg|png|webp|gif)|(audio|video)\/[a-z0-9.-]+)$/;

interface Prepared {
  bytes: Blob;
  file: FileInfo;
  /** Of its upload. */
  id?: string;
}

/** Unfinished uploads by their content. One resumes only with the same ciphertext, so no key encrypts twice. */
const unfinished = new WeakMap<Blob, Prepared>();

export async function uploadEncrypted(
  client: FileClient,
  conversation: string,
  content: Blob,
  options: UploadOptions,
): Promise<FileInfo> {
  const before = unfinished.get(content);
  const resumes = !!options.resume && before?.id === options.resume;
  if (options.resume && !resumes) removeUpload(client, conversation, options.resume).catch(() => {});
  const prepared = resumes ? before : await prepare(content, options);
  unfinished.set(content, prepared);
  const { signal, retryMs, onRetry, onProgress } = options;
  const opaque: UploadOptions = {
    ...{ signal, retryMs, onRetry, name: "encrypted", kind: FileKind.UNSPECIFIED, resume: prepared.id },
    onCreated: (id) => {
      prepared.id = id;
      options.onCreated?.(id);
    },
    onProgress: (bytes, total) => onProgress?.(Math.floor((bytes / total) * content.size), content.size),
  };
  const addKey = (id: string): Promise<unknown> =>
    client.call(Driver.method.addFile, { conversation, file: { ...prepared.file, id } });
  const file = await uploadBytes(client, conversation, new Blob([prepared.bytes], { type: ENCRYPTED }), opaque, addKey);
  unfinished.delete(content);
  return file;
}

async function prepare(content: Blob, options: UploadOptions): Promise<Prepared> {
  const contentType = content.type.split(";")[0] || "application/octet-stream";
  let kind = options.kind ?? kindOf(contentType);
  const picture = kind === FileKind.PICTURE || kind === FileKind.STICKER ? await pictureOf(content) : undefined;
  const small = [picture?.thumbnail, options.thumbnail].find((it) => it?.size && it.size <= MAX_THUMBNAIL_BYTES);
  if (HEIF.test(contentType) && !small) kind = FileKind.UNSPECIFIED;
  const sent = options.kind === FileKind.UNSPECIFIED ? content : await withoutLocation(content);
  const secret = randomBytes(32);
  const thumbnail = small && (await seal(secret, THUMBNAIL, await withoutLocation(small)));
  const { bytes, digest } = await seal(secret, CONTENT, sent, options.signal);
  const file = create(FileSchema, {
    ...{ name: nameOf(content, options), contentType, size: BigInt(content.size), kind, waveform: options.waveform },
    width: picture?.width ?? options.width,
    height: picture?.height ?? options.height,
    durationMs: BigInt(Math.round(options.durationMs ?? 0)),
    hasThumbnail: !!thumbnail,
    key: { secret, digest, thumbnailBytes: BigInt(thumbnail?.bytes.size ?? 0), thumbnailDigest: thumbnail?.digest },
  });
  return { file, bytes: new Blob(thumbnail ? [thumbnail.bytes, bytes] : [bytes]) };
}

function kindOf(contentType: string): FileKind {
  if (PICTURE.test(contentType) || HEIF.test(contentType)) return FileKind.PICTURE;
  if (contentType.startsWith("video/")) return FileKind.VIDEO;
  return contentType.startsWith("audio/") ? FileKind.AUDIO : FileKind.UNSPECIFIED;
}

/** Downloads and decrypts the content or the thumbnail of a file whose description has a key. */
export async function downloadEncrypted(
  client: FileClient,
  conversation: string,
  { id, key, contentType }: FileInfo,
  part: "content" | "thumbnail",
  options: TransferOptions = {},
): Promise<Blob> {
  const [start, isContent] = [Number(key?.thumbnailBytes), part === "content"];
  if (!key || (!isContent && !start)) throw failure("UNKNOWN_FILE", `the file has no encrypted ${part}`);
  if (start > 2 * MAX_THUMBNAIL_BYTES) throw failure("DAMAGED", "the file's thumbnail is too large");
  const transfer = new Transfer(client, options);
  const headers: Record<string, string> = isContent ? {} : { range: `bytes=0-${start - 1}` };
  const { body } = await transfer.retry(() => transfer.request("GET", pathOf(conversation, id), { headers }));
  if (isContent) {
    const plain = await unseal(key.secret, CONTENT, { bytes: body.slice(start), digest: key.digest }, options.signal);
    return plain.slice(0, plain.size, HARMLESS.test(contentType) ? contentType : "application/octet-stream");
  }
  const plain = await unseal(key.secret, THUMBNAIL, { bytes: body.slice(0, start), digest: key.thumbnailDigest });
  const isPng = new Uint8Array(await plain.slice(0, 1).arrayBuffer())[0] === 0x89;
  return plain.slice(0, plain.size, isPng ? "image/png" : "image/jpeg");
}

/** Makes a file an unsent upload of another conversation. If only one of the two is encrypted, the bytes pass this device. */
export async function copyFile(client: FileClient, from: string, id: string, to: string): Promise<FileInfo> {
  const [file] = (await client.call(Files.method.get, { conversation: from, ids: [id] })).files;
  if (!file) throw failure("UNKNOWN_FILE", "there is no such file");
  if (!!file.key === (await isEncrypted(client, to))) {
    try {
      return await client.call(Files.method.copy, { conversation: from, id, toConversation: to });
    } catch (error) {
      if ((error as StentorError).reason !== "ENCRYPTION_REQUIRED") throw error;
    }
  }
  const content = new Blob([await downloadFile(client, from, id)], { type: file.contentType });
  const { name, kind, width, height, waveform } = file;
  const hasPoster = file.hasThumbnail && (kind === FileKind.VIDEO || HEIF.test(file.contentType));
  const thumbnail = hasPoster ? await posterOf(client, from, file) : undefined;
  const described = { name, kind, width, height, thumbnail, durationMs: Number(file.durationMs) };
  return uploadFile(client, to, content, { ...described, waveform: waveform.length ? waveform : undefined });
}

async function posterOf(client: FileClient, conversation: string, file: FileInfo): Promise<Blob> {
  if (file.key) return downloadEncrypted(client, conversation, file, "thumbnail");
  const transfer = new Transfer(client, {});
  return (await transfer.retry(() => transfer.request("GET", `${pathOf(conversation, file.id)}/thumbnail`))).body;
}
