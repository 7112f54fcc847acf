import { FileCache, text } from "@stentor/client";
import { client, draw, element, stores } from "./client.js";

const [main, form, output] = ["main", "form", "output"].map((name) => document.querySelector(name));
const files = new FileCache(client);
let close = () => {};

export function open(conversation) {
  close();
  const messages = stores.messages(conversation, { messagesOnly: true });
  const watched = new Map();

  function link({ id }) {
    if (!watched.has(id)) watched.set(id, files.watch(conversation, id, render));
    const { file } = files.get(conversation, id);
    return file ? element("a", { href: file.url }, file.name) : "";
  }

  function render() {
    const { events, outgoing, upto } = messages.getSnapshot();
    const line = (event) =>
      element("p", {}, `${event.sender}: ${event.deleted ? "(deleted)" : text(event)} `, ...event.files.map(link));
    const pending = ({ send, refusal }) => element("p", {}, `${send.text} (${refusal?.message ?? "sending"})`);
    main.replaceChildren(...events.map(line), ...outgoing.map(pending));
    if (upto && document.hasFocus()) client.read(conversation, upto);
  }

  const stop = draw(messages, render);
  close = () => [stop, ...watched.values()].forEach((end) => end());
  window.onfocus = render;
  form.hidden = false;
  form.onsubmit = (event) => {
    event.preventDefault();
    const attachments = [...form.file.files].map((content) => ({ content }));
    client.send(conversation, form.text.value, attachments).catch((error) => (output.value = error.message));
    form.reset();
  };
}
