// The choice between dark, light and the system's scheme.

import { effect, signal } from "@preact/signals";
import type { VNode } from "preact";
import { read, write } from "../../shared/storage.js";

const THEME = "stentor.console.theme";
const theme = signal(read("localStorage", THEME) ?? "");

effect(() => {
  document.documentElement.dataset.theme = theme.value;
  write("localStorage", THEME, theme.value || undefined);
});

export function ThemeChoice(): VNode {
  return (
    <select
      class="small"
      aria-label="Theme"
      value={theme.value}
      onChange={(event) => {
        theme.value = event.currentTarget.value;
      }}
    >
      <option value="">System</option>
      <option value="light">Light</option>
      <option value="dark">Dark</option>
    </select>
  );
}
