// Files in the chat: attaching, showing, recording, stickers and locations. The microphone and the camera are Chromium's fakes.

import { expect, type Locator } from "@playwright/test";
import { group, type Tab, test } from "./support/chat.js";
import {
  attach,
  blinking,
  downloaded,
  drawn,
  loaded,
  pick,
  plain,
  SECRET,
  transfer,
  turned,
  wave,
} from "./support/media.js";
import { expectAccessible, PHONE, screenshot } from "./support/pages.js";

/** Keeps every stream that the page gets. */
const WATCH_STREAMS = `window.streams = [];
  const get = navigator.mediaDevices?.getUserMedia.bind(navigator.mediaDevices);
  if (get) navigator.mediaDevices.getUserMedia = async (wanted) => {
    const stream = await get(wanted);
    streams.push(stream);
    await window.answered;
    return stream;
  };`;

const liveTracks = (tab: Tab): Promise<number> =>
  tab.page.evaluate(
    "streams.flatMap((stream) => stream.getTracks()).filter((track) => track.readyState === 'live').length",
  );
const tray = (tab: Tab): Locator => tab.page.getByRole("region", { name: "Attachments" });
const timeOf = (player: Locator): Promise<number> => player.evaluate((media: HTMLMediaElement) => media.currentTime);

test("a photo arrives upright, without its position, and in a reserved space", async ({ visit }) => {
  const [ann, bob] = [await visit("ansel", { more: "with=berenice" }), await visit("berenice", { more: "with=ansel" })];
  const photo = turned(await drawn(ann.page, "tower.jpg", 1200, 800));
  let release = (): void => {};
  const released = new Promise<void>((resolve) => (release = resolve));
  await bob.page.route("**/files/**", (route) => released.then(() => route.continue()));
  await pick(ann, photo);
  await ann.say("From the top");
  const tile = bob.button("Photo: tower.jpg");
  await expect(tile.locator("img.blurred")).toBeVisible();
  const before = await bob.message("From the top").boundingBox();
  release();
  expect(
    await (await loaded(tile)).evaluate((image: HTMLImageElement) => image.naturalHeight / image.naturalWidth),
  ).toBeCloseTo(1.5, 1);
  expect(await bob.message("From the top").boundingBox()).toEqual(before);
  await tile.click();
  expect(
    (await downloaded(bob.page, bob.page.getByRole("link", { name: "Download tower.jpg" }))).bytes.includes(SECRET),
  ).toBe(false);
  await bob.page.keyboard.press("Escape");
  await expect(tile).toBeFocused();

  await pick(ann, { ...photo, name: "original.jpg" });
  await ann.page.getByLabel("Send as file").check();
  await ann.button("Send").click();
  expect(
    (await downloaded(bob.page, bob.page.getByRole("link", { name: "Download original.jpg" }))).bytes.equals(
      photo.buffer,
    ),
  ).toBe(true);

  await ann.act("From the top", "Edit");
  await ann.say("From the very top");
  await loaded(bob.message("From the very top"));
  await ann.act("From the very top", "Delete");
  await ann.button("Delete for everybody").click();
  await expect(tile).toBeHidden();
});

test("an album opens in the viewer and in the details, and a failed picture is loaded again", async ({ visit }) => {
  const ann = await visit("dorothea", { more: "with=edward" });
  const photos = await Promise.all([1, 2, 3].map((at) => drawn(ann.page, `hill-${at}.png`, 1600, 1000, 40 * at - 40)));
  await pick(ann, ...photos, plain("Route and timetable.pdf", "%PDF-1.4", "application/pdf"));
  await ann.box.fill("Saturday’s walk");
  await expect(tray(ann).getByRole("progressbar")).toHaveCount(0);
  await expectAccessible(ann.page);
  await screenshot(ann.page, "media-tray");
  await ann.box.press("Enter");
  await loaded(ann.button("Photo: hill-3.png"));
  await ann.button("Photo: hill-1.png").click();
  const viewer = ann.page.getByRole("dialog", { name: "Photos and videos" });
  await ann.page.keyboard.press("ArrowRight");
  await expect(viewer).toContainText("2 of 3");
  const picture = await loaded(viewer);
  const width = (await picture.boundingBox())?.width ?? 0;
  await screenshot(ann.page, "media-viewer");
  await ann.page.keyboard.press("+");
  await expect.poll(async () => (await picture.boundingBox())?.width).toBeCloseTo(1.5 * width, 0);
  await ann.page.keyboard.press("0");
  await ann.page.mouse.move(800, 400);
  await ann.page.mouse.down();
  await ann.page.mouse.move(500, 410);
  await ann.page.mouse.up();
  await expect(viewer).toContainText("3 of 3");
  await expectAccessible(ann.page);
  await ann.page.keyboard.press("Escape");
  await ann.button("Details").click();
  await ann.page.getByText("Media and files").click();
  await expect(ann.page.locator(".gallery .tile")).toHaveCount(3);
  await loaded(ann.page.locator(".gallery"));
  await screenshot(ann.page, "media-album");
  await ann.button("Files").click();
  await expect(ann.page.locator(".gallery").getByRole("link")).toHaveText(/Route and timetable/);

  await ann.page.route("**/files/**", (route) => route.abort());
  await ann.page.reload();
  await ann.button("Photo: hill-1.png Could not be loaded.").click();
  await expect(viewer.getByRole("alert")).toBeVisible();
  await ann.page.unroute("**/files/**");
  await viewer.getByRole("button", { name: "Try again" }).click();
  await loaded(viewer);
});

