// The modules that emoji-data.ts builds.

declare module "virtual:emoji" {
  const all: import("./emoji-data.js").Emoji[];
  export default all;
}

declare module "virtual:shortcodes" {
  const all: string;
  export default all;
}
