/**
 * The pieces of which every screen is made.
 */
import type { ComponentChildren } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { IS_SINGLE } from '../core/mode';
import { path } from '../core/paths';
import { choiceParam, setParam } from '../core/router';
import { ageText, fullTime, nowMs, shortTime, tickMs } from '../core/time';

type Children = ComponentChildren;

interface HeadingProps {
  title: string;
  /** The list to which the screen belongs: its name, which is also its address. */
  parent?: string | undefined;
  note?: Children;
  /** Buttons. */
  children?: Children;
}

export function Heading({ children, note, parent, title }: HeadingProps) {
  useEffect(() => void (document.title = `${title} · slotcache`), [title]);
  return (
    <div class="heading">
      <h1>
        {parent && (
          <span class="parent">
            <a href={`#/${parent.toLowerCase()}`}>{parent}</a> /{' '}
          </span>
        )}
        {title}
      </h1>
      {note}
      <div class="buttons">{children}</div>
    </div>
  );
}

export function Block({
  children,
  note,
  title,
  tools,
}: {
  title: string;
  note?: Children;
  tools?: Children;
  children: Children;
}) {
  return (
    <section>
      <div class="heading">
        <h2>{title}</h2>
        {note && <span class="muted">{note}</span>}
        <div class="buttons">{tools}</div>
      </div>
      {children}
    </section>
  );
}

/** Terms and their values. A term without a value is left out. */
export function Facts({ of }: { of: Readonly<Record<string, Children>> }) {
  const present = Object.entries(of).filter(([, value]) => value != null && value !== false && value !== '');
  return <dl class="facts">{present.flatMap(([term, value]) => [<dt>{term}</dt>, <dd>{value}</dd>])}</dl>;
}

/** The few numbers that a screen is about. */
export function KeyFigures({ of }: { of: readonly (readonly [value: Children, meaning: string])[] }) {
  return (
    <ul class="figures">
      {of.map(([value, meaning]) => (
        <li>
          <b>{value}</b> <span class="muted">{meaning}</span>
        </li>
      ))}
    </ul>
  );
}

/** Buttons that choose the value of a parameter of the address. The first choice is the default. */
export function Choices({ label, name, of }: { label: string; name: string; of: Readonly<Record<string, string>> }) {
  const chosen = choiceParam(name, Object.keys(of));
  return (
    <div class="choices" role="group" aria-label={label}>
      {Object.entries(of).map(([value, text]) => (
        <button type="button" aria-pressed={value === chosen} onClick={() => setParam(name, value)}>
          {text}
        </button>
      ))}
    </div>
  );
}

export function Time({ atMs }: { atMs: number }) {
  return <time title={fullTime(atMs)}>{shortTime(atMs)}</time>;
}

export function Age({ sinceMs }: { sinceMs: number }) {
  return <time title={fullTime(sinceMs)}>{ageText(Math.max(tickMs.value, nowMs()) - sinceMs)}</time>;
}

export function ClusterLink({ name }: { name: string }) {
  return (
    <a class="name" href={path`#/clusters/${name}`}>
      {name}
    </a>
  );
}

export function HostLink({ name }: { name: string }) {
  return IS_SINGLE ? <>{name}</> : <a href={path`#/hosts/${name}`}>{name}</a>;
}

/** Text to paste elsewhere. Browsers offer the clipboard only under HTTPS and on localhost; a click selects the text. */
export function Copyable({ text }: { text: string }) {
  const [copied, setCopied] = useState('');
  const copy = (): void =>
    void navigator.clipboard.writeText(text).then(
      () => setCopied(text),
      () => undefined,
    );
  return (
    <div class="copyable">
      <code>{text}</code>
      {isSecureContext && (
        <button type="button" class="button" onClick={copy}>
          {copied === text ? 'Copied' : 'Copy'}
        </button>
      )}
    </div>
  );
}
