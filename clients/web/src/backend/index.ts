// Helpers for an application's backend in Node (docs/sdks/backends.md).

export { text } from "../content.js";
export { StentorError } from "../error.js";
export type { AnswerOptions, AnswerWriter } from "./answer.js";
export * from "./backend.js";
export { CallError } from "./errors.js";
export type { UploadOptions } from "./files.js";
export type { CallOptions } from "./retry.js";
export * from "./signer.js";
export type { SubscribeOptions } from "./stream.js";
export type { Subscription } from "./subscription.js";
export type { AttemptHook, AttemptInfo } from "./transport.js";
export * as v1 from "./v1.js";
export * from "./webhook.js";
