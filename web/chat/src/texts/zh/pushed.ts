// Simplified Chinese texts: the notifications that the service worker shows.

import type { pushed as en } from "../en/pushed.js";

export const pushed: typeof en = {
  newMessage: "新消息",
  test: "此浏览器可以正常接收通知。",
  from: (sender, words) => `${sender}：${words}`,
  calls: {
    incoming: (video) => `${video ? "视频" : "语音"}来电`,
    missed: (video) => `未接${video ? "视频" : "语音"}通话`,
    answered: "已在其他设备上接听",
    declined: "已在其他设备上拒绝",
    ended: "通话已结束",
    buttons: { answer: "接听", decline: "拒绝" },
  },
  kinds: {
    deleted: "消息已删除",
    picture: "图片",
    video: "视频",
    audio: "音频",
    voice: "语音消息",
    sticker: "贴纸",
    file: "文件",
    poll: "投票",
    location: "位置",
    contact: "联系人",
    tasks: "任务清单",
    event: "日程",
    invoice: "账单",
    reminder: "提醒",
  },
};
