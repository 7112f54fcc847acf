// The game's page. It needs no library: it reads its launch data from the address, and talks to the chat by `postMessage`.

const CATCHES = 5;
const launch = new URLSearchParams(location.hash.slice(1));
const [line, dot] = [document.getElementById("status"), document.getElementById("dot")];
let [caught, began, tookMs] = [0, 0, 0];

function post(eventType, eventData) {
  parent.postMessage(JSON.stringify({ eventType, eventData }), "*");
}

function paint(colors) {
  for (const [name, color] of Object.entries(colors)) document.body.style.setProperty(`--${name}`, color);
}

addEventListener("message", ({ source, data }) => {
  if (source !== parent) return;
  const { eventType, eventData } = JSON.parse(data);
  if (eventType === "theme_changed") paint(eventData.theme_params);
  if (eventType === "main_button_pressed") post("web_app_data_send", { data: String(tookMs) });
});

dot.addEventListener("click", () => {
  began ||= performance.now();
  [dot.style.left, dot.style.top] = [`${Math.random() * 80}%`, `${15 + Math.random() * 70}%`];
  if (++caught < CATCHES) return;
  [tookMs, dot.hidden] = [Math.round(performance.now() - began), true];
  line.textContent = `You took ${tookMs} ms.`;
  post("web_app_setup_main_button", { is_visible: true, text: "Send my time" });
});

paint(JSON.parse(launch.get("tgWebAppThemeParams") ?? "{}"));
// Only the bot's server can verify the launch data: that takes the bot's token.
const response = await fetch("record", { method: "POST", headers: { "launch-data": launch.get("tgWebAppData") } });
if (response.ok) {
  const { player, record } = await response.json();
  line.textContent = `Hello, ${player}. ${record === null ? "No record yet." : `The record is ${record} ms.`}`;
} else {
  [line.textContent, dot.hidden] = ["Open this page from the chat.", true];
}
post("web_app_ready");
