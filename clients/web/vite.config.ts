// The SDK as gateways serve it: /stentor.js, and modules that add to it and import their shared code from it.

import { readFileSync } from "node:fs";
import { clearField, type DescMessage, fromBinary, toBinary } from "@bufbuild/protobuf";
import { BinaryReader, base64Decode, base64Encode, WireType } from "@bufbuild/protobuf/wire";
import {
  type DescriptorProto,
  FieldDescriptorProto_Label,
  FieldDescriptorProtoSchema,
  FileDescriptorProtoSchema,
} from "@bufbuild/protobuf/wkt";
import { build, defineConfig, minifySync, type Plugin, type Rolldown } from "vite";
import { CREDIT, PAGES } from "../../web/shared/page.ts";

/** The services that only one module exports, by the module's folder. */
const OWN_SERVICES: Record<string, string[]> = { rtc: ["Calls"], bots: ["Bots", "Cards", "Payments"] };
const WORKER = "stentor-livekit-worker.js";
const MLS_WORKER = "stentor-mls-worker.js";

/**
 * The descriptor of api.proto with only what the kept services need. Generated code finds types by index, so the others stay as
 * empty ones.
 */
function trimmed(encoded: string, isKept: (service: string) => boolean): string {
  const file = fromBinary(FileDescriptorProtoSchema, base64Decode(encoded));
  for (const service of file.service) {
    if (!isKept(service.name)) service.method = [];
    // Only the WebAssembly module calls the others.
    if (service.name === "Encryption") service.method = service.method.filter(({ name }) => name === "Enable");
  }
  const typesOf = (message: DescriptorProto): string[] => [
    ...message.field.map((field) => field.typeName),
    ...message.nestedType.flatMap(typesOf),
  ];
  const methods = file.service.flatMap((service) => service.method);
  const used = new Set(methods.flatMap((method) => [method.inputType, method.outputType]));
  for (const { typeName } of file.extension) used.add(typeName);
  const messages = new Map(file.messageType.map((message) => [`.${file.package}.${message.name}`, message]));
  // The loop also visits the names that it adds.
  for (const name of used) {
    const message = messages.get(name);
    for (const type of message ? typesOf(message) : []) used.add(type);
  }
  for (const [name, message] of messages) {
    if (!used.has(name)) Object.assign(message, { name: "_", field: [], nestedType: [], oneofDecl: [] });
  }
  for (const type of file.enumType) {
    if (!used.has(`.${file.package}.${type.name}`)) Object.assign(type, { name: "_", value: [] });
  }
  return base64Encode(toBinary(FileDescriptorProtoSchema, file));
}