test("damaged pictures, HTML, SVG and hostile names are plain files", async ({ visit }) => {
  const ann = await visit("mallory", { more: "with=trent" });
  const script = "<script>localStorage.ran = 1</script>";
  await pick(
    ann,
    plain("broken.jpg", "\xff\xd8\xff not a photo", "image/jpeg"),
    plain("page.html", script, "text/html"),
    plain("drawing.svg", `<svg xmlns="http://www.w3.org/2000/svg">${script}</svg>`, "image/svg+xml"),
    plain("<img src=x onerror=alert(1)>.txt", "markup"),
    plain("holiday\u202egpj.exe", "reversed"),
    plain("../../passwd", "path"),
    plain(`${"长".repeat(200)}.txt`, "long"),
    plain("empty.txt", ""),
    plain("line\nbreak.txt", "control"),
  );
  await ann.button("Send").click();
  const links = ann.list.getByRole("link");
  await expect(links).toHaveCount(9);
  await expect(ann.list.locator("img")).toHaveCount(0);
  await expect(links.nth(3)).toContainText("<img src=x onerror=alert(1)>.txt");
  await expect(links.nth(4)).toContainText("holiday\ufffdgpj.exe");
  await expect(links.nth(6).getByText(".txt")).toBeInViewport({ ratio: 0.9 });
  expect((await downloaded(ann.page, links.nth(5))).name).not.toContain("/");
  expect((await downloaded(ann.page, links.nth(7))).bytes).toHaveLength(0);
  for (const at of [1, 2]) {
    const address = (await links.nth(at).getAttribute("href")) ?? "";
    await Promise.all([ann.page.waitForEvent("download"), ann.page.evaluate((to) => location.assign(to), address)]);
  }
  expect(await ann.page.evaluate(() => localStorage.ran)).toBeUndefined();
  await screenshot(ann.page, "media-names");
});

test("a message waits for its files while the user is elsewhere, and is never lost silently", async ({
  cluster,
  visit,
}) => {
  await Promise.all([group(cluster, "reports", "ursula"), group(cluster, "lunch", "ursula")]);
  const ann = await visit("ursula", { more: "open=reports" });
  let answer: (goesOn: boolean) => void = () => {};
  let answered = Promise.resolve(true);
  const hold = (): unknown => (answered = new Promise((resolve) => (answer = resolve)));
  await ann.page.route("**/files", async (route) =>
    (await answered)
      ? route.continue()
      : route.fulfill({ status: 429, headers: { "stentor-reason": "STORAGE_QUOTA" } }),
  );
  hold();
  expect(await transfer(ann.box, "paste", "cells.txt", ["text/plain", "text/html"])).toBe(false);
  await transfer(ann.box, "paste", "pasted.txt");
  await transfer(ann.list, "dragover", "dropped.txt");
  await expect(ann.page.getByText("Drop files to attach them")).toBeVisible();
  await transfer(ann.list, "drop", "dropped.txt");
  await pick(ann, plain("unwanted.txt", "no"));
  await ann.button("Remove unwanted.txt").click();
  await expect(tray(ann).getByRole("listitem")).toHaveText([/pasted.txt/, /dropped.txt/]);
  await ann.say("Both reports");
  await expect(ann.message("Both reports").getByRole("progressbar")).toHaveCount(2);
  await ann.room("lunch").click();
  await ann.say("Meanwhile");
  answer(false);
  await expect(ann.page.getByText("A file was not sent to reports. There is no storage space left.")).toBeVisible();
  await ann.room("reports").click();
  await expect(ann.button("Try again")).toHaveCount(2);
  await screenshot(ann.page, "media-failed");
  hold();
  for (const _ of [1, 2]) await ann.button("Try again").first().click();
  await ann.room("lunch").click();
  answer(true);
  await expect(ann.room("reports")).toContainText("2 files · Both reports");
  await expect(ann.list.getByRole("link")).toHaveCount(0);

  hold();
  await pick(ann, plain("late.txt", "late"));
  await ann.say("A caption to keep");
  const warnings: string[] = [];
  ann.page.on("dialog", (dialog) => warnings.push(dialog.type()) && dialog.accept());
  await ann.page.reload();
  expect(warnings).toEqual(["beforeunload"]);
  await expect(ann.page.getByText("A file was not sent, because the page was reloaded")).toBeVisible();
  await ann.room("lunch").click();
  await expect(ann.box).toHaveValue("A caption to keep");
  answer(true);
  await pick(ann, ...Array.from({ length: 11 }, (_, at) => plain(`${at}.txt`, "one of many")));
  await ann.box.press("Enter");
  await expect(ann.list.getByRole("link")).toHaveCount(11);
  await expect(ann.message("A caption to keep").getByRole("link")).toHaveCount(10);

  await ann.act("Meanwhile", "Open thread");
  await pick(ann, plain("in-thread.txt", "reply"));
  await ann.page.getByRole("textbox", { name: "Reply in thread" }).press("Enter");
  await expect(ann.page.getByRole("region", { name: "Replies" }).getByRole("link")).toHaveText(/in-thread/);
  await expect(ann.list.getByRole("link")).toHaveCount(11);
});

