// The page's style sheets don't reach into the editor's shadow root, but its CSS variables do.
import { HighlightStyle, syntaxHighlighting } from '@codemirror/language';
import { EditorView } from '@codemirror/view';
import { tags } from '@lezer/highlight';

const tint = (color: string, percent: number) => `color-mix(in srgb, var(${color}) ${percent}%, transparent)`;

const layout = EditorView.theme({
  '&': { minHeight: 'var(--editor-height)', maxHeight: '72vh', fontSize: '0.8125rem' },
  '&.cm-focused': { outline: '2px solid var(--accent)', outlineOffset: '-2px', borderRadius: '4px' },
  '.cm-scroller': { flexGrow: 1, overflow: 'auto', margin: '2px', fontFamily: 'var(--mono)', lineHeight: 1.7 },
  '.cm-content': { padding: 'var(--space-3) 0', caretColor: 'var(--text)' },
  '.cm-line': { padding: '0 var(--space-4) 0 var(--space-2)' },
  '.cm-gutters': { border: 0, background: 'var(--surface)', color: 'var(--muted)' },
  '.cm-lineNumbers .cm-gutterElement': { minWidth: '44px', padding: '0 var(--space-2)' },
  '.cm-activeLine, .cm-activeLineGutter': { background: 'none' },
  '&.cm-focused .cm-activeLine, &.cm-focused .cm-activeLineGutter': { background: tint('--text', 4) },
  '&.cm-focused .cm-matchingBracket': { background: tint('--accent', 20) },
  '.cm-specialChar': { color: 'var(--error)' },

  '.cm-lintRange-error': {
    background: 'var(--error-soft)',
    textDecoration: 'underline wavy var(--error)',
    textDecorationSkipInk: 'none',
    textUnderlineOffset: '3px',
  },
  '.cm-tooltip': {
    maxWidth: '480px',
    border: '1px solid var(--border)',
    borderRadius: 'var(--radius-small)',
    background: 'var(--surface)',
    boxShadow: 'var(--shadow-raised)',
  },
  '.cm-diagnostic': { padding: 'var(--space-2) var(--space-3)', border: 0, fontFamily: 'var(--font)' },

  '&.cm-merge-b .cm-changedLine': { background: 'var(--ok-soft)' },
  '&.cm-merge-b .cm-deletedChunk': { padding: '0 var(--space-2)', background: 'var(--warning-soft)' },
  '.cm-deletedChunk .cm-chunkButtons': { position: 'static', display: 'flex', gap: '6px', padding: '6px 0' },
  '.cm-deletedChunk .cm-chunkButtons button': {
    minHeight: '26px',
    margin: 0,
    padding: '0 var(--space-2)',
    border: '1px solid var(--border-strong)',
    borderRadius: 'var(--radius-small)',
    background: 'var(--surface)',
    color: 'var(--text)',
    font: '500 0.75rem var(--font)',
  },
  'button:focus-visible': { outline: '2px solid var(--accent)', outlineOffset: '1px' },
});

const colors = HighlightStyle.define([
  { tag: tags.keyword, color: 'var(--accent)', fontWeight: 600 },
  { tag: tags.string, color: 'var(--ok)' },
  { tag: tags.number, color: 'var(--warning)' },
  { tag: tags.comment, color: 'var(--muted)' },
]);

export const theme = [layout, syntaxHighlighting(colors)];
