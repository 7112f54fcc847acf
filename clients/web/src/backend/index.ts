// Helpers for an application's backend in Node (docs/sdks/backends.md).

export { StentorError } from "../error.js";
export * from "./backend.js";
export { CallError } from "./errors.js";
export type { CallOptions } from "./retry.js";
export * from "./signer.js";
export type { SubscribeOptions, Subscription } from "./subscription.js";
export * from "./webhook.js";
