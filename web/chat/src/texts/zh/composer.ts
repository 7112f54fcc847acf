// Chinese texts: the composer and the emoji picker.

import type { Catalogue } from "../en/index.js";

export const composer: Catalogue["composer"] = {
  message: "消息",
  replyInThread: "在话题中回复",
  send: "发送",
  newPoll: "发起投票",
  readOnly: "你可以在这里阅读，但不能发言。",
  unsent: "未发送的内容",
  unsentIn: (title) => `以下内容未能发送到“${title}”。在你丢弃之前，它会保留在此浏览器中。`,
  replyingTo: "回复",
  editing: "正在编辑",
  discardEdit: "要放弃对正在编辑的消息所做的修改吗？",
  preview: "预览",
  asTyped: "保留原文",
  tooLong: (bytes, most) => `这条消息有 ${bytes.toLocaleString()} 字节，上限为 ${most.toLocaleString()} 字节。`,
  participants: "成员",
  everybody: "所有人",
  emoji: "表情",
  findEmoji: "搜索表情",
  noEmoji: "没有匹配的表情。",
  emojiFailed: "无法加载表情。请检查网络并刷新页面。",
  recent: "最近使用",
  skinTone: "肤色",
  categories: {
    smileys: "笑脸",
    people: "人物",
    nature: "动物与自然",
    food: "食物与饮料",
    travel: "旅行与地点",
    activities: "活动",
    objects: "物品",
    symbols: "符号",
    flags: "旗帜",
  },
};
