const integer = new Intl.NumberFormat('en');
const decimal = new Intl.NumberFormat('en', { maximumFractionDigits: 1 });
const precise = new Intl.NumberFormat('en', { maximumFractionDigits: 2 });

export const number = (n: number) => integer.format(n);

/** Formats a count with its noun, such as "1 node" or "5,000 nodes". */
export const plural = (n: number, noun: string, nouns = `${noun}s`) => `${number(n)} ${n === 1 ? noun : nouns}`;

/** Formats CPU, which the API reports in thousandths of a core. */
export const cores = (milli: number) => `${precise.format(milli / 1000)} ${milli === 1000 ? 'core' : 'cores'}`;

export function mebibytes(mib: number): string {
  if (mib >= 1 << 20) return `${decimal.format(mib / (1 << 20))} TiB`;
  return mib >= 1024 ? `${decimal.format(mib / 1024)} GiB` : `${number(mib)} MiB`;
}

export const percent = (part: number, total: number) => (total > 0 ? Math.round((100 * part) / total) : 0);

/** Formats a duration in its largest unit, such as "45s" or "3h". */
export function duration(ms: number): string {
  const seconds = Math.max(0, Math.round(ms / 1000));
  if (seconds < 60) return `${seconds}s`;
  if (seconds < 3600) return `${Math.floor(seconds / 60)}m`;
  return seconds < 172_800 ? `${Math.floor(seconds / 3600)}h` : `${Math.floor(seconds / 86_400)}d`;
}

/** Formats a setting from the API's nanoseconds without rounding, such as "1h30m", as the CLI does. */
export function interval(nanoseconds: number): string {
  const seconds = nanoseconds / 1e9;
  const parts = { h: Math.floor(seconds / 3600), m: Math.floor(seconds / 60) % 60, s: seconds % 60 };
  return Object.entries(parts)
    .map(([unit, n]) => (n ? `${n}${unit}` : ''))
    .join('');
}

/** Formats the local time of day, such as 14:02:11. */
export const timeOfDay = (at: string | number) => new Date(at).toLocaleTimeString('en-GB');

/** Reports whether a time from the API is set. Go encodes an unset time as the year 1. */
export const isSet = (at?: string): at is string => !!at && !at.startsWith('0001-');

/** Capitalizes a message from the API. Messages that start with a name such as web[2] are left alone. */
export const sentence = (text: string) => text.replace(/^[a-z](?=[a-z']*(?:[ ,]|\. |\.?$))/, (c) => c.toUpperCase());

export const shortID = (id: string) => id.slice(0, 8);

/** Cuts the digests in a text to twelve digits, as Docker does. */
export const shortDigests = (text: string) => text.replace(/\b([0-9a-f]{12})[0-9a-f]{52}\b/g, '$1…');

/**
 * Cuts a long chain of errors, "a: b: c: d", to what failed and the innermost cause. Any other text stays as it is.
 * Docker and the system only give us text, so this is a guess. Always offer the full text too.
 */
export function shortError(text: string): string {
  // Punctuation in quotes and parentheses doesn't count. What follows a semicolon is a consequence, not a cause.
  const masked = text.replace(/"[^"]*"|\([^)]*\)/g, (aside) => '_'.repeat(aside.length));
  const chain = masked.split(/; |\.(?: |$)/)[0];
  const links = [...chain.matchAll(/(.+?)(?:: |$)/g)].map((m) => text.slice(m.index, m.index + m[1].length));
  const chained = links.length >= (chain.includes(': failed to ') ? 3 : 4);
  if (text.length <= 100 || !chained || chain.includes("'cube ")) return text;
  const causes = links.slice(1).filter((link) => !/^(unknown|context (deadline exceeded|canceled))$/.test(link));
  // A few words, such as "permission denied", need their subject.
  const terse = (causes.at(-1) ?? '').split(' ').length <= 5;
  // Another sentence is advice, which may refer to the consequences.
  const rest = masked.includes('. ') ? text.slice(chain.length) : text.endsWith('.') ? '.' : '';
  return [links[0], ...causes.slice(terse ? -2 : -1)].join(': ') + rest;
}

/** Quotes an argument for a shell if necessary. */
export const shellQuote = (text: string) =>
  /^[\w@%+=:,./-]+$/.test(text) ? text : `'${text.replaceAll("'", `'\\''`)}'`;

export const bytes = (n: number) =>
  n < 2 ** 20 ? `${number(Math.ceil(n / 1024))} KiB` : mebibytes(Math.round(n / 2 ** 20));

/** Formats a local time with its day, such as "Nov 23, 14:02:11". */
export const dateAndTime = (at: string) =>
  `${new Date(at).toLocaleDateString('en', { month: 'short', day: 'numeric' })}, ${timeOfDay(at)}`;
