// Voice and video calls: `@stentor/client/calls`. Gateways serve it as /stentor-calls.js.

export { type CallDevice, CallMode, type CallState, Calls } from "../gen/stentor/v1/api_pb.js";
export { CallManager } from "./manager.js";
export type * from "./types.js";
