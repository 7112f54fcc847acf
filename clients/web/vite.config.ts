// The SDK as gateways serve it: /stentor.js, and two modules that add to it and import their shared code from it.

import { fromBinary, toBinary } from "@bufbuild/protobuf";
import { base64Decode, base64Encode } from "@bufbuild/protobuf/wire";
import { type DescriptorProto, FileDescriptorProtoSchema } from "@bufbuild/protobuf/wkt";
import { defineConfig, type Plugin } from "vite";
import { CREDIT, PAGES } from "../../web/shared/page.ts";

/** The descriptor of api.proto without what only `Admin` and `Feed` need. Generated code finds messages by index, so their names stay. */
function withoutAdmin(encoded: string): string {
  const file = fromBinary(FileDescriptorProtoSchema, base64Decode(encoded));
  for (const service of file.service) if (["Admin", "Feed"].includes(service.name)) service.method = [];
  const typesOf = (message: DescriptorProto): string[] => [
    ...message.field.map((field) => field.typeName),
    ...message.nestedType.flatMap(typesOf),
  ];
  const methods = file.service.flatMap((service) => service.method);
  const used = new Set(methods.flatMap((method) => [method.inputType, method.outputType]));
  const messages = new Map(file.messageType.map((message) => [`.${file.package}.${message.name}`, message]));
  // The loop also visits the names that it adds.
  for (const name of used) {
    const message = messages.get(name);
    for (const type of message ? typesOf(message) : []) used.add(type);
  }
  for (const [name, message] of messages) {
    if (!used.has(name)) Object.assign(message, { field: [], nestedType: [], oneofDecl: [] });
  }
  return base64Encode(toBinary(FileDescriptorProtoSchema, file));
}

/** This module exports neither `Admin` nor `Feed`. */
const dropAdmin: Plugin = {
  name: "drop-admin",
  enforce: "pre",
  transform: (code, id) =>
    id.endsWith("/api_pb.ts") ? code.replace(/(?<=fileDesc\(")[^"]+/, withoutAdmin) : undefined,
};

/** Base64 hides repeated names from gzip, so the bundle has the descriptors' bytes and encodes them when it loads. */
const rawDescriptors: Plugin = {
  name: "raw-descriptors",
  transform: (code, id) =>
    id.endsWith("_pb.ts")
      ? code.replace(/(?<=fileDesc\()"([^"]+)"/, (_, encoded) => `btoa(${JSON.stringify(atob(encoded))})`)
      : undefined,
};

/** Makes /stentor.js the home of all shared code. */
const importBase: Plugin = {
  name: "import-base",
  transform: (code, id) =>
    /\/src\/(stores|files)\/index\.ts$/.test(id) ? `export * from "../base.js";${code}` : undefined,
};

const entry = {
  stentor: "src/base.ts",
  "stentor-stores": "src/stores/index.ts",
  "stentor-files": "src/files/index.ts",
};

export default defineConfig({
  plugins: [dropAdmin, rawDescriptors, importBase],
  build: {
    outDir: PAGES,
    emptyOutDir: false,
    lib: { entry, formats: ["es"] },
    rolldownOptions: {
      preserveEntrySignatures: "allow-extension",
      output: { minify: true, comments: false, postBanner: CREDIT.sdk },
    },
  },
});