test("voice and video are recorded and played, and the devices are always released", async ({ cluster, visit }) => {
  await Promise.all([group(cluster, "studio", "vera", "walt"), group(cluster, "hallway", "vera")]);
  const ann = await visit("vera", {
    more: "open=studio",
    permissions: ["microphone", "camera"],
    script: WATCH_STREAMS,
  });
  const bob = await visit("walt", { more: "open=studio", viewport: PHONE, colorScheme: "dark" });
  await bob.button("Record a voice message").click();
  await expect(bob.page.getByRole("alert")).toContainText("The microphone is blocked");
  await bob.button("Cancel").click();

  // Cancelled while the browser asks for permission.
  await ann.page.evaluate("void (window.answered = new Promise((resolve) => (window.answer = resolve)))");
  await ann.button("Record a voice message").click();
  await expect.poll(() => liveTracks(ann)).toBe(1);
  await ann.button("Cancel").click();
  await ann.page.evaluate("answer()");
  await expect.poll(() => liveTracks(ann)).toBe(0);

  await ann.button("Record a voice message").click();
  await expect(ann.page.getByRole("timer")).not.toHaveText(/0:0[01]/);
  await screenshot(ann.page, "media-recording");
  await ann.room("hallway").click();
  await expect.poll(() => liveTracks(ann)).toBe(0);
  await ann.room("studio").click();
  await ann.button("Play").click();
  await expect.poll(() => timeOf(ann.page.locator(".recorder audio"))).toBeGreaterThan(0);
  await ann.button("Send the recording").click();
  const voice = bob.page.getByRole("group", { name: "Voice message" });
  await expect(voice).toContainText(/0:0[2-9]|0:[1-5]\d/);
  expect(
    await voice.locator(".bars > span").evaluateAll((bars) => new Set(bars.map((bar) => bar.clientHeight)).size),
  ).toBeGreaterThan(1);

  await pick(ann, wave("interview.wav", 60));
  await ann.button("Send").click();
  const sound = bob.page.getByRole("group", { name: "interview.wav" });
  await sound.getByRole("slider").fill("30000");
  await sound.getByRole("button", { name: "Play" }).click();
  await expect(sound).toContainText(/0:3[1-9] \/ 1:00/);
  await voice.getByRole("button", { name: "Speed" }).click();
  await voice.getByRole("button", { name: "Play" }).click();
  await expect(sound.getByRole("button", { name: "Play" })).toBeVisible();
  await expect(voice.locator("audio")).toHaveJSProperty("playbackRate", 1.5);
  await expect.poll(() => voice.locator("audio").evaluate((audio: HTMLAudioElement) => audio.played.length)).toBe(1);

  await attach(ann, "Video message");
  await expect(ann.page.getByRole("timer")).not.toHaveText(/0:0[01]/);
  await screenshot(ann.page, "media-camera");
  await ann.button("Send the recording").click();
  const poster = bob.page.getByRole("button", { name: /^Video: / });
  await loaded(poster);
  expect(await liveTracks(ann)).toBe(0);
  await expectAccessible(bob.page);
  await bob.page.emulateMedia({ colorScheme: "dark" });
  await screenshot(bob.page, "media-phone");
  await poster.click();
  const video = bob.list.locator("video");
  await expect
    .poll(() => video.evaluate(({ duration, played }: HTMLVideoElement) => duration < 60 && played.length > 0))
    .toBe(true);
});

