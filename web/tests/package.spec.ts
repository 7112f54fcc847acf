// The SDK as others install it: from its archive and from a git URL, in Node and in the React chat of
// docs/sdks/typescript.md.

import { execFile } from "node:child_process";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { promisify } from "node:util";
import { type BrowserContext, expect } from "@playwright/test";
import type { Client } from "../../clients/web/src/node.js";
import { group } from "./support/chat.js";
import type { Cluster } from "./support/cluster.js";
import { documented, packSdk, ROOT } from "./support/docs.js";
import { setPolicy } from "./support/encrypted.js";
import { listen } from "./support/loopback.js";
import { type Edition, editions } from "./support/released.js";
import { test } from "./support/users.js";

const manifest = (folder: string) => JSON.parse(readFileSync(join(ROOT, folder, "package.json"), "utf8"));
const tool = (name: string): string => join(ROOT, "node_modules/.bin", name);

async function run(cwd: string, [program = "", ...words]: string[], more = {}): Promise<string> {
  // A user's shell has none of the settings that `npm run` passes on, and nothing leads to this repository's packages.
  const own = Object.entries(process.env).filter(([name]) => !/^(npm_|NODE_PATH$|GIT_)/.test(name));
  const env = { ...Object.fromEntries(own), npm_config_prefer_offline: "true", npm_config_audit: "false", ...more };
  const failed = (error: Error & { stdout: string }): never => {
    throw new Error(`${error.message}\n${error.stdout}`);
  };
  return (await promisify(execFile)(program, words, { cwd, env }).catch(failed)).stdout;
}

async function project(cluster: Cluster, name: string, packages: string[]): Promise<string> {
  const folder = join(cluster.dir, name);
  mkdirSync(folder);
  writeFileSync(join(folder, "package.json"), '{ "type": "module" }');
  await run(folder, ["npm", "install", ...packages]);
  return folder;
}

const NODE_PROGRAMS = editions({
  "bot.mjs": documented("In Node", "js"),
  "files.mjs": documented("Sending files", "js"),
  "encrypted.mjs": documented("TypeScript SDK", "js", "features/encryption"),
});

async function expectRunsInNode(cluster: Cluster, project: string, name: string): Promise<void> {
  for (const { suffix, files } of NODE_PROGRAMS) {
    const [folder, user] = [join(project, `node${suffix}`), name + suffix];
    mkdirSync(folder);
    for (const [file, source] of Object.entries(files)) writeFileSync(join(folder, file), source);
    const env = { GATEWAY: new URL(cluster.url()).host, CA: cluster.file.ca, TOKEN: await cluster.token(user) };
    expect(await run(folder, ["node", "bot.mjs"], env)).toBe(`${user}: hello from Node\n`);
    expect(await run(folder, ["node", "files.mjs"], env)).toBe("ca.pem -----BEGIN CERTIFICATE-----\n");
    await setPolicy(cluster, "allow");
    expect(await run(folder, ["node", "encrypted.mjs"], env)).toBe(`only for members: ${user}\n`);
  }
}

test("the repository's root describes the same package as clients/web", () => {
  const [root, own] = [manifest("."), manifest("clients/web")];
  for (const key of ["name", "version", "license", "engines", "dependencies", "peerDependencies"])
    expect(root[key], key).toEqual(own[key]);
  for (const key of ["exports", "react-native"])
    expect(JSON.stringify(root[key]).replaceAll("./clients/web/", "./"), key).toBe(JSON.stringify(own[key]));
});

test("the SDK installs from a git URL, with its types", { tag: "@soak" }, async ({ cluster }) => {
  // npm installs the development dependencies first.
  test.setTimeout(600_000);
  const repository = join(cluster.dir, "stentor.git");
  const git = ["git", `--git-dir=${repository}`, `--work-tree=${ROOT}`, "-c", "user.name=a", "-c", "user.email=a@b"];
  await run(ROOT, ["git", "init", "--quiet", "--bare", repository]);
  await run(ROOT, [...git, "add", "--all"]);
  await run(ROOT, [...git, "commit", "--quiet", "--no-gpg-sign", "--message=all"]);
  const folder = await project(cluster, "from-git", [`git+file://${repository}`]);
  await expectRunsInNode(cluster, folder, "cloner");
  const typed = `import { Client, Stores } from "@stentor/client";
    import { Users } from "@stentor/client/api";
    const client = new Client({ url: "a", token: "b", ca: "c" });
    export const count: number = new Stores(client).inbox.unread.getSnapshot().messages;
    // @ts-expect-error
    client.call(Users.method.getProfiles, { users: 1 });`;
  writeFileSync(join(folder, "typed.ts"), typed);
  await run(folder, [tool("tsc"), "--noEmit", "--strict", "--module", "nodenext", "typed.ts"]);
});

