// Turns a line of a task's output into text and colors. Other escape codes are shown rather than obeyed.

/** A style applies from its offset in the text to the next style's offset. */
export interface Style {
  from: number;
  classes: string;
}

// Each style becomes an element, so a hostile line must not have thousands of them.
const maxStyles = 32;
const tabWidth = 8;
const colors = ['gray', 'red', 'green', 'yellow', 'blue', 'magenta', 'cyan', ''];

// Matches color codes, "erase line" (which grep adds to its colors), control characters, and the characters that change
// the direction of text.
const special = /\x1b\[([\d;:]*)([mK])|[\x00-\x1f\x7f-\x9f\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069]/g;

export function readAnsi(raw: string): { text: string; styles?: Style[] } {
  raw = raw.replace(/\r$/, '');
  const pen = { color: '', bold: false, dim: false };
  let styles: Style[] | undefined;
  let text = '';
  let end = 0;
  for (const { 0: match, 1: parameters, 2: command, index } of raw.matchAll(special)) {
    text += raw.slice(end, index);
    end = index + match.length;
    if (!command) text += match === '\t' ? ' '.repeat(tabWidth - (text.length % tabWidth)) : visible(match);
    if (command !== 'm') continue;
    applyCodes(pen, parameters.split(';'));
    styles ??= [];
    if (styles.at(-1)?.from === text.length) styles.pop();
    const classes = `${pen.color || (pen.dim ? 'gray' : '')}${pen.bold ? ' bold' : ''}`;
    if (styles.length < maxStyles) styles.push({ from: text.length, classes });
    else styles[maxStyles - 1].classes = '';
  }
  return { text: text + raw.slice(end), styles };
}

/** Supports the 16 basic text colors. The others, and backgrounds, would be unreadable in one of the themes. */
function applyCodes(pen: { color: string; bold: boolean; dim: boolean }, codes: string[]) {
  for (let i = 0; i < codes.length; i++) {
    const code = Number(codes[i]);
    if (code === 0 || code === 22) pen.bold = pen.dim = false;
    if (code === 0 || code === 38 || code === 39) pen.color = '';
    if (code === 1) pen.bold = true;
    if (code === 2) pen.dim = true;
    if ((code >= 30 && code <= 37) || (code >= 90 && code <= 97)) pen.color = colors[code % 10];
    if (code === 38 && codes[i + 1] === '5' && Number(codes[i + 2]) < 16) pen.color = colors[Number(codes[i + 2]) % 8];
    if (code === 38 || code === 48 || code === 58) i += codes[i + 1] === '5' ? 2 : 4;
  }
}

function visible(character: string): string {
  const code = character.charCodeAt(0);
  return code < 0x100 ? `\\x${code.toString(16).padStart(2, '0')}` : `\\u${code.toString(16).padStart(4, '0')}`;
}
