// What happens to a file before its upload: photos lose their metadata, and videos get a poster.

import { FileKind, type UploadOptions, withoutLocation } from "@stentor/client";

export interface Prepared extends Pick<UploadOptions, "width" | "height" | "durationMs" | "waveform" | "thumbnail"> {
  content: Blob;
  name: string;
  kind: FileKind;
}

/** A bound on the area keeps a long screenshot legible. */
const PHOTO_PIXELS = 2560 * 1920;
/** A picture without metadata is sent unchanged up to this size. */
const UNCHANGED_BYTES = 2 << 20;
const MAX_PHOTO_BYTES = 100 << 20;
const STICKER_PIXELS = 512 * 512;
const POSTER_PIXELS = 960 * 540;
const PROBE_MS = 10_000;
/** The markers of EXIF, XMP and IPTC in JPEG, PNG and WebP. A match by chance only causes a re-encoding. */
const METADATA = /Exif\0|eXIf|EXIF|ns\.adobe\.com|Raw profile type|Photoshop 3/;
const SERVED = /^image\/(jpeg|png|webp)$/;

export function isMedia({ type }: Blob): boolean {
  return /^(image|video)\//.test(type) && !type.includes("svg");
}

export function asPlainFile(file: File): Prepared {
  return { content: file, name: file.name, kind: FileKind.UNSPECIFIED };
}

/** What the browser cannot decode becomes a plain file. The user has not asked for that, so a photo still loses its location. */
export async function prepare(file: File): Promise<Prepared> {
  try {
    if (file.type.startsWith("audio/") || file.type.startsWith("video/")) return await probe(file);
    if (isMedia(file)) return await picture(file, FileKind.PICTURE);
  } catch {
    // The tray shows it as a plain file.
  }
  return { ...asPlainFile(file), content: await withoutLocation(file) };
}

/** Rejects if it is no picture. A GIF stays as it is. */
export async function picture(file: File, kind: FileKind.PICTURE | FileKind.STICKER): Promise<Prepared> {
  if (file.size > MAX_PHOTO_BYTES) throw new Error("the picture is too large");
  const bitmap = await createImageBitmap(file, { imageOrientation: "from-image" });
  try {
    const { name } = file;
    if (file.type === "image/gif") return { content: file, name, kind: FileKind.PICTURE };
    const most = kind === FileKind.STICKER ? STICKER_PIXELS : PHOTO_PIXELS;
    const bytes = new TextDecoder("latin1").decode(await file.slice(0, 8 * UNCHANGED_BYTES).arrayBuffer());
    const isAnimated = /acTL|ANIM/.test(bytes.slice(0, 256)) && bytes.length === file.size;
    const isSmall = file.size <= UNCHANGED_BYTES && bitmap.width * bitmap.height <= 4 * most;
    if (SERVED.test(file.type) && (isSmall || isAnimated) && !METADATA.test(bytes))
      return { content: file, name, kind };
    // Only these are sure to have no transparency.
    const type = /jpeg|hei[cf]/.test(file.type) ? "image/jpeg" : "image/png";
    const content = await encode(bitmap, bitmap.width, bitmap.height, most, type);
    const renamed = `${name.replace(/\.\w+$/, "")}.${type === "image/png" ? "png" : "jpg"}`;
    return { content, name: type === file.type ? name : renamed, kind };
  } finally {
    bitmap.close();
  }
}

function encode(source: CanvasImageSource, width: number, height: number, most: number, type: string): Promise<Blob> {
  const scale = Math.min(1, Math.sqrt(most / (width * height)));
  const canvas = new OffscreenCanvas(Math.ceil(width * scale), Math.ceil(height * scale));
  const context = canvas.getContext("2d") as OffscreenCanvasRenderingContext2D;
  context.imageSmoothingQuality = "high";
  context.drawImage(source, 0, 0, canvas.width, canvas.height);
  return canvas.convertToBlob({ type, quality: 0.87 });
}

/** Duration, dimensions and poster of a video or a sound. */
export async function probe(file: File): Promise<Prepared> {
  const video = Object.assign(document.createElement("video"), { muted: true, preload: "auto" });
  const event = (name: string): Promise<unknown> =>
    new Promise((resolve, reject) => {
      video.addEventListener(name, resolve, { once: true });
      video.onerror = reject;
      setTimeout(reject, PROBE_MS);
    });
  const seek = (seconds: number): Promise<unknown> => {
    video.currentTime = seconds;
    return event("seeked");
  };
  const address = URL.createObjectURL(file);
  try {
    video.src = address;
    await event("loadedmetadata");
    // A recorded WebM has no duration until its end is found.
    if (video.duration === Infinity) await seek(Number.MAX_SAFE_INTEGER);
    const { videoWidth: width, videoHeight: height, duration } = video;
    const known = { content: file, name: file.name, durationMs: Number.isFinite(duration) ? duration * 1_000 : 0 };
    if (!width) return { ...known, kind: file.type.startsWith("audio/") ? FileKind.AUDIO : FileKind.VIDEO };
    const thumbnail = await seek(Math.min(known.durationMs / 2_000, 1))
      .then(() => encode(video, width, height, POSTER_PIXELS, "image/jpeg"))
      .catch(() => undefined);
    return { ...known, kind: FileKind.VIDEO, width, height, thumbnail };
  } finally {
    video.removeAttribute("src");
    video.load();
    URL.revokeObjectURL(address);
  }
}
