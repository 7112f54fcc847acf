// A live room for a viewer who has not joined it (docs/features/live.md, "Example").

// The SDK is loaded from the gateway, so its URL must come from the page and never from a link.
const url = document.querySelector("meta[name=gateway]").content;
// Your backend supplies these two.
const given = new URLSearchParams(location.hash.slice(1));
const [token, conversation] = ["token", "room"].map((name) => given.get(name));

const { Client, LiveRoom, text } = await import(`${url}/stentor-stores.js`);

const [title, viewers, list, form, applaud, alert] = ["h1", "#viewers", "ol", "form", "#applaud", "[role=alert]"].map(
  (selector) => document.querySelector(selector),
);
const report = (error) => (alert.textContent = error?.message ?? "");

const client = new Client({ url, token, skipHistory: true, maxBacklog: 100 });

/** Text nodes keep a comment from becoming markup. */
function row(event) {
  const [item, sender] = [document.createElement("li"), document.createElement("b")];
  sender.append(event.sender);
  item.append(sender, ` ${text(event)}`);
  return item;
}

function draw(room) {
  viewers.textContent = `${room.viewers} watching`;
  applaud.textContent = `👏 ${room.applause[0] ?? 0}`;
  list.replaceChildren(...room.events.map(row));
  if (room.follows) list.scrollTop = list.scrollHeight;
  if (room.ended ?? room.error) report(room.ended ?? room.error);
}

function show(room) {
  title.textContent = room.shown.details?.title || conversation;
  room.on("change", () => draw(room));
  applaud.onclick = () => client.applaud(conversation, 0);
  // New comments do not push out those that the viewer has scrolled up to.
  list.onscroll = () => {
    room.follows = list.scrollHeight - list.scrollTop - list.clientHeight < 40;
    if (room.follows && room.hasNewer) room.latest();
  };
}

form.onsubmit = (event) => {
  event.preventDefault();
  report();
  client.send(conversation, form.text.value).catch(report);
  form.reset();
};

LiveRoom.open(client, conversation, { messagesOnly: true, hides: (event) => event.deleted }).then(show, report);
