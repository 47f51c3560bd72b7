import { StreamLanguage, type StringStream } from '@codemirror/language';

// This only colors and indents. The server decides what is valid.

/** What the scanner is inside of: a bracket, a string, an interpolation, a comment or a heredoc. */
type Scope = { kind: 'bracket' | 'string' | 'interpolation' | 'comment' } | { kind: 'heredoc'; end: string };

function scanString(stream: StringStream, open: Scope[]): string {
  if (stream.match(/^[$%]\{/)) {
    open.push({ kind: 'interpolation' });
    return 'keyword';
  }
  if (stream.eat('"')) {
    open.pop();
  } else if (!stream.match(/^(\\.|\$\$\{|%%\{|[^"\\$%]+)/)) {
    stream.next();
  }
  return 'string';
}

function scanComment(stream: StringStream, open: Scope[]): string {
  if (stream.match(/^.*?\*\//)) open.pop();
  else stream.skipToEnd();
  return 'comment';
}

function scanWord(stream: StringStream, first: boolean): string | null {
  if (/^(true|false|null)$/.test(stream.current())) return 'number';
  if (stream.match(/^\s*=(?![=>])/, false)) return 'propertyName';
  return first && stream.match(/^\s*["{]/, false) ? 'keyword' : null;
}

function scanCode(stream: StringStream, open: Scope[]): string | null {
  if (stream.eatSpace()) return null;
  const first = stream.pos <= stream.string.search(/\S/);
  if (stream.match(/^(#|\/\/).*/)) return 'comment';
  if (stream.match(/^\d+(\.\d+)?([eE][+-]?\d+)?/)) return 'number';
  if (stream.match(/^[A-Za-z_][\w-]*/)) return scanWord(stream, first);
  if (stream.match('/*')) {
    open.push({ kind: 'comment' });
    return 'comment';
  }
  if (stream.match(/^<<-?[\w-]+$/)) {
    open.push({ kind: 'heredoc', end: stream.current().replace(/^<<-?/, '') });
    return 'string';
  }
  if (stream.eat('"')) {
    open.push({ kind: 'string' });
    return 'string';
  }
  if (stream.eat(/[}\])]/)) return open.pop()?.kind === 'interpolation' ? 'keyword' : null;
  if (stream.eat(/[{[(]/)) open.push({ kind: 'bracket' });
  else stream.next();
  return null;
}

export const hcl = StreamLanguage.define<Scope[]>({
  name: 'hcl',
  startState: () => [],
  copyState: (open) => [...open],
  token(stream, open) {
    // A string can't span lines, so a missing quote doesn't color the rest of the file.
    if (stream.sol() && open.at(-1)?.kind === 'string') open.pop();
    const scope = open.at(-1);
    switch (scope?.kind) {
      case 'string':
        return scanString(stream, open);
      case 'comment':
        return scanComment(stream, open);
      case 'heredoc':
        if (stream.string.trim() === scope.end) open.pop();
        stream.skipToEnd();
        return 'string';
      default:
        return scanCode(stream, open);
    }
  },
  indent(open, textAfter, context) {
    if (open.some((scope) => scope.kind === 'heredoc' || scope.kind === 'comment')) return null;
    const depth = open.filter((scope) => scope.kind === 'bracket').length;
    return Math.max(0, /^\s*[}\])]/.test(textAfter) ? depth - 1 : depth) * context.unit;
  },
  languageData: { commentTokens: { line: '#' }, indentOnInput: /^\s*[}\])]$/ },
});
