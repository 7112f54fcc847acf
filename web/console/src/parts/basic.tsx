// Small parts of all views.

import type { ComponentChildren, ComponentProps, VNode } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";
import type { Failure } from "../failure.js";
import { clock } from "../format.js";
import type { State } from "../picture.js";
import type { Polled } from "../poll.js";
import { href } from "../route.js";

export interface Parent {
  children?: ComponentChildren;
}

export function Brand({ text }: { text: string }): VNode {
  return (
    <p class="brand">
      <svg viewBox="0 0 32 32" aria-hidden="true">
        <path d="M6 17h5l3-8 4 14 3-6h5" />
      </svg>
      {text}
    </p>
  );
}

export function Badge({ tone, text }: State): VNode {
  return <span class={`badge ${tone}`}>{text}</span>;
}

/** A view's heading. It takes the focus, so that keyboard and screen reader go on from here. */
export function Title({ text, children }: { text: string } & Parent): VNode {
  const heading = useRef<HTMLHeadingElement>(null);
  useLayoutEffect(() => {
    document.title = `${text} · Stentor console`;
    heading.current?.focus({ preventScroll: true });
    scrollTo(0, 0);
  }, [text]);
  return (
    <div class="row spread">
      <h1 ref={heading} tabIndex={-1}>
        {text}
      </h1>
      {children}
    </div>
  );
}

export function Card({ title, aside, children }: { title: string; aside?: ComponentChildren } & Parent): VNode {
  return (
    <section class="card" aria-label={title}>
      <div class="row spread">
        <h2>{title}</h2>
        {aside}
      </div>
      {children}
    </section>
  );
}

export function Facts({
  of,
  look = "facts",
}: {
  of: Record<string, ComponentChildren>;
  look?: "facts" | "tiles";
}): VNode {
  return (
    <dl class={look}>
      {Object.entries(of).map(([name, value]) => (
        <div key={name}>
          <dt>{name}</dt>
          <dd>{value}</dd>
        </div>
      ))}
    </dl>
  );
}

export function Problem({ failure, children }: { failure: Failure } & Parent): VNode {
  return (
    <div class="note bad" role="alert">
      <p>
        {failure.reason && <code>{failure.reason}</code>} {failure.message}
      </p>
      {children}
    </div>
  );
}

/** An answer, or why there is none, or both if it is an old one. */
export function Loaded<T>({ from, children }: { from: Polled<T>; children: (value: T) => ComponentChildren }): VNode {
  const { value, atMs, failure } = from;
  return (
    <>
      {failure && <Problem failure={failure}>{atMs && <p>Stale: the data below is from {clock(atMs)}.</p>}</Problem>}
      {value === undefined ? !failure && <p class="quiet">Loading…</p> : children(value)}
    </>
  );
}

export function UserLink({ user }: { user: string }): VNode {
  return user ? (
    <a href={href("users", user)} dir="auto">
      {user}
    </a>
  ) : (
    <span>–</span>
  );
}

export type InputProps = { label: string } & ComponentProps<"input">;

/** A field for an id or a name, which the browser neither completes nor capitalises. */
export function Input({ label, ...input }: InputProps): VNode {
  return (
    <label>
      {label}
      <input {...input} autocomplete="off" autocapitalize="off" />
    </label>
  );
}

export function submitted(take: (field: (name: string) => string) => void): (event: Event) => void {
  return (event) => {
    event.preventDefault();
    const form = new FormData(event.currentTarget as HTMLFormElement);
    take((name) => String(form.get(name) ?? "").trim());
  };
}

export function Lookup({
  label,
  button,
  take,
}: {
  label: string;
  button: string;
  take: (text: string) => void;
}): VNode {
  return (
    <form class="row" onSubmit={submitted((field) => take(field("text")))}>
      <input name="text" type="search" aria-label={label} placeholder={label} autocomplete="off" autocapitalize="off" />
      <button type="submit">{button}</button>
    </form>
  );
}