/** No module exports `Admin`, `Feed` or `Gateways`. */
const trimApi: Plugin = {
  name: "trim-api",
  enforce: "pre",
  transform(code, id) {
    if (!id.includes("/api_pb.ts")) return undefined;
    const own = OWN_SERVICES[id.split("?")[1] ?? ""];
    const others = ["Admin", "Feed", "Gateways", ...Object.values(OWN_SERVICES).flat()];
    const isKept = (service: string): boolean => (own ? own.includes(service) : !others.includes(service));
    return code.replace(/(?<=fileDesc\(")[^"]+/, (encoded) => trimmed(encoded, isKept));
  },
};

/** Calls and bots have their own descriptors of the API, and share no chunk with the stores. */
const ownCopies: Plugin = {
  name: "own-copies",
  enforce: "pre",
  async resolveId(source, importer) {
    const folder = Object.keys(OWN_SERVICES).find((name) => importer?.includes(`/src/${name}/`));
    if (!folder || !/\/(api_pb|stores\/store)\.js$/.test(source)) return undefined;
    return `${(await this.resolve(source, importer))?.id}?${folder}`;
  },
};

/** The same descriptor without what the runtime does not read: the default label, synthetic oneofs and reserved fields. */
function compacted(encoded: string): Uint8Array {
  const file = fromBinary(FileDescriptorProtoSchema, base64Decode(encoded));
  const { label, oneofIndex } = FieldDescriptorProtoSchema.field;
  for (const message of file.messageType) {
    // Synthetic oneofs come last.
    message.oneofDecl.length -= message.field.filter((field) => field.proto3Optional).length;
    Object.assign(message, { reservedRange: [], reservedName: [] });
    for (const field of message.field) {
      if (field.label === FieldDescriptorProto_Label.OPTIONAL) clearField(field, label);
      if (field.proto3Optional) clearField(field, oneofIndex);
    }
  }
  return toBinary(FileDescriptorProtoSchema, file);
}

/** The bytes of a message as text, in which each length-delimited value stands between two brackets instead of after its length. */
function bracketed(schema: DescMessage, bytes: Uint8Array): string {
  const reader = new BinaryReader(bytes);
  const since = (start: number): string => Buffer.from(bytes.subarray(start, reader.pos)).toString("latin1");
  let text = "";
  for (let start = 0; start < bytes.length; start = reader.pos) {
    const [number, type] = reader.tag();
    if (type !== WireType.LengthDelimited) {
      reader.skip(type);
      text += since(start);
      continue;
    }
    const [tag, value] = [since(start), reader.bytes()];
    const inner = schema.fields.find((field) => field.number === number)?.message;
    text += `${tag}\u0100${inner ? bracketed(inner, value) : Buffer.from(value).toString("latin1")}\u0101`;
  }
  return text;
}

/** The reverse of `bracketed`, as base64. It becomes part of the bundle. */
const UNBRACKET = `export function unbracket(text) {
  const open = [""];
  for (const part of text.split(/([\u0100\u0101])/)) {
    if (part === "\u0100") open.push("");
    else if (part !== "\u0101") open[open.length - 1] += part;
    else {
      let value = open.pop(), length = value.length, prefix = "";
      for (; length > 127; length >>= 7) prefix += String.fromCharCode(length & 127 | 128);
      open[open.length - 1] += prefix + String.fromCharCode(length) + value;
    }
  }
  return btoa(open[0]);
}`;

/** Base64 hides repeated names from gzip, and lengths do not compress. So the bundle encodes its descriptors when it loads. */
const rawDescriptors: Plugin = {
  name: "raw-descriptors",
  resolveId: (source) => (source === "\0unbracket" ? source : undefined),
  load: (id) => (id === "\0unbracket" ? UNBRACKET : undefined),
  transform(code, id) {
    if (!id.includes("_pb.ts")) return undefined;
    const raw = (_: string, encoded: string): string =>
      `/*@__PURE__*/ unbracket(${JSON.stringify(bracketed(FileDescriptorProtoSchema, compacted(encoded)))})`;
    return `import { unbracket } from "\0unbracket";${code.replace(/(?<=fileDesc\()"([^"]+)"/, raw)}`;
  },
};

/** Fields of descriptor.proto that only compilers and other languages read. */
const FOR_COMPILERS =
  /^(java_|go_|cc_|py_|objc_|csharp_|swift_|php_|ruby_|optimize_for$|uninterpreted_option$|source_code_info$)/;
const FOR_GENERATORS =
  /(lazy|_redact|_support|_conflicts|_accessor|_wire_format|^ctype|^retention|^targets|^enforce_.*|_visibility)$/;
const OF_COMPILERS =
  /^(SourceCodeInfo|GeneratedCodeInfo|UninterpretedOption|FeatureSetDefaults|ExtensionRangeOptions)$/;
/** The types of the fields that are left out. */
const UNUSED_TYPES =
  /^(OptimizeMode|CType|OptionRetention|OptionTargetType|VerificationState|FeatureSupport|\w+Feature|EnforceNamingStyle)$/;

/** Protobuf-ES has all of descriptor.proto as JSON. A field that is left out of it is read as an unknown one. */
const trimBootstrap: Plugin = {
  name: "trim-bootstrap",
  transform(code, id) {
    if (!id.endsWith("/google/protobuf/descriptor_pb.js")) return undefined;
    // The bundler keeps an unused enum unless its initializer is marked as pure.
    const enums = /^export var (\w+);\n(\(function[\s\S]*?)^\}\)\(\1 \|\|.*$/gm;
    const pure = code.replace(enums, "export var $1 = /*@__PURE__*/ $2 return $1; })({});");
    return pure.replace(/(?<= boot\()\{.*\}(?=\);)/, (json) => {
      const file = JSON.parse(json) as { messageType: Partial<DescriptorProto>[] };
      for (const message of file.messageType) {
        message.field = message.field?.filter(({ name }) => !FOR_COMPILERS.test(name) && !FOR_GENERATORS.test(name));
        if (OF_COMPILERS.test(message.name ?? "")) Object.assign(message, { field: [], nestedType: [] });
        for (const type of [...(message.nestedType ?? []), ...(message.enumType ?? [])])
          if (UNUSED_TYPES.test(type.name))
            Object.assign(type, "value" in type ? { value: [] } : { field: [], enumType: [] });
      }
      // Only compilers read these options, and `optional` is the default label.
      const isUnused = (key: string, value: unknown): boolean =>
        ["retention", "targets", "editionDefaults"].includes(key) ||
        (key === "label" && value === FieldDescriptorProto_Label.OPTIONAL);
      return JSON.stringify(file, (key, value) => (isUnused(key, value) ? undefined : value));
    });
  },
};

/** The SDK needs BigInt anyway, and none of its descriptors has a default value of bytes. */
const trimRuntime: Plugin = {
  name: "trim-runtime",
  transform(code, id) {
    if (id.endsWith("/esm/proto-int64.js")) return code.replace(/const ok = [^;]+;\s+if \(ok\)/, "if (true)");
    if (id.endsWith("/esm/wire/text-format.js")) return code.replace("= unescapeBytesDefaultValue(value)", "= false");
    return undefined;
  },
};

/** Makes /stentor.js the home of all shared code, and /stentor-files.js that of what encryption shares with it. */
const importBase: Plugin = {
  name: "import-base",
  transform(code, id) {
    if (id.endsWith("/src/encryption/runtime.ts")) return `export * from "../files/index.js";${code}`;
    return /\/src\/(stores|files|rtc|bots)\/index\.ts$/.test(id) ? `import "../base.js";${code}` : undefined;
  },
};

/** The offline cache shares the rules of the inbox with the stores. */
const importStores: Plugin = {
  name: "import-stores",
  transform: (code, id) =>
    id.endsWith("/src/offline/index.ts") ? `export * from "../stores/index.js";${code}` : undefined,
};

/** The worker of the encryption as one file, which shares no chunk with the modules. */
async function mlsWorker(): Promise<string> {
  const lib = { entry: `${import.meta.dirname}/src/encryption/mls-worker.ts`, formats: ["es" as const] };
  const built = await build({ configFile: false, logLevel: "warn", build: { lib, write: false } });
  return minifySync(MLS_WORKER, (built as [Rolldown.RolldownOutput])[0].output[0].code).code;
}

/**
 * A page of another origin can start the gateway's script only through one of its own. That must be a `blob:`, since a compiled
 * module cannot be posted to the opaque origin of a `data:` URL.
 */
const mlsWorkerScript = (url: string): string => `let script;
  function workerScript() {
    if (script) return script;
    const url = ${url};
    const importer = new Blob(["import " + JSON.stringify(url)], { type: "text/javascript" });
    const own = url.origin === location.origin ? url.href : URL.createObjectURL(importer);
    script = own;
    try {
      script = trustedTypes.createPolicy("stentor-mls", { createScriptURL: () => own }).createScriptURL("");
    } catch {}
    return script;
  }`;

/** A library's assets would be inlined, or get addresses from the site's root. Gateways serve these beside the modules. */
const beside: Plugin = {
  name: "beside",
  enforce: "pre",
  async buildStart() {
    this.emitFile({ type: "asset", fileName: MLS_WORKER, source: await mlsWorker() });
    const worker = readFileSync(new URL(import.meta.resolve("livekit-client/e2ee-worker")), "utf8");
    this.emitFile({ type: "asset", fileName: WORKER, source: `${CREDIT.livekit}\n${minifySync(WORKER, worker).code}` });
  },
  transform(code, id) {
    const near = (name: string): string => `new URL(/* @vite-ignore */ "./${name}", import.meta.url)`;
    if (id.endsWith("/encryption/wasm.ts")) return code.replace(/new URL\("\.\.[^)]+\)/, near("stentor-mls.wasm"));
    if (id.endsWith("/encryption/thread.ts"))
      return code.replace(/new URL\([^)]+\)/, "workerScript()") + mlsWorkerScript(near(MLS_WORKER));
    if (!id.endsWith("/rtc/frame-keys.ts")) return undefined;
    // A page of another origin can start the gateway's script only through one of its own.
    const trusted = `const url = ${near(WORKER)};
      const own = url.origin === location.origin ? url.href : "data:text/javascript,import " + JSON.stringify(url);
      const script = globalThis.trustedTypes?.createPolicy("stentor", { createScriptURL: () => own }).createScriptURL("");`;
    return code.replace(/new URL\([^)]+\)/, "script ?? own") + trusted;
  },
};

const entry = {
  stentor: "src/base.ts",
  "stentor-stores": "src/stores/index.ts",
  "stentor-offline": "src/offline/index.ts",
  "stentor-files": "src/files/index.ts",
  "stentor-encryption": "src/encryption/runtime.ts",
  "stentor-calls": "src/rtc/index.ts",
  "stentor-bots": "src/bots/index.ts",
};

export default defineConfig({
  plugins: [beside, ownCopies, trimApi, trimBootstrap, trimRuntime, rawDescriptors, importBase, importStores],
  build: {
    outDir: PAGES,
    emptyOutDir: false,
    lib: { entry, formats: ["es"] },
    rolldownOptions: {
      preserveEntrySignatures: "allow-extension",
      output: {
        minify: true,
        comments: false,
        chunkFileNames: "stentor-[name].js",
        postBanner: ({ name }) => (name === "livekit" ? CREDIT.livekit : CREDIT.sdk),
        // In a source file, the bundler would expand this to a list of all names.
        postFooter: ({ name, isEntry }) => (isEntry && name !== "stentor" ? 'export*from"./stentor.js";' : ""),
      },
    },
  },
});
