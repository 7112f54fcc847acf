import { page } from "../shared/page.ts";
import { emojiData } from "./emoji-data.ts";

// Browsers find updates of the service worker under its old name.
const entryFileNames = ({ name }: { name: string }): string => (name === "main" ? "worker.js" : "[name].js");
const worker = { rolldownOptions: { output: { entryFileNames } } };

export default { ...page("chat", emojiData), worker };