test("stickers and GIFs are kept on the server, outside the list", async ({ cluster, visit }) => {
  await group(cluster, "fun", "stella", "gus");
  const [ann, bob] = [await visit("stella", { more: "open=fun" }), await visit("gus", { more: "open=fun" })];
  await ann.button("Stickers and GIFs").click();
  await ann.button("Sticker: Thanks!").click();
  await loaded(bob.list.getByRole("img", { name: "Sticker: Thanks!" }));
  await ann.button("Stickers and GIFs").click();
  const [chooser] = await Promise.all([
    ann.page.waitForEvent("filechooser"),
    ann.button("Add a sticker or GIF").click(),
  ]);
  await chooser.setFiles([blinking("blink.gif"), await drawn(ann.page, "hills.png", 600, 600)]);
  await loaded(ann.button("Sticker: hills"));
  await expectAccessible(ann.page);
  await screenshot(ann.page, "media-stickers");
  await ann.button("GIF: blink.gif").click();
  const gif = bob.list.getByRole("button", { name: "GIF: blink.gif" });
  await expect(await loaded(gif)).not.toHaveAttribute("src", /thumbnail/);
  await bob.page.emulateMedia({ reducedMotion: "reduce" });
  await expect(gif.locator("img[src*=thumbnail]")).toBeVisible();

  await bob.list.getByRole("button", { name: "Message actions" }).last().click();
  await bob.button("Add to my stickers").click();
  await expect(bob.page.getByText("Added to your stickers.")).toBeVisible();
  await bob.page.reload();
  await bob.button("Stickers and GIFs").click();
  await bob.button("Edit").click();
  await expect(bob.page.locator(".rooms button")).toHaveCount(1);
  await bob.button("Remove blink.gif").click();
  await expect(bob.page.getByRole("dialog").getByRole("button", { name: "GIF: blink.gif" })).toBeHidden();
  await cluster.run("message", "sticker", "fun", "cats/7", "🐱", "--user=gus");
  await expect(ann.texts.last()).toHaveText("🐱");
  await bob.page.keyboard.press("Escape");
  await bob.button("Archived").click();
  await expect(bob.page.locator(".rooms button")).toHaveCount(0);
});

test("locations are typed or live, and ask no other host", async ({ visit }) => {
  const geolocation = { latitude: 51.5, longitude: -0.12 };
  const ann = await visit("lena", { more: "with=marco", permissions: ["geolocation"], geolocation });
  const bob = await visit("marco", { more: "with=lena", locale: "zh-CN", viewport: PHONE });
  const hosts = new Set<string>();
  for (const { page } of [ann, bob]) page.on("request", (request) => hosts.add(new URL(request.url()).hostname));
  await attach(ann, "Location");
  await ann.page.getByLabel("Latitude, longitude").fill("91, 2");
  await ann.button("Send a location").click();
  await expect(ann.page.getByRole("alert")).toContainText("in degrees");
  await ann.page.getByLabel("Latitude, longitude").fill("48.8584, 2.2945");
  await ann.page.getByLabel("Name (optional)").fill("Eiffel Tower");
  await ann.button("Send a location").click();
  await expect(bob.page.getByRole("link", { name: "Eiffel Tower" })).toHaveAttribute(
    "href",
    /mlat=48.8584&mlon=2.2945/,
  );

  await ann.page.clock.install();
  await attach(ann, "Location");
  await ann.button("Use my current position").click();
  await ann.page.getByLabel("Share live for").selectOption({ index: 1 });
  await screenshot(ann.page, "media-location");
  await ann.button("Send a location").click();
  await expect(ann.button("Stop sharing")).toBeVisible();
  await ann.page.context().setGeolocation({ latitude: 51.6, longitude: -0.12 });
  await expect(async () => {
    await ann.page.clock.fastForward(15_000);
    await expect(bob.page.getByText("51.60000, -0.12000")).toBeVisible({ timeout: 3_000 });
  }).toPass();
  await screenshot(bob.page, "media-chinese");
  await ann.button("Stop sharing").click();
  await expect(bob.page.getByText("实时共享已结束")).toBeVisible();
  expect([...hosts].filter((host) => host && host !== new URL(ann.page.url()).hostname)).toEqual([]);
});
