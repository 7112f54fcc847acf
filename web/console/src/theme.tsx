// The choice between dark, light and the system's scheme.

import { effect, signal } from "@preact/signals";
import type { VNode } from "preact";
import { keep, recall } from "./stored.js";

const theme = signal(recall("localStorage", "theme"));

effect(() => {
  document.documentElement.dataset.theme = theme.value;
  keep("localStorage", "theme", theme.value);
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
