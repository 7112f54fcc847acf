// The module that emoji-data.ts builds.

declare module "virtual:emoji" {
  const all: import("./emoji-data.js").Emoji[];
  export default all;
}
