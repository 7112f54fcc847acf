// A device made of `ts-mls` and a client without encryption. It follows docs/internals/encryption.md, and shares no MLS code
// with the SDKs.

import { createHash } from "node:crypto";
import { create, fromBinary, toBinary } from "@bufbuild/protobuf";
import * as mls from "ts-mls";
import { createGroupInfoWithRatchetTree } from "ts-mls/createCommit.js";
import { decodeKeyPackage, encodeKeyPackage } from "ts-mls/keyPackage.js";
import { PayloadSchema } from "../../../clients/web/src/gen/stentor/device/v1/device_pb.js";
import * as sdk from "../../../clients/web/src/node.js";

const SUITE = "MLS_128_DHKEMX25519_AES128GCM_SHA256_Ed25519";
const suite = await mls.getCiphersuiteImpl(mls.getCiphersuiteFromName(SUITE));
const { method } = sdk.Encryption;
const RECORD_PREFIX_BYTES = 20;

function idOf(...parts: string[]): Buffer {
  return createHash("sha256")
    .update(`${parts.join("\0")}\0`)
    .digest()
    .subarray(0, 16);
}

function decode(bytes: Uint8Array): mls.MLSMessage {
  return (mls.decodeMlsMessage(new Uint8Array(bytes), 0) as [mls.MLSMessage, number])[0];
}

export class Peer {
  /** The texts that it has decrypted. */
  readonly texts: string[] = [];
  #state: mls.ClientState | undefined;
  #seq = 0n;
  #epoch = 0n;

  private constructor(
    private readonly client: sdk.Client,
    private readonly conversation: string,
    private readonly own: Awaited<ReturnType<typeof mls.generateKeyPackage>>,
  ) {}

  /** Publishes a user key, a device key and a key package. */
  static async publish(client: sdk.Client, conversation: string): Promise<Peer> {
    const { app, user, device } = await client.ready;
    const [userKey, deviceKey] = [await suite.signature.keygen(), await suite.signature.keygen()];
    const ids = Buffer.concat([idOf("stentor user", app, user), idOf("stentor device", app, user, device)]);
    const signed = Buffer.concat([Buffer.from("stentor device key\0"), ids, deviceKey.publicKey]);
    const signature = await suite.signature.sign(userKey.signKey, new Uint8Array(signed));
    const identity = new Uint8Array(Buffer.concat([ids, userKey.publicKey, signature]));
    const [credential, capabilities] = [{ credentialType: "basic", identity } as const, mls.defaultCapabilities()];
    const own = await mls.generateKeyPackageWithKey(
      credential,
      capabilities,
      mls.defaultLifetime,
      [],
      deviceKey,
      suite,
    );
    await client.call(method.publishKeys, {
      userKey: userKey.publicKey,
      device: { key: deviceKey.publicKey, signature },
      lastResort: encodeKeyPackage(own.publicPackage),
    });
    return new Peer(client, conversation, own);
  }

  get #group(): mls.ClientState {
    if (!this.#state) throw new Error("the peer is no member");
    return this.#state;
  }

