// Chinese texts: reporting a message.

import type { Catalogue } from "../en/index.js";

export const reports: Catalogue["reports"] = {
  report: "举报",
  title: "举报此消息",
  question: "这条消息有什么问题？",
  categories: {
    SPAM: "垃圾信息或诈骗",
    HARASSMENT: "骚扰或欺凌",
    HATE: "仇恨言论",
    VIOLENCE: "暴力或威胁",
    SEXUAL: "色情内容",
    ILLEGAL: "违法内容",
    OTHER: "其他问题",
  },
  comment: "补充说明（选填）",
  block: (name) => `同时屏蔽 ${name}`,
  privacy: "审核人员会看到这条消息及其前后的消息。发送者不会知道是谁举报的。",
  send: "提交举报",
  sent: "感谢你的举报，审核人员将会处理。",
};