test("the packed SDK runs in Node, and in the React chat of the docs", async ({ cluster, connect, newBrowser }) => {
  const source = documented("A React chat", "tsx");
  expect(source.trimEnd().split("\n").length).toBeLessThanOrEqual(60);
  expect(source.split("\n").filter((line) => line.length > 120)).toEqual([]);
  const { devDependencies } = manifest(".");
  const react = ["react", "react-dom", "@types/react", "@types/react-dom"].map((it) => `${it}@${devDependencies[it]}`);
  const folder = await project(cluster, "from-archive", [await packSdk(cluster.dir), ...react]);
  await expectRunsInNode(cluster, folder, "bot");
  for (const edition of editions({ "main.tsx": source }))
    await expectReactChat(cluster, folder, edition, await connect(`bea${edition.suffix}`), await newBrowser());
});

async function expectReactChat(
  cluster: Cluster,
  folder: string,
  { suffix, files }: Edition<"main.tsx">,
  bea: Client,
  context: BrowserContext,
): Promise<void> {
  const [al, choir] = [`al${suffix}`, `choir${suffix}`];
  writeFileSync(join(folder, "main.tsx"), files["main.tsx"]);
  writeFileSync(join(folder, "index.html"), '<div id="root"></div><script type="module" src="main.tsx"></script>');
  const options = "--noEmit --strict --jsx react-jsx --module esnext --moduleResolution bundler --target es2023";
  await run(folder, [tool("tsc"), ...options.split(" "), "main.tsx"]);
  // Only React's development build runs StrictMode's checks.
  await run(folder, [tool("vite"), "build", "--mode", "development"], { NODE_ENV: "development" });
  const server = createServer(({ url = "" }, answer) => {
    const isScript = /^\/assets\/[\w-]+\.js$/.test(url);
    answer.setHeader("content-type", isScript ? "text/javascript" : "text/html; charset=utf-8");
    answer.end(readFileSync(join(folder, "dist", isScript ? url : "index.html")));
  });
  const port = await listen(server.unref());

  await bea.updateProfile({ profile: { name: "Bea Lund" } });
  await group(cluster, choir, `bea${suffix}`, al);
  const direct = await bea.direct(al);
  await bea.send(direct, "hello");
  await bea.send(choir, "rehearsal");
  const page = await context.newPage();
  const warnings: string[] = [];
  page.on("console", (line) => line.type() === "error" && warnings.push(line.text()));
  const address = `http://localhost:${port}/`;
  await page.goto(`${address}#url=${cluster.url()}&token=${await cluster.token(al)}`);
  const [inbox, lines] = [page.locator("nav button"), page.locator("main p")];
  await expect(inbox).toHaveText([`${choir} (1) rehearsal`, "Bea Lund (1) hello"]);
  await expect(page.getByRole("heading")).toHaveText("2 unread");
  await inbox.last().click();
  await expect(lines).toHaveText(["Bea Lund: hello"]);
  await expect.poll(() => cluster.run("inbox", "--count", "--json", `--user=${al}`)).toMatch(/"messages": ?1\b/);
  await page.getByLabel("Message").fill("hi");
  await page.keyboard.press("Enter");
  await expect(lines).toHaveText(["Bea Lund: hello", `${al}: hi`]);
  bea.typing(direct);
  await expect(page.locator("main i")).toHaveText("Bea Lund is typing…");
  await bea.updateProfile({ profile: { name: "Bea" } });
  await bea.send(direct, "how are you?");
  await expect(inbox).toHaveText(["Bea (0) how are you?", `${choir} (1) rehearsal`]);
  await expect(page.getByRole("heading")).toHaveText("1 unread");
  expect(warnings).toEqual([]);
  server.close();
}
