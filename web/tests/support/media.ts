// Files for tests of the chat, and the ways to attach them.

import { expect, type Locator, type Page } from "@playwright/test";
import type { Tab } from "./chat.js";

export interface Picked {
  name: string;
  mimeType: string;
  buffer: Buffer;
}

/** Stands in the EXIF data of a photo, where its GPS position would be. */
export const SECRET = "48.8584N 2.2945E";

/** A landscape: blue sky above, green ground below. */
export async function drawn(page: Page, name: string, width: number, height: number, hue = 0): Promise<Picked> {
  const mimeType = name.endsWith(".png") ? "image/png" : "image/jpeg";
  const address = await page.evaluate(
    ({ width, height, hue, mimeType }) => {
      const canvas = Object.assign(document.createElement("canvas"), { width, height });
      const context = canvas.getContext("2d") as CanvasRenderingContext2D;
      const ellipse = (colour: string, x: number, y: number, across: number, down: number): void => {
        context.fillStyle = colour;
        context.beginPath();
        context.ellipse(x * width, y * height, across * width, down * height, 0, 0, 7);
        context.fill();
      };
      ellipse(`hsl(${210 + hue} 80% 65%)`, 0.5, 0.5, 1, 1);
      ellipse("gold", 0.75, 0.28, 0.08, (0.08 * width) / height);
      ellipse(`hsl(${120 + hue} 45% 45%)`, 0.2, 1, 0.6, 0.45);
      ellipse(`hsl(${130 + hue} 50% 33%)`, 0.8, 1.1, 0.7, 0.45);
      return canvas.toDataURL(mimeType);
    },
    { width, height, hue, mimeType },
  );
  return { name, mimeType, buffer: Buffer.from(address.split(",")[1] ?? "", "base64") };
}

/** The same JPEG with EXIF data that turns it clockwise by 90°, and that contains `SECRET`. */
export function turned({ buffer, ...rest }: Picked): Picked {
  const orientation = Buffer.from("4d4d002a00000008000101120003000000010006000000000000", "hex");
  const exif = Buffer.concat([Buffer.from("Exif\0\0"), orientation, Buffer.from(SECRET)]);
  const marker = Buffer.from([0xff, 0xe1, 0, exif.length + 2]);
  return { ...rest, buffer: Buffer.concat([buffer.subarray(0, 2), marker, exif, buffer.subarray(2)]) };
}

/** One pixel that changes between red and blue. */
export function blinking(name: string): Picked {
  const frame = (data: string): string => `21f90400320000002c0000000001000100000202${data}0100`;
  const hex = `47494638396101000100800000ff00000000ff21ff0b4e45545343415045322e300301000000${frame("44")}${frame("4c")}3b`;
  return { name, mimeType: "image/gif", buffer: Buffer.from(hex, "hex") };
}

/** Silence of 8 kHz and 8 bits. */
export function wave(name: string, seconds: number): Picked {
  const header = Buffer.from(
    "524946460000000057415645666d74201000000001000100401f0000401f0000010008006461746100000000",
    "hex",
  );
  header.writeUInt32LE(36 + 8_000 * seconds, 4);
  header.writeUInt32LE(8_000 * seconds, 40);
  return { name, mimeType: "audio/wav", buffer: Buffer.concat([header, Buffer.alloc(8_000 * seconds, 128)]) };
}

export function plain(name: string, content: string, mimeType = "text/plain"): Picked {
  return { name, mimeType, buffer: Buffer.from(content) };
}

export async function attach(tab: Tab, what: string): Promise<void> {
  await tab.button("Attach").last().click();
  await tab.page.getByRole("dialog").getByRole("button", { name: what }).click();
}

export async function pick(tab: Tab, ...files: Picked[]): Promise<void> {
  const [chooser] = await Promise.all([tab.page.waitForEvent("filechooser"), attach(tab, "Photos or files")]);
  await chooser.setFiles(files);
}

/** Pastes or drags a text file, together with these other flavours. Returns whether the page took the event. */
export function transfer(target: Locator, type: string, name: string, flavours: string[] = []): Promise<boolean> {
  return target.evaluate(
    (element, { type, name, flavours }) => {
      const data = new DataTransfer();
      data.items.add(new File(["content"], name, { type: "text/plain" }));
      for (const flavour of flavours) data.setData(flavour, "cell");
      const init = { bubbles: true, cancelable: true, clipboardData: data, dataTransfer: data };
      return !element.dispatchEvent(type === "paste" ? new ClipboardEvent(type, init) : new DragEvent(type, init));
    },
    { type, name, flavours },
  );
}

/** Waits until the gateway's picture is shown inside an element, and returns it. */
export async function loaded(around: Locator): Promise<Locator> {
  const picture = around.locator("img[src*='/files/']").first();
  await expect.poll(() => picture.evaluate((image: HTMLImageElement) => image.naturalWidth)).toBeGreaterThan(0);
  return picture;
}

export async function downloaded(page: Page, link: Locator): Promise<{ name: string; bytes: Buffer }> {
  const [download] = await Promise.all([page.waitForEvent("download"), link.click()]);
  const bytes = Buffer.concat(await (await download.createReadStream()).toArray());
  return { name: download.suggestedFilename(), bytes };
}
