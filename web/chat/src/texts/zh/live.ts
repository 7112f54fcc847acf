// Chinese texts: live rooms.

import type { Catalogue } from "../en/index.js";

export const live: Catalogue["live"] = {
  watch: "观看",
  setting: "直播间：观众无需加入即可评论",
  viewers: (count) => `${count.toLocaleString()} 人正在观看`,
  comments: "评论",
  comment: "发表评论",
  send: "发送",
  none: "还没有人评论。",
  latest: "最新评论",
  applause: ["鼓掌", "喜欢", "大笑", "惊叹"],
  actions: (name) => `对 ${name} 的评论进行操作`,
  delete: "删除",
  report: "举报",
  mute: "禁言一小时",
  mutes: "禁言名单",
  noMutes: "没有人被禁言。",
  liftMuteOf: (name) => `解除对 ${name} 的禁言`,
  ban: "封禁",
};
