// Draws and reads QR codes. The page loads this module on demand.

import encode from "qr";
import decode from "qr/decode.js";

/** Frames are scaled down to this, so that reading one does not stall the page. */
const MAX_SIDE = 720;

/** The dark modules as an SVG path, in a square that includes the quiet zone. */
export function draw(text: string): { path: string; size: number } {
  const rows = encode(text, "raw", { border: 4 });
  const squares = rows.flatMap((row, y) => row.map((isDark, x) => (isDark ? `M${x} ${y}h1v1h-1z` : "")));
  return { path: squares.join(""), size: rows.length };
}

/** The text of the code that a video shows now, if there is one. */
export function read(video: HTMLVideoElement): string | undefined {
  if (!video.videoWidth) return undefined;
  const scale = Math.min(1, MAX_SIDE / Math.max(video.videoWidth, video.videoHeight));
  const [width, height] = [Math.ceil(video.videoWidth * scale), Math.ceil(video.videoHeight * scale)];
  const canvas = new OffscreenCanvas(width, height).getContext("2d", { willReadFrequently: true });
  canvas?.drawImage(video, 0, 0, width, height);
  try {
    return canvas ? decode(canvas.getImageData(0, 0, width, height)) : undefined;
  } catch {
    return undefined;
  }
}
