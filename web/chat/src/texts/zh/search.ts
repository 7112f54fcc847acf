// Chinese texts: message search.

import type { Catalogue } from "../en/index.js";

export const search: Catalogue["search"] = {
  title: "搜索",
  messages: "搜索消息",
  inConversation: "搜索此会话",
  offer: (words) => `在消息中搜索“${words}”`,
  back: "返回会话列表",
  results: "搜索结果",
  hint: "输入关键词或选择筛选条件。加上引号可精确查找短语。",
  reachesServer: "除非你的所有会话都已加密，否则这些关键词也会发送到服务器。在加密会话内搜索则只在此设备上进行。",
  nothing: "未找到消息。",
  found: (count) => `找到 ${count} 条消息。`,
  slow: "搜索暂无响应，仍在重试…",
  building: "正在建立搜索索引，较早的消息可能暂时搜不到。",
  sender: "发送人",
  sentBy: "选择发送人",
  mine: "我发送的消息",
  from: (name) => `来自 ${name}`,
  date: "日期",
  firstDay: "开始日期",
  lastDay: "结束日期",
  days: (from, to) => (!to ? `${from} 起` : !from ? `截至 ${to}` : from === to ? from : `${from} 至 ${to}`),
  apply: "确定",
  hasFile: "含文件",
  newestFirst: "最新优先",
  refusals: {
    NO_SEARCH_INDEX: "此服务器不支持消息搜索。",
    NOT_BUILT: "此服务器不支持消息搜索。",
    SEARCH_OFF: "消息搜索已关闭。",
    SEARCH_UNAVAILABLE: "搜索暂时不可用，收发消息不受影响。",
  },
};
