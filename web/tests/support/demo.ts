// The demo of `make run`. `STENTOR_RUN` names another command for it.

import { spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { expect } from "@playwright/test";
import { STENTOR } from "./cluster.js";
import { ROOT } from "./docs.js";

/** `work` gets the two chat addresses that the demo prints. `enter` stands before the command. */
export async function withDemo(enter: string[], work: (first: string, second: string) => Promise<void>): Promise<void> {
  const command = process.env.STENTOR_RUN?.split(" ") ?? [STENTOR, "dev", "--demo"];
  const [program = "", ...words] = [...enter, ...command];
  const dev = spawn(program, words, { cwd: ROOT, stdio: ["ignore", "pipe", "inherit"], detached: true });
  try {
    const addresses: string[] = [];
    for await (const line of createInterface(dev.stdout)) {
      if (addresses.push(...(line.match(/http:\S+\/chat\/\S+/) ?? [])) === 2) break;
    }
    expect(addresses).toHaveLength(2);
    await work(...(addresses as [string, string]));
  } finally {
    if (dev.exitCode === null && process.kill(-(dev.pid as number))) await once(dev, "exit");
  }
}
