// Plain tus requests in the conversation `tea`, without retries.

import type { Cluster } from "./cluster.js";

export class Tus {
  /** For every request. An upload is one `PATCH`. */
  readonly headers: Record<string, string>;
  readonly #url: string;

  constructor(cluster: Cluster, token: string) {
    this.#url = cluster.url();
    this.headers = {
      authorization: `Bearer ${token}`,
      "tus-resumable": "1.0.0",
      "upload-offset": "0",
      "content-type": "application/offset+octet-stream",
    };
  }

  /** Returns the path of a new upload. */
  async create(size: number): Promise<string> {
    const headers = { ...this.headers, "upload-length": `${size}`, "upload-metadata": `conversation ${btoa("tea")}` };
    return `/${(await this.#fetch("/files", { method: "POST", headers })).headers.get("location")}`;
  }

  async write(path: string, body: string): Promise<void> {
    await this.#fetch(path, { method: "PATCH", body });
  }

  async read(path: string): Promise<string> {
    return (await this.#fetch(path, {})).text();
  }

  async #fetch(path: string, init: RequestInit): Promise<Response> {
    const response = await fetch(this.#url + path, { headers: this.headers, ...init });
    if (!response.ok) throw new Error(`${response.status} ${await response.text()}`);
    return response;
  }
}
