// Chinese texts: words that several parts use, and the summaries of events.

import type { Catalogue } from "../en/index.js";

export const core: Catalogue["core"] = {
  cancel: "取消",
  close: "关闭",
  save: "保存",
  loading: "正在加载…",
  you: "你",
  replies: (count) => `${count} 条回复`,
};
