// What an address brings behind its `#`. Browsers send that part to no server.

/** Reads it and takes it out of the address bar and of the tab's history, since it may hold a token. */
export function takeFragment(): URLSearchParams {
  const fragment = new URLSearchParams(location.hash.slice(1));
  if (location.hash) history.replaceState(history.state, "", location.pathname + location.search);
  return fragment;
}
