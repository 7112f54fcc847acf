// Bots, cards and payments. Gateways serve it as /stentor-bots.js.

export {
  type Attendee,
  type BotCommand,
  Bots,
  type CardState,
  Cards,
  type ConversationBot,
  type Payment,
  Payments,
  type TaskState,
} from "../gen/stentor/v1/api_pb.js";
export { type GrowingAnswer, GrowingAnswers } from "./answers.js";
export * from "./buttons.js";
export * from "./cards.js";
export * from "./money.js";
export * from "./signals.js";
