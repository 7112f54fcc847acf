// The API's messages and enums, so that a backend needs no other entry point of the package.

export * from "../gen/stentor/v1/api_pb.js";
export * from "../gen/stentor/v1/client_pb.js";
export * from "../gen/stentor/v1/event_pb.js";
