import { page } from "../shared/page.ts";
import { emojiData } from "./emoji-data.ts";

// Browsers find updates of the service worker under its old name.
const worker = { rolldownOptions: { output: { entryFileNames: "worker.js" } } };

export default { ...page("chat"), worker, plugins: [emojiData] };
