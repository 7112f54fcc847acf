import { pushKey, registerPush, webPushToken } from "@stentor/client";
import { client } from "./client.js";

async function subscribe() {
  await navigator.serviceWorker.register("/worker.js");
  const { pushManager } = await navigator.serviceWorker.ready;
  const subscription = await pushManager.subscribe({ userVisibleOnly: true, applicationServerKey: await pushKey(client) });
  await registerPush(client, webPushToken(subscription.toJSON()));
  document.querySelector("#notify").hidden = true;
}

// A browser asks for the permission only after a click.
document.querySelector("#notify").onclick = subscribe;
if (Notification.permission === "granted") subscribe();
