// A page that makes calls with the served SDK alone, under the chat's content security policy.

import { expect, type Page } from "@playwright/test";
import type { Client, ClientOptions } from "@stentor/client";
import type { Call, CallManager, CallManagerOptions, StartOptions } from "@stentor/client/calls";

declare global {
  var client: Client;
  var calls: CallManager;
  /** The last call, also after its end. */
  var call: Call;
  /** Every track that the browser has captured or cloned. */
  var captured: MediaStreamTrack[];
  /** The conversation of each call that has rung. */
  var rung: string[];
}

/** Small pictures, since one machine encodes and decodes them all. */
const CAMERA = { width: 160, height: 120 };

export interface Seen {
  phase?: string;
  ringing?: boolean;
  /** The user and what is on, such as "bob connected camera muted", in the order of joining. */
  remote?: string[];
  speaker?: string | undefined;
  problems?: string[];
  endReason?: string | undefined;
  incoming?: string[];
  /** The kinds of the captured tracks that are not stopped. */
  live?: string[];
}

type Setup = [token: string, options: CallManagerOptions, client: Partial<Omit<ClientOptions, "http">>];

async function setUp([token, options, more]: Setup): Promise<void> {
  const load = (path: string): Promise<typeof import("@stentor/client") & typeof import("@stentor/client/calls")> =>
    import(path);
  const [{ Client }, { CallManager }] = await Promise.all([load("/stentor.js"), load("/stentor-calls.js")]);
  Object.assign(globalThis, { captured: [], rung: [] });
  for (const name of ["getUserMedia", "getDisplayMedia"] as const) {
    const original = navigator.mediaDevices[name].bind(navigator.mediaDevices);
    navigator.mediaDevices[name] = async (constraints) => {
      const stream = await original(constraints);
      captured.push(...stream.getTracks());
      return stream;
    };
  }
  const { clone } = MediaStreamTrack.prototype;
  MediaStreamTrack.prototype.clone = function () {
    return captured[captured.push(clone.call(this)) - 1] as MediaStreamTrack;
  };
  globalThis.client = new Client({ url: location.origin, token, ...more });
  globalThis.calls = new CallManager(client, options);
  calls.current.subscribe(() => Object.assign(globalThis, { call: calls.current.getSnapshot() ?? globalThis.call }));
  calls.incoming.subscribe(() => rung.push(...calls.incoming.getSnapshot().map(({ conversation }) => conversation)));
  await new Promise((done) => client.on("status", (status) => status.state === "online" && status.upToDate && done(0)));
}

function see(): Seen {
  const snapshot = globalThis.call?.getSnapshot();
  const { phase, ringing, endReason, remote = [], problems = [] } = snapshot ?? {};
  return {
    phase,
    ringing,
    endReason,
    remote: remote.map(({ user, connection, camera, screen, muted }) =>
      [user, connection, camera && "camera", screen && "screen", muted && "muted"].filter(Boolean).join(" "),
    ),
    speaker: remote.find(({ id }) => id === snapshot.activeSpeaker)?.user,
    problems: problems.map(({ reason }) => reason),
    incoming: calls.incoming.getSnapshot().map(({ from }) => from),
    live: [...new Set(captured.flatMap(({ kind, readyState }) => (readyState === "live" ? kind : [])))].sort(),
  };
}

export class Caller {
  constructor(
    readonly page: Page,
    readonly url: string,
    readonly token: string,
    readonly options: CallManagerOptions = {},
    readonly clientOptions: Partial<ClientOptions> = {},
  ) {}

  /** Loads or reloads the page, and waits until its client is up to date. */
  async load(): Promise<this> {
    await this.page.goto(`${this.url}/chat/`);
    await this.page.evaluate(setUp, [this.token, { camera: CAMERA, ...this.options }, this.clientOptions] as Setup);
    return this;
  }

  /** Returns the call's id, or the reason of the refusal. */
  start(conversation: string, options: StartOptions = { video: true }): Promise<bigint | string | undefined> {
    return this.page.evaluate(
      ([conversation, options]) =>
        calls.start(conversation, options).then(
          (call) => call.getSnapshot().state?.call,
          (error) => error.reason,
        ),
      [conversation, options] as const,
    );
  }

  /** Waits until a call rings, and answers it. */
  async answer(options: StartOptions = { video: true }): Promise<void> {
    await this.page.waitForFunction(() => calls.incoming.getSnapshot().length);
    await this.page.evaluate(async (options) => {
      for (const { conversation, call } of calls.incoming.getSnapshot()) await calls.join(conversation, call, options);
    }, options);
  }

  async sees(wanted: Seen): Promise<void> {
    await expect.poll(() => this.page.evaluate(see), { intervals: [100] }).toMatchObject({ ...wanted });
  }

  /** Waits until a `<video>` shows new frames of that user's stream, and returns their width. */
  async watch(user: string, source: "camera" | "screen"): Promise<number> {
    const video = await this.page.evaluateHandle(() => document.body.appendChild(document.createElement("video")));
    const frames = (): Promise<number> =>
      video.evaluate(
        (video, [user, source]) => {
          const srcObject = call.getSnapshot().remote.find((other) => other.user === user)?.[source] ?? null;
          if (video.srcObject !== srcObject) Object.assign(video, { srcObject, muted: true, autoplay: true });
          return video.getVideoPlaybackQuality().totalVideoFrames;
        },
        [user, source] as const,
      );
    await expect.poll(frames, { intervals: [100] }).toBeGreaterThan(2);
    return video.evaluate((video) => {
      video.remove();
      return video.videoWidth;
    });
  }
}
