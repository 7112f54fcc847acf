// The browser's storage, which a user may have switched off. The console then works until it is reloaded.

type Place = "sessionStorage" | "localStorage";

export function recall(place: Place, name: string): string {
  try {
    return window[place].getItem(`stentor.console.${name}`) ?? "";
  } catch {
    return "";
  }
}

/** An empty value removes it. */
export function keep(place: Place, name: string, value: string): void {
  try {
    if (value) window[place].setItem(`stentor.console.${name}`, value);
    else window[place].removeItem(`stentor.console.${name}`);
  } catch {
    // See above.
  }
}
