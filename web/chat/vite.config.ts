import { page } from "../shared/page.ts";
import { emojiData } from "./emoji-data.ts";

export default { ...page("chat"), plugins: [emojiData] };
