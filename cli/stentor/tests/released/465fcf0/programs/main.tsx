import { Client, type InboxItem, isMessage, type ReadableStore, Stores, text } from "@stentor/client";
import { StrictMode, useEffect, useState, useSyncExternalStore } from "react";
import { createRoot } from "react-dom/client";

const given = new URLSearchParams(location.hash.slice(1));
const client = new Client({ url: given.get("url") ?? "", token: given.get("token") ?? "", maxBacklog: 100 });
const stores = new Stores(client);
const useStore = <T,>(store: ReadableStore<T>) => useSyncExternalStore(store.subscribe, store.getSnapshot);

const Name = ({ user }: { user: string }) => useStore(stores.profiles.of(user))?.name || user;
const Title = ({ item }: { item: InboxItem }) =>
  item.partner ? <Name user={item.partner} /> : item.conversation.details?.title || item.id;

function Conversation({ id }: { id: string }) {
  const messages = stores.messages(id);
  const { events, outgoing, hasOlder, upto } = useStore(messages);
  const typing = useStore(stores.typing.of(id));
  useEffect(() => {
    const read = () => upto && document.hasFocus() && client.read(id, upto);
    read();
    addEventListener("focus", read);
    return () => removeEventListener("focus", read);
  }, [id, upto]);
  // A refusal shows in `outgoing`.
  const send = (form: FormData) => void client.send(id, String(form.get("text"))).catch(() => {});
  return (
    <main>
      {hasOlder && <button onClick={messages.older}>Older</button>}
      {events.filter(isMessage).map((event) => (
        <p key={event.seq}><Name user={event.sender} />: {event.deleted ? "(deleted)" : text(event)}</p>
      ))}
      {outgoing.map(({ send, refusal }) => <p key={send.clientId}>{send.text} ({refusal?.message ?? "sending"})</p>)}
      {typing.map((user) => <i key={user}><Name user={user} /> is typing…</i>)}
      <form action={send}><input name="text" aria-label="Message" required onInput={() => client.typing(id)} /></form>
    </main>
  );
}

function App() {
  const inbox = stores.inbox.list();
  const { items, hasMore } = useStore(inbox);
  const [unread, status] = [useStore(stores.inbox.unread), useStore(stores.status)];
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
        {hasMore && <button onClick={inbox.more}>More</button>}
      </nav>
      {open && <Conversation key={open} id={open} />}
    </>
  );
}

createRoot(document.getElementById("root")!).render(<StrictMode><App /></StrictMode>);
