// The user's payments of one invoice. Only the server's list says what is paid; the provider's page is never believed.

import { signal } from "@preact/signals";
import { isWebAddress, type Payment, PaymentStatus, Payments } from "@stentor/client";
import { sentence } from "../text/words.js";
import { t } from "../texts/index.js";
import { coalesce } from "./coalesce.js";
import type { Room } from "./room.js";

const MAX_PAGES = 20;

export class InvoiceState {
  /** Undefined until it is loaded. */
  readonly listed = signal<{ payments: Payment[]; closed: boolean } | undefined>(undefined);
  readonly isOpening = signal(false);
  /** The last checkout of this tab. */
  readonly checkout = signal<{ payment: string; url: string } | undefined>(undefined);
  readonly problem = signal("");

  constructor(
    private readonly room: Room,
    private readonly seq: bigint,
  ) {}

  count(status: PaymentStatus): number {
    return this.listed.value?.payments.filter((payment) => payment.status === status).length ?? 0;
  }

  /** The provider's page for the last checkout, until the provider has reported its payment. */
  get openUrl(): string | undefined {
    const checkout = this.checkout.value;
    const status = this.listed.value?.payments.find(({ id }) => id === checkout?.payment)?.status ?? PaymentStatus.OPEN;
    return status === PaymentStatus.OPEN && !this.listed.value?.closed ? checkout?.url : undefined;
  }

  /** Keeps `listed` current. Returns what ends that. */
  watch(): () => void {
    const { client, id } = this.room;
    const stops = [
      client.on("event", (event, of) => of === id && event.card && event.aboutSeq === this.seq && this.#load()),
      client.on("skipped", (of) => of === id && this.#load()),
      client.on("status", ({ state }) => state === "online" && this.#load()),
    ];
    void this.#load();
    return () => {
      for (const stop of stops) stop();
    };
  }

  /** Call it in the handler of a click: a browser blocks a tab that is opened after the response. */
  async pay(): Promise<void> {
    if (this.isOpening.value) return;
    const { client, id: conversation } = this.room;
    const [tab, before] = [openTab(), this.listed.value?.payments ?? []];
    [this.isOpening.value, this.problem.value] = [true, ""];
    try {
      const { url, payment } = await client.call(Payments.method.checkout, { conversation, seq: this.seq });
      if (!isWebAddress(url)) throw new Error(t.bots.invoice.badAddress);
      this.checkout.value = { payment: payment?.id ?? "", url };
      if (tab && !tab.closed) tab.location.replace(url);
      await this.#load();
    } catch (error) {
      tab?.close();
      await this.#load();
      const isNew = ({ id, changedMs }: Payment): boolean =>
        !before.some((known) => known.id === id && known.changedMs === changedMs);
      const words = this.listed.value?.payments.find((payment) => payment.refusal && isNew(payment))?.refusal;
      this.problem.value = words ? t.bots.invoice.refused(words) : sentence(error);
    }
    this.isOpening.value = false;
  }

  readonly #load = coalesce(
    async () => {
      const { client, chat, id: conversation } = this.room;
      const listed = { payments: [] as Payment[], closed: false };
      for (let [after, pages] = ["", 0]; pages < MAX_PAGES && (after || !pages); pages++) {
        const page = await client.call(Payments.method.list, { conversation, seq: this.seq, after });
        // The invoice's sender gets everybody's.
        listed.payments.push(...page.payments.filter(({ payer }) => payer === chat.user));
        [listed.closed, after] = [page.closed, page.next];
      }
      this.listed.value = listed;
    },
    // The next connection loads it again, and a checkout shows a lasting refusal.
    () => {},
  );
}

/** An empty tab that cannot reach this page; null if the browser has blocked it. */
function openTab(): Window | null {
  const tab = window.open("", "_blank");
  if (!tab) return null;
  tab.opener = null;
  tab.document.title = tab.document.body.textContent = t.bots.invoice.opening;
  return tab;
}