  /** The secret that LiveKit's frames would be encrypted with. */
  callKey(call: bigint): Promise<Uint8Array> {
    const context = new Uint8Array(8);
    new DataView(context.buffer).setBigUint64(0, call);
    return mls.mlsExporter(this.#group.keySchedule.exporterSecret, "stentor call", context, 32, suite);
  }

  /** Processes the log up to its head. */
  async follow(): Promise<void> {
    const { client, conversation } = this;
    const { head } = await client.call(method.getGroup, { conversation });
    const { items } = await client.call(sdk.Messages.method.history, {
      conversation,
      afterSeq: this.#seq,
      atLeastSeq: head,
    });
    for (const { item } of items) {
      if (item.case !== "record") continue;
      const end = RECORD_PREFIX_BYTES + Buffer.from(item.value).readUInt32LE();
      const header = fromBinary(sdk.EventHeaderSchema, item.value.subarray(RECORD_PREFIX_BYTES, end));
      const body = item.value.subarray(end);
      this.#seq = header.seq;
      if (header.relation === sdk.Relation.COMMIT && header.epoch > this.#epoch) {
        this.#epoch = header.epoch;
        await this.#merge(fromBinary(sdk.CommitEventSchema, body));
      } else if (
        sdk.isMessage(header) &&
        this.#state &&
        Buffer.from(header.sender).toString() !== client.identity?.user
      ) {
        await this.#process(body);
      }
    }
  }

  /** `aboutSeq` is what the plaintext claims to reply to; the event replies to nothing. */
  async say(text: string, aboutSeq = 0n): Promise<void> {
    await this.follow();
    const payload = toBinary(PayloadSchema, create(PayloadSchema, { body: Buffer.from(text), aboutSeq }));
    const { newState, privateMessage } = await mls.createApplicationMessage(this.#group, payload, suite);
    this.#state = newState;
    await this.post(mls.encodeMlsMessage({ version: "mls10", wireformat: "mls_private_message", privateMessage }));
  }

  async post(body: Uint8Array): Promise<void> {
    await this.client.send(this.conversation, { contentType: "message/mls", body, expectEpoch: this.#epoch });
  }

  /** Replaces its leaf key, and adds the devices of these users. */
  async commit(...users: string[]): Promise<void> {
    const { client, conversation } = this;
    await this.follow();
    const list = await client.call(method.listGroupKeys, { conversation });
    const devices = list.users.flatMap(({ user, devices }) =>
      users.includes(user) ? devices.map(({ device }) => ({ user, device })) : [],
    );
    const claimed = users.length ? (await client.call(method.claimKeyPackages, { conversation, devices })).devices : [];
    const extraProposals = claimed.map(({ keyPackage }): mls.Proposal => {
      const [decoded] = decodeKeyPackage(new Uint8Array(keyPackage), 0) as [mls.KeyPackage, number];
      return { proposalType: "add", add: { keyPackage: decoded } };
    });
    const options = { extraProposals, wireAsPublicMessage: true, ratchetTreeExtension: true };
    const { newState, commit, welcome } = await mls.createCommit({ state: this.#group, cipherSuite: suite }, options);
    const added = claimed.map(({ user, device }) => idOf("stentor device", client.identity?.app ?? "", user, device));
    await client.call(method.commit, {
      ...{ conversation, expectEpoch: this.#epoch, expectChanges: list.changes },
      commit: { message: mls.encodeMlsMessage(commit), added },
      welcome: welcome && mls.encodeMlsMessage({ version: "mls10", wireformat: "mls_welcome", welcome }),
      groupInfo: await groupInfoOf(newState),
    });
    [this.#state, this.#epoch] = [newState, this.#epoch + 1n];
  }

  async #merge({ message }: sdk.CommitEvent): Promise<void> {
    if (this.#state) return this.#process(message);
    const response = await this.client.call(method.getWelcome, { conversation: this.conversation, epoch: this.#epoch });
    const { welcome } = decode(response.welcome) as mls.MlsWelcome;
    this.#state = await mls.joinGroup(
      welcome,
      this.own.publicPackage,
      this.own.privatePackage,
      mls.emptyPskIndex,
      suite,
    );
  }

  async #process(bytes: Uint8Array): Promise<void> {
    const message = decode(bytes) as mls.MlsPublicMessage;
    const result = await mls.processMessage(message, this.#group, mls.emptyPskIndex, mls.acceptAll, suite);
    this.#state = result.newState;
    if (result.kind === "applicationMessage")
      this.texts.push(Buffer.from(fromBinary(PayloadSchema, result.message).body).toString());
  }
}

/** `ts-mls` leaves out the length before `external_pub`, which RFC 9420 requires. */
async function groupInfoOf(state: mls.ClientState): Promise<Uint8Array> {
  const [bare] = (await mls.createGroupInfoWithExternalPub(state, [], suite)).extensions as [mls.Extension];
  const extension = { ...bare, extensionData: Uint8Array.of(bare.extensionData.length, ...bare.extensionData) };
  const { groupContext, confirmationTag, ratchetTree } = state;
  const groupInfo = await createGroupInfoWithRatchetTree(
    groupContext,
    confirmationTag,
    state,
    ratchetTree,
    [extension],
    suite,
  );
  return mls.encodeMlsMessage({ version: "mls10", wireformat: "mls_group_info", groupInfo });
}
