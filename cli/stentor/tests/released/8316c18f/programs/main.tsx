import { Client, type InboxItem, text } from "@stentor/client";
import * as chat from "@stentor/client/react";
import { StrictMode, useEffect, useState } from "react";
import { createRoot } from "react-dom/client";

const given = (name: string) => new URLSearchParams(location.hash.slice(1)).get(name) ?? "";
const connect = () => new Client({ url: given("url"), token: given("token"), skipHistory: true, maxBacklog: 100 });

const Name = ({ user }: { user: string }) => chat.useProfile(user)?.name || user;
const Title = ({ item }: { item: InboxItem }) =>
  item.partner ? <Name user={item.partner} /> : item.conversation.details?.title || item.id;

function Conversation({ id }: { id: string }) {
  const [client, typing] = [chat.useClient(), chat.useTyping(id)];
  const { events, outgoing, hasOlder, older, upto } = chat.useMessages(id, { messagesOnly: true });
  useEffect(() => {
    const read = () => upto && document.hasFocus() && client?.read(id, upto);
    read();
    addEventListener("focus", read);
    return () => removeEventListener("focus", read);
  }, [client, id, upto]);
  // A refusal shows in `outgoing`.
  const send = (form: FormData) => void client?.send(id, String(form.get("text"))).catch(() => {});
  return (
    <main>
      {hasOlder && <button onClick={older}>Older</button>}
      {events.map((event) => (
        <p key={event.seq}><Name user={event.sender} />: {event.deleted ? "(deleted)" : text(event)}</p>
      ))}
      {outgoing.map(({ send, refusal }) => <p key={send.clientId}>{send.text} ({refusal?.message ?? "sending"})</p>)}
      {typing.map((user) => <i key={user}><Name user={user} /> is typing…</i>)}
      <form action={send}><input name="text" aria-label="Message" required onInput={() => client?.typing(id)} /></form>
    </main>
  );
}

function App() {
  const [{ items, hasMore, more }, unread, status] = [chat.useInbox(), chat.useUnread(), chat.useStatus()];
  const [open, setOpen] = useState("");
  return (
    <>
      <h1>{status.state === "offline" ? status.cause : `${unread.messages} unread`}</h1>
      <nav>
        {items.map((item) => (
          <button key={item.id} onClick={() => setOpen(item.id)}>
            <Title item={item} /> ({item.unread}) {item.lastMessage && text(item.lastMessage)}
          </button>
        ))}
        {hasMore && <button onClick={more}>More</button>}
      </nav>
      {open && <Conversation key={open} id={open} />}
    </>
  );
}

const root = createRoot(document.getElementById("root")!);
root.render(<StrictMode><chat.StentorProvider client={connect}><App /></chat.StentorProvider></StrictMode>);
