import { Client, outbox, Stores } from "@stentor/client";

localStorage.device ??= crypto.randomUUID();
const session = async () => (await fetch(`/session?device=${localStorage.device}`)).json();
const token = async () => (await session()).token;

export const client = new Client({ url: (await session()).url, token, outbox: outbox(), skipHistory: true, maxBacklog: 100 });
export const stores = new Stores(client);

/** Draws a store now, and after each change. Returns a function that stops this. */
export function draw(store, render) {
  render(store.getSnapshot());
  return store.subscribe(() => render(store.getSnapshot()));
}

/** Strings become text nodes, so a message can never become markup. */
export function element(name, properties, ...children) {
  const node = Object.assign(document.createElement(name), properties);
  node.append(...children);
  return node;
}
