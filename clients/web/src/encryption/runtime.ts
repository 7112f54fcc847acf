// What the option `encryption` loads. Gateways serve it as /stentor-encryption.js.

import type { Layer, LayerContext } from "../device/layer.js";
import type { ClientOptions, EncryptionOptions } from "../options.js";
import { EncryptionLayer } from "./layer.js";
import { indexedDbRowStore, type RowStore } from "./rows.js";

export { callKey, isEncrypted } from "./driver.js";
export { copyFile, downloadEncrypted, uploadEncrypted } from "./files.js";
export * from "./index.js";

function setupOf(name: string, { encryption }: ClientOptions): [string, RowStore, EncryptionOptions["module"]] {
  const { store = indexedDbRowStore, module } = Object(encryption) as EncryptionOptions;
  return [`${name}/encryption`, store, module];
}

export async function open(context: LayerContext): Promise<Layer> {
  const layer = new EncryptionLayer(context, ...setupOf(context.name, context.options));
  await layer.load();
  return layer;
}

export async function erase(device: string, options: ClientOptions): Promise<void> {
  const [name, store] = setupOf(device, options);
  await store.erase(name);
}
