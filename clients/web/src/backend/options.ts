// Finds unknown options and request fields. They are errors, except in `Signer` and `WebhookVerifier`, which warn.

import type { DescField, DescMessage } from "@bufbuild/protobuf";
import { failure } from "../error.js";

/** Receives the description of each unknown name. */
type OnUnknown = (message: string) => void;

/** The compiler checks that this has every option of `T`. */
export type Names<T> = Record<keyof T, true>;

const MAX_WARNINGS = 100;
const warned = new Set<string>();

const refuse: OnUnknown = (message) => {
  throw failure("MALFORMED", message);
};

export const warn: OnUnknown = (message) => {
  if (warned.has(message) || warned.size >= MAX_WARNINGS) return;
  warned.add(message);
  process.emitWarning(`${message}; it is ignored`, { code: "STENTOR_UNKNOWN_OPTION" });
};

export function checkOptions<T extends object>(owner: string, given: T, known: Names<T>, onUnknown = refuse): void {
  for (const [name, value] of Object.entries(given ?? {}))
    if (value !== undefined && !Object.hasOwn(known, name))
      onUnknown(`${owner} has no option \`${name}\`${suggestion(name, Object.keys(known))}`);
}

/** Also checks nested messages. Values of the wrong type are left to the encoder. */
export function checkFields(schema: DescMessage, given: unknown): void {
  if (typeof given !== "object" || given === null) return;
  for (const [name, value] of Object.entries(given)) {
    if (value === undefined || name === "$typeName" || name === "$unknown") continue;
    const member = schema.members.find(({ localName }) => localName === name);
    if (member?.kind === "field") checkValue(member, value);
    else if (member) {
      const field = member.fields.find(({ localName }) => localName === value?.case);
      if (field) checkValue(field, value.value);
      else if (value?.case !== undefined) refuse(`${schema.name}.${name} has no case \`${value.case}\``);
    } else {
      const names = schema.members.map(({ localName }) => localName);
      refuse(`${schema.name} has no field \`${name}\`${suggestion(name, names)}`);
    }
  }
}

function checkValue({ message, fieldKind }: DescField, value: unknown): void {
  if (!message) return;
  for (const item of fieldKind === "message" ? [value] : Object.values(value ?? {})) checkFields(message, item);
}

function suggestion(name: string, known: string[]): string {
  const plain = name.replaceAll("_", "").toLowerCase();
  const similar = known.find((other) => [plain, `${plain}ms`].includes(other.toLowerCase()));
  return similar ? ` (did you mean \`${similar}\`?)` : "";
}
