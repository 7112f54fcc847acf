// An invoice: its prices, the way to the payment provider, and whether the user has paid.

import { formatAmount, type Invoice, PaymentStatus, totalOf } from "@stentor/client";
import type { VNode } from "preact";
import { useEffect, useMemo } from "preact/hooks";
import { InvoiceState } from "../../model/invoice.js";
import { locale, t } from "../../texts/index.js";
import { brief, Folded } from "../Body.js";
import type { CardProps } from "../CardBody.js";
import { Icon } from "../parts.js";

const words = t.bots.invoice;

export function InvoiceCard({ room, event: { seq, sender }, card }: CardProps<Invoice>): VNode {
  const state = useMemo(() => new InvoiceState(room, seq), [room, seq]);
  useEffect(() => (seq ? state.watch() : undefined), [state, seq]);
  const money = (amount: bigint | number): string => formatAmount(amount, card.currency, locale);
  const [total, url, isOpening] = [money(totalOf(card)), state.openUrl, state.isOpening.value];
  const isPaid = state.count(PaymentStatus.PAID) > 0;
  const canPay = !!seq && sender !== room.chat.user && !state.listed.value?.closed && (!isPaid || card.repeatable);
  return (
    <fieldset class="card invoice" aria-label={words.summary(brief(card.title))}>
      <small class="quiet">{words.name}</small>
      <strong dir="auto">{brief(card.title)}</strong>
      {card.description && (
        <p class="text" dir="auto">
          <Folded whole={card.description} />
        </p>
      )}
      <dl>
        {card.prices.map(({ label, amount }, at) => (
          <div key={at}>
            <dt dir="auto">{brief(label)}</dt>
            <dd>{money(amount)}</dd>
          </div>
        ))}
        <div class="total">
          <dt>{words.total}</dt>
          <dd>{total}</dd>
        </div>
      </dl>
      <p role="status" class={isPaid && !url && !isOpening ? "paid" : "quiet"}>
        {isPaid && !url && !isOpening && <Icon name="tick" />}
        {statusOf(state)}
      </p>
      {url && (
        <a href={url} target="_blank" rel="noopener noreferrer">
          {words.proceed(new URL(url).host)}
        </a>
      )}
      {state.problem.value && (
        <p role="alert" class="problem" dir="auto">
          {state.problem}
        </p>
      )}
      {canPay && (
        <button type="button" class={url ? "" : "primary"} aria-busy={isOpening} onClick={() => state.pay()}>
          {isPaid ? words.payAgain(total) : words.pay(total)}
        </button>
      )}
    </fieldset>
  );
}

function statusOf(state: InvoiceState): string {
  if (state.isOpening.value) return words.opening;
  if (state.openUrl) return words.open;
  const [paid, refunded] = [state.count(PaymentStatus.PAID), state.count(PaymentStatus.REFUNDED)];
  const said = [paid > 1 ? words.paidTimes(paid) : paid && words.paid, refunded && words.refunded].filter(Boolean);
  return said.join(" · ") || (state.listed.value?.closed ? words.closed : "");
}
