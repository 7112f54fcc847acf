// Device passwords in the chat's settings, tried by an XMPP sign-in.

import { expect, type Page } from "@playwright/test";
import { test } from "./support/chat.js";
import { Cluster } from "./support/cluster.js";
import { expectAccessible } from "./support/pages.js";

/** Signs in over a WebSocket, and returns the name of SASL's last element. */
function signIn(page: Page, url: string, jid: string, password: string): Promise<string> {
  return page.evaluate(
    ({ url, jid, password }) =>
      new Promise<string>((resolve) => {
        const [socket, [user, domain]] = [new WebSocket(url, "xmpp"), jid.split("@")];
        const plain = btoa(`\0${user}\0${password}`);
        socket.onopen = () =>
          socket.send(`<open xmlns='urn:ietf:params:xml:ns:xmpp-framing' to='${domain}' version='1.0'/>`);
        socket.onclose = () => resolve("closed");
        socket.onmessage = ({ data }) => {
          if (data.includes("PLAIN"))
            socket.send(`<auth xmlns='urn:ietf:params:xml:ns:xmpp-sasl' mechanism='PLAIN'>${plain}</auth>`);
          const outcome = /^<(success|failure)/.exec(data)?.[1];
          if (!outcome) return;
          resolve(outcome);
          socket.close();
        };
      }),
    { url, jid, password },
  );
}

let cluster: Cluster;

test.beforeAll(async () => {
  cluster = await Cluster.up({ shards: 2, flags: ["--xmpp"] });
});

test.afterAll(() => cluster.down());

async function openSettings(page: Page, token: string): Promise<void> {
  await page.goto(`${cluster.url()}/chat/#token=${token}`);
  await page.getByRole("button", { name: "Settings" }).click();
  await expect(page.getByText(/Connected to/)).toBeVisible();
}

test("a password is shown once, signs in, and ends with its device", async ({ newBrowser }) => {
  const page = await (await newBrowser()).newPage();
  await openSettings(page, await cluster.token("Zoë"));
  await page.getByText("XMPP clients").click();
  await page.getByLabel("Device name").fill("gajim");
  await page.getByRole("button", { name: "Create password" }).click();
  const shown = (label: string): Promise<string> => page.getByRole("status", { name: label, exact: true }).innerText();
  const [jid, password, url] = [await shown("XMPP address"), await shown("Password"), await shown("WebSocket")];
  expect(jid).toBe("%5ao%c3%ab@localhost");
  expect(await shown("Server (STARTTLS)")).toMatch(/^127\.0\.0\.1:\d+$/);
  await expectAccessible(page);
  expect(await signIn(page, url, jid, password)).toBe("success");
  expect(await cluster.run("device", "list", "--user=Zoë")).toMatch(/^gajim \(password expires in /m);

  await page.keyboard.press("Escape");
  await page.getByRole("button", { name: "Settings" }).click();
  await page.getByText("XMPP clients").click();
  const remove = page.getByRole("button", { name: "Remove gajim" });
  await expect(remove).toBeVisible();
  await expect(page.getByText(password)).toHaveCount(0);
  await remove.click();
  await expect(remove).toHaveCount(0);
  expect(await signIn(page, url, jid, password)).toBe("failure");

  const printed = await cluster.run("device", "password", "dino", "--user=Zoë");
  expect(await signIn(page, url, jid, printed)).toBe("success");
  await cluster.run("device", "remove", "dino", "--user=Zoë");
  expect(await signIn(page, url, jid, printed)).toBe("failure");
});

test("the settings have no such section when the gateway serves XMPP for another app only", async ({ newBrowser }) => {
  const page = await (await newBrowser({ serviceWorkers: "block" })).newPage();
  await page.route("**/sign-in.json", (route) =>
    route.fulfill({ json: { xmpp: { domains: { localhost: "other" } } } }),
  );
  await openSettings(page, await cluster.token("ann"));
  await page.waitForLoadState("networkidle");
  await expect(page.getByText("XMPP clients")).toHaveCount(0);
});
