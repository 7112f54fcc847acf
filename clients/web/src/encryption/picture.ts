// Dimensions and a thumbnail of a picture, which the gateway cannot make of an encrypted one.

const LONGEST = { "image/jpeg": 800, "image/png": 512 };

export interface Picture {
  width: number;
  height: number;
  thumbnail: Blob;
}

/** Undefined if it is no picture, or where nothing decodes pictures, as in Node. */
export async function pictureOf(content: Blob): Promise<Picture | undefined> {
  try {
    const bitmap = await createImageBitmap(content);
    const { width, height } = bitmap;
    const draw = (longest: number): OffscreenCanvasRenderingContext2D => {
      const scale = Math.min(longest / Math.max(width, height), 1);
      const canvas = new OffscreenCanvas(
        Math.max(Math.round(width * scale), 1),
        Math.max(Math.round(height * scale), 1),
      );
      const context = canvas.getContext("2d") as OffscreenCanvasRenderingContext2D;
      context.imageSmoothingQuality = "high";
      context.drawImage(bitmap, 0, 0, canvas.width, canvas.height);
      return context;
    };
    const large = draw(LONGEST["image/jpeg"]);
    const { data } = large.getImageData(0, 0, large.canvas.width, large.canvas.height);
    const type = data.some((value, at) => at % 4 === 3 && value < 255) ? "image/png" : "image/jpeg";
    const { canvas } = type === "image/png" ? draw(LONGEST[type]) : large;
    bitmap.close();
    return { width, height, thumbnail: await canvas.convertToBlob({ type, quality: 0.8 }) };
  } catch {
    return undefined;
  }
}
