// Amounts of money, which the API counts in a currency's smallest unit.

import type { Invoice } from "./cards.js";

/** ISO 4217's currencies that do not have two digits. `Intl` follows local usage instead, and shows none for HUF or IDR. */
const DIGITS: Record<number, string> = {
  0: "BIF CLP DJF GNF ISK JPY KMF KRW PYG RWF UGX UYI VND VUV XAF XOF XPF XTR",
  3: "BHD IQD JOD KWD LYD OMR TND",
  4: "CLF UYW",
};

/** How many digits of an amount are behind the decimal point. */
export function currencyDigits(currency: string): number {
  return Number(Object.entries(DIGITS).find(([, codes]) => codes.split(" ").includes(currency))?.[0] ?? 2);
}

/** An amount for people to read, without rounding. */
export function formatAmount(amount: bigint | number, currency: string, locale?: string): string {
  const digits = currencyDigits(currency);
  const format = new Intl.NumberFormat(locale, {
    style: "currency",
    currency,
    minimumFractionDigits: digits,
    maximumFractionDigits: digits,
  });
  // A string keeps all digits; a division would lose some of a large amount.
  return format.format(`${amount}e-${digits}` as Intl.StringNumericLiteral);
}

export function totalOf({ prices }: Pick<Invoice, "prices">): bigint {
  return prices.reduce((sum, { amount }) => sum + BigInt(amount), 0n);
}
