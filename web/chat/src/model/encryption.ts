// End-to-end encryption as the page knows it: the app's policy, this device's keys and the warnings.

import { computed, type ReadonlySignal, signal } from "@preact/signals";
import {
  type Client,
  type DeviceKeys,
  EncryptionMode,
  type KeyStatus,
  keysOf,
  type Warning,
  WarningKind,
} from "@stentor/client";
import { coalesce } from "./coalesce.js";
import type { Room } from "./room.js";

export class Encryption {
  readonly keys: DeviceKeys;
  readonly mode = signal(EncryptionMode.UNSPECIFIED);
  /** Undefined until the server has answered. */
  readonly status = signal<KeyStatus | undefined>(undefined);
  readonly warnings = signal<Warning[]>([]);
  /** Rises when a group's devices or the trust in a user may have changed. */
  readonly version = signal(0);
  /** What is open: this device's settings, the offered recovery key, or the safety number with a user. */
  readonly dialog = signal<"device" | "recovery" | { user: string; asksResend?: boolean } | undefined>(undefined);
  readonly isRequired: ReadonlySignal<boolean> = computed(() => this.mode.value === EncryptionMode.REQUIRE);
  /** Whether conversations can become encrypted. */
  readonly isOffered: ReadonlySignal<boolean> = computed(
    () => this.isRequired.value || this.mode.value === EncryptionMode.ALLOW,
  );
  /** Whether the device has keys. An app that now forbids encryption keeps its encrypted conversations. */
  readonly isUsed: ReadonlySignal<boolean> = computed(() => !!this.mode.value || !!this.status.value);
  readonly awaitsApproval: ReadonlySignal<boolean> = computed(() => this.status.value?.approved === false);
  readonly isArchiveFull: ReadonlySignal<boolean> = computed(() =>
    this.warnings.value.some(({ kind }) => kind === WarningKind.ARCHIVE_FULL),
  );
  #hasAsked = false;

  constructor(client: Client) {
    this.keys = keysOf(client);
    let wasOnline = false;
    client.on("status", (status) => {
      const isNew = status.state === "online" && !wasOnline;
      wasOnline = status.state === "online";
      if (status.state === "online") this.mode.value = status.encryption ?? EncryptionMode.UNSPECIFIED;
      if (isNew && this.isUsed.value) void this.refresh();
    });
    client.on("encryption", ({ notice }) => {
      if (notice.case === "status") this.status.value = notice.value;
      if (notice.case === "status" || notice.case === "warning") void this.loadWarnings();
      else if (notice.case === "newEpoch") this.version.value++;
    });
  }

  // What fails is read again with the next connection. The dialog shows its own errors.
  readonly refresh: () => Promise<void> = coalesce(
    async () => {
      await this.loadWarnings();
      this.status.value = await this.keys.getStatus();
    },
    () => {},
  );

  readonly loadWarnings: () => Promise<void> = coalesce(
    async () => {
      this.warnings.value = (await this.keys.listWarnings()).warnings;
      this.version.value++;
    },
    () => {},
  );

  /** Those about a conversation, and about its participants. A request to send again is shown with the waiting messages. */
  warningsOf(room: Room): Warning[] {
    const isIn = (user: string): boolean =>
      user === room.partner || room.participants.value.some((one) => one.user === user);
    return this.warnings.value.filter(({ kind, conversation, user }) =>
      conversation
        ? conversation === room.id
        : kind !== WarningKind.ARCHIVE_FULL && kind !== WarningKind.RESEND_ASKED && isIn(user),
    );
  }

  /** Asks the browser not to evict the keys and the decrypted messages. Some browsers ask the user, so it needs an occasion. */
  persist(): void {
    if (!this.#hasAsked) navigator.storage?.persist?.().catch(() => {});
    this.#hasAsked = true;
  }

  async dismiss(warning: Warning): Promise<void> {
    await this.keys.dismissWarning(warning);
    await this.loadWarnings();
  }
}
