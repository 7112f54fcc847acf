// This device's microphone, camera and screen. A track that arrives after it was switched off is stopped at once.

import type { Sending, Source } from "./media.js";
import type { DeviceChoice, JoinOptions, ProblemReason } from "./types.js";

type Input = Exclude<Source, "screen">;

const MICROPHONE = { echoCancellation: true, noiseSuppression: true, autoGainControl: true };
const CAMERA = { width: 1280, height: 720, frameRate: 30 };
const SCREEN = { frameRate: 15 };
/** A microphone that ends sooner than this is not replaced again. */
const WORKING_MS = 2_000;

export class Capture implements Sending {
  readonly tracks: Sending["tracks"] = {};
  readonly streams: Partial<Record<Source, MediaStream>> = {};
  readonly problems = new Map<Source, ProblemReason>();
  /** The user's preference, which may be unplugged. */
  readonly #chosen: Partial<Record<Input, string>>;
  /** The request under way for each source. A later one, or switching off, overrules it. */
  readonly #requests = new Map<Source, object>();
  #isMuted: boolean;
  #isClosed = false;

  constructor(
    private readonly options: JoinOptions,
    private readonly changed: () => void,
    private readonly camera: MediaTrackConstraints = CAMERA,
  ) {
    this.#chosen = { ...options.devices };
    this.#isMuted = !!options.muted;
  }

  get muted(): boolean {
    return this.#isMuted || this.problems.has("microphone");
  }

  get devices(): DeviceChoice {
    const of = (input: Input): string | undefined => this.tracks[input]?.getSettings().deviceId ?? this.#chosen[input];
    return { microphone: of("microphone"), camera: of("camera") };
  }

  /** Whether `open` would ask the user. */
  async asks(): Promise<boolean> {
    try {
      const names = (this.options.video ? ["microphone", "camera"] : ["microphone"]) as PermissionName[];
      const states = await Promise.all(names.map((name) => navigator.permissions.query({ name })));
      return states.some(({ state }) => state === "prompt");
    } catch {
      return true;
    }
  }

  /** Asks for both inputs in one prompt. If that fails, each is tried alone. */
  async open(): Promise<void> {
    if (!this.options.video) return this.#acquire("microphone", () => this.#ask("microphone"));
    const both = (async () => {
      const constraints = { audio: this.#constraints("microphone"), video: this.#constraints("camera") };
      return navigator.mediaDevices.getUserMedia(constraints);
    })();
    const microphone = this.#acquire("microphone", () =>
      both.then(
        (stream) => stream.getAudioTracks()[0],
        () => this.#ask("microphone"),
      ),
    );
    const cameraAlone = async (error: unknown): Promise<MediaStreamTrack | undefined> => {
      await microphone;
      // The user has refused the camera, and is not asked twice.
      if (isDenial(error) && !this.problems.has("microphone")) throw error;
      return this.#ask("camera");
    };
    const camera = this.#acquire("camera", () => both.then((stream) => stream.getVideoTracks()[0], cameraAlone));
    await Promise.all([microphone, camera]);
  }

  async setMicrophone(on: boolean): Promise<void> {
    this.#isMuted = !on;
    if (this.tracks.microphone) this.tracks.microphone.enabled = on;
    this.changed();
    if (on && !this.#isOn("microphone")) await this.#acquire("microphone", () => this.#ask("microphone"));
  }

  async setVideo(source: "camera" | "screen", on: boolean): Promise<void> {
    if (!on) this.#release(source);
    else if (!this.#isOn(source))
      await this.#acquire(source, source === "camera" ? () => this.#ask(source) : askScreen);
  }

  async setDevice(input: Input, id: string): Promise<void> {
    this.#chosen[input] = id;
    const isWanted = input === "microphone" || this.#isOn(input);
    // Phones cannot open two cameras at once.
    this.#release(input);
    if (isWanted) await this.#acquire(input, () => this.#ask(input));
  }

  close(): void {
    this.#isClosed = true;
    for (const source of ["microphone", "camera", "screen"] as const) this.#release(source);
  }

  #isOn(source: Source): boolean {
    return !!this.tracks[source] || this.#requests.has(source);
  }

  #constraints(input: Input, id = this.#chosen[input]): MediaTrackConstraints {
    return { ...(input === "camera" ? this.camera : MICROPHONE), ...(id ? { deviceId: { exact: id } } : {}) };
  }

  async #ask(input: Input, id = this.#chosen[input]): Promise<MediaStreamTrack | undefined> {
    if (this.#isClosed) return undefined;
    try {
      const constraints = { [input === "camera" ? "video" : "audio"]: this.#constraints(input, id) };
      return (await navigator.mediaDevices.getUserMedia(constraints)).getTracks()[0];
    } catch (error) {
      if (!id || isDenial(error)) throw error;
      return this.#ask(input, "");
    }
  }

  async #acquire(source: Source, ask: () => Promise<MediaStreamTrack | undefined>): Promise<void> {
    if (this.#isClosed) return;
    const request = {};
    this.#requests.set(source, request);
    let [track, problem]: [MediaStreamTrack?, ProblemReason?] = [];
    try {
      track = await ask();
    } catch (error) {
      problem = problemOf(source, error);
    }
    if (this.#requests.get(source) !== request) return track?.stop();
    this.#requests.delete(source);
    if (problem) this.problems.set(source, problem);
    else this.problems.delete(source);
    if (track) this.#use(source, track);
    this.changed();
  }

  #use(source: Source, track: MediaStreamTrack): void {
    const since = performance.now();
    track.enabled = source !== "microphone" || !this.#isMuted;
    if (source === "screen") track.contentHint = "detail";
    track.onended = () => {
      this.#release(source);
      // A microphone is replaced by the default one. Another camera could show what the user does not expect.
      if (source === "microphone" && performance.now() - since > WORKING_MS)
        void this.#acquire(source, () => this.#ask(source));
      else if (source !== "screen") this.problems.set(source, problemOf(source, undefined));
      this.changed();
    };
    this.tracks[source] = track;
    this.streams[source] = new MediaStream([track]);
  }

  #release(source: Source): void {
    this.#requests.delete(source);
    this.problems.delete(source);
    this.tracks[source]?.stop();
    delete this.tracks[source];
    delete this.streams[source];
    this.changed();
  }
}

async function askScreen(): Promise<MediaStreamTrack | undefined> {
  try {
    return (await navigator.mediaDevices.getDisplayMedia({ video: SCREEN })).getVideoTracks()[0];
  } catch (error) {
    // Only the message tells a cancelled picker from a refusal by the system or by the page's policy.
    if (isDenial(error) && !/system|policy/i.test(String(error))) return undefined;
    throw error;
  }
}

function isDenial(error: unknown): boolean {
  return ["NotAllowedError", "SecurityError"].includes(Object(error).name);
}

function problemOf(source: Source, error: unknown): ProblemReason {
  if (source === "screen") return "SCREEN_UNAVAILABLE";
  return `${source === "camera" ? "CAMERA" : "MICROPHONE"}_${isDenial(error) ? "DENIED" : "UNAVAILABLE"}`;
}
