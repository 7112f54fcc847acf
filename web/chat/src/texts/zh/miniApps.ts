// Chinese texts: the dialog of a mini-app.

import type { Catalogue } from "../en/index.js";

export const miniApps: Catalogue["miniApps"] = {
  from: (bot, host) => (host ? `${bot} · ${host}` : bot),
  back: "返回",
  ok: "确定",
  cancel: "取消",
  closeQuestion: "你在此小程序中的更改可能尚未保存。",
  closeAnyway: "仍然关闭",
  denied: "此机器人无权打开该地址的小程序。",
  sending: "正在发送…",
  sent: (bot) => `小程序已将结果发送给 ${bot}。`,
};
