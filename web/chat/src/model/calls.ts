// The page's calls: those that ring, the one that this tab is in, and how it is shown.

import { batch, computed, effect, type ReadonlySignal, signal, untracked } from "@preact/signals";
import {
  type Call,
  CallManager,
  type CallSnapshot,
  type DeviceChoice,
  type DeviceKind,
  type IncomingCall,
} from "@stentor/client/calls";
import { readJson, write } from "../../../shared/storage.js";
import { sentence } from "../text/words.js";
import { t } from "../texts/index.js";
import { relayCalls } from "./account.js";
import type { Chat } from "./chat.js";
import { follow, mirror } from "./mirror.js";
import { MissedCalls } from "./missed-calls.js";
import { play } from "./tones.js";

const DEVICES = "stentor.call-devices";
const RETRY_AFTER = ["missed", "declined", "busy", "timeout"];

/** Why the last call has ended, unless the user hung up. */
export interface Outcome {
  conversation: string;
  words: string;
  video: boolean;
  canRetry: boolean;
}

export class Calls {
  readonly manager: CallManager;
  readonly missed: MissedCalls;
  readonly incoming: ReadonlySignal<readonly IncomingCall[]>;
  readonly current: ReadonlySignal<Call | undefined>;
  readonly snapshot = signal<CallSnapshot | undefined>(undefined);
  readonly outcome = signal<Outcome | undefined>(undefined);
  /** On a wide screen, the conversation stands beside the call. */
  readonly hasChat = signal(false);
  readonly #isMinimised = signal(false);
  /** The call fills the page. Opening another conversation minimises it. */
  readonly isExpanded = computed(() => {
    const conversation = this.current.value?.conversation;
    return !!conversation && !this.#isMinimised.value && this.chat.current.value?.id === conversation;
  });

  constructor(readonly chat: Chat) {
    this.manager = new CallManager(chat.client, { whenBusy: "ring" });
    this.missed = new MissedCalls(chat);
    this.incoming = mirror(this.manager.incoming);
    this.current = mirror(this.manager.current);
    effect(() => {
      const call = this.current.value;
      return call && untracked(() => this.#follow(call));
    });
    effect(() => {
      const [call, room] = [this.current.value, chat.current.value];
      if (call && room?.id !== call.conversation) this.#isMinimised.value = true;
    });
    effect(() => {
      if (this.incoming.value.length) this.outcome.value = undefined;
    });
    const isRingingOut = computed(() => !!this.snapshot.value?.ringing);
    effect(() => (isRingingOut.value ? play("ringback") : undefined));
    chat.client.ready.then(() => this.manager.resume()).catch(() => {});
  }

  /** Joins the conversation's call if one is running. */
  start(conversation: string, video: boolean): void {
    const options = { video, devices: chosenDevices(), relayOnly: relayCalls.value === "on" };
    this.manager.start(conversation, options).catch(this.report);
  }

  join({ conversation, call }: Pick<IncomingCall, "conversation" | "call">, video: boolean): void {
    const options = { video, devices: chosenDevices(), relayOnly: relayCalls.value === "on" };
    this.manager.join(conversation, call, options).catch(this.report);
  }

  /** For a notification's *Answer*. The page may not have learned of the call yet. */
  async answer(conversation: string, call: bigint): Promise<void> {
    await this.manager.refresh(conversation).catch(() => {});
    const running = this.manager.running(conversation).getSnapshot();
    // Joining leaves the current call, which an old notification must not do.
    if (this.current.value && running?.call !== call) this.report({ reason: "CALL_ENDED" });
    else this.join({ conversation, call }, !!running?.video);
  }

  decline({ conversation, call }: Pick<IncomingCall, "conversation" | "call">): void {
    this.manager.decline(conversation, call).catch(this.report);
  }

  hangUp(): void {
    void this.current.value?.leave();
  }

  toggle(what: "microphone" | "camera" | "screen"): void {
    const [call, local] = [this.current.value, this.snapshot.value?.local];
    if (!call || !local) return;
    if (what === "microphone") void call.setMicrophone(local.muted);
    else if (what === "camera") void call.setCamera(!local.camera);
    else void call.setScreen(!local.screen);
  }

  /** Later calls in this browser use the device too. */
  choose(kind: DeviceKind, id: string): void {
    write("localStorage", DEVICES, JSON.stringify({ ...chosenDevices(), [kind]: id }));
    void this.current.value?.setDevice(kind, id);
  }

  expand(): void {
    batch(() => {
      this.chat.open(this.current.value?.conversation);
      this.#isMinimised.value = false;
    });
  }

  minimise(): void {
    this.#isMinimised.value = true;
  }

  readonly report = (error: unknown): void => {
    if (Object(error).reason !== "CLOSED") this.chat.problem.value = explain(error);
  };

  /** Returns what to do when the call is no longer the current one. */
  #follow(call: Call): () => void {
    const stop = follow<CallSnapshot | undefined>(call, this.snapshot);
    [this.outcome.value, this.hasChat.value, this.chat.problem.value] = [undefined, false, ""];
    this.expand();
    return () => {
      stop();
      this.snapshot.value = undefined;
      const { state, endReason = "left", error } = call.getSnapshot();
      // Without a state it never began, and `report` has the refusal.
      if (!state) return;
      if (endReason !== "replaced") play("ended");
      if (endReason === "left") return;
      const words = endReason === "failed" && error ? explain(error) : t.calls.ended[endReason];
      const canRetry = RETRY_AFTER.includes(endReason);
      this.outcome.value = { conversation: call.conversation, words, video: state.video, canRetry };
    };
  }
}

function chosenDevices(): DeviceChoice {
  return readJson<DeviceChoice>("localStorage", DEVICES) ?? {};
}

function explain(error: unknown): string {
  const { reason = "" } = Object(error) as { reason?: string };
  return sentence(Object.hasOwn(t.calls.refusals, reason) ? { message: t.calls.refusals[reason] } : error);
}
