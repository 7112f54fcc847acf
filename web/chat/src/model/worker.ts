// The registration of the service worker, and the installation of the chat as an app.

import { signal } from "@preact/signals";
import script from "../../worker/main.ts?worker&url";
import { language } from "../texts/index.js";
import { notifications, sound } from "./account.js";

interface TrustedTypes {
  createPolicy<Rules>(name: string, rules: Rules): Rules;
}

export const CAN_NOTIFY: boolean = "Notification" in window && "serviceWorker" in navigator;

export function isNotifying(): boolean {
  return notifications.value === "on" && CAN_NOTIFY && Notification.permission === "granted";
}

const rules = { createScriptURL: (query: string): string => `${script}?${query}` };
const { trustedTypes } = window as { trustedTypes?: TrustedTypes };
const policy = trustedTypes?.createPolicy("worker", rules) ?? rules;
// The SDK starts workers that encrypt messages and a call's frames. The default policy allows these scripts and nothing else.
const workers = ["mls-worker.js", "frame-worker.js"].map((name) => new URL(name, location.href).href);
trustedTypes?.createPolicy("default", { createScriptURL: (url: string) => workers.find((known) => known === url) });
let started: { query: string; registration: Promise<ServiceWorkerRegistration> } | undefined;

/** Registers the worker with the present settings. Other settings give another URL, which replaces the worker. */
export function startWorker(): Promise<ServiceWorkerRegistration> {
  const query = String(new URLSearchParams({ language, sound: sound.value }));
  if (started?.query !== query) {
    const registering = navigator.serviceWorker.register(policy.createScriptURL(query));
    started = { query, registration: registering.then(() => navigator.serviceWorker.ready) };
    registering.catch(() => (started = undefined));
  }
  return started.registration;
}

/** The registration, if an earlier visit or another tab has made one. */
export async function existingWorker(): Promise<ServiceWorkerRegistration | undefined> {
  return navigator.serviceWorker?.getRegistration();
}

/** Set while the browser offers to install the chat. */
export const installation = signal<{ prompt(): Promise<unknown> } | undefined>(undefined);

addEventListener("beforeinstallprompt", (event) => {
  installation.value = event as Event & { prompt(): Promise<unknown> };
});
addEventListener("appinstalled", () => (installation.value = undefined));
