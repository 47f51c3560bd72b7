// Everything that touches CodeMirror.
import { defaultKeymap, history, historyKeymap, isolateHistory } from '@codemirror/commands';
import { bracketMatching, indentOnInput } from '@codemirror/language';
import { setDiagnostics } from '@codemirror/lint';
import { diff, unifiedMergeView } from '@codemirror/merge';
import { Compartment, EditorState } from '@codemirror/state';
import {
  EditorView,
  highlightActiveLine,
  highlightActiveLineGutter,
  highlightSpecialChars,
  keymap,
  lineNumbers,
} from '@codemirror/view';
import type { ErrorDetail } from '../lib/schema';
import { hcl } from './hcl';
import { theme } from './theme';

// Tab isn't bound, so it moves the focus as it does everywhere else. Ctrl-Enter is left to the page.
const keys = [...defaultKeymap.filter((binding) => binding.key !== 'Mod-Enter'), ...historyKeymap];

// When Chrome replaces selected text itself, it tries to preserve the colors with an inline style, which violates the
// content security policy.
const typeOverSelection = EditorView.domEventHandlers({
  beforeinput({ inputType, data }, view) {
    const { state } = view;
    if (inputType !== 'insertText' || !data || state.selection.main.empty || state.readOnly) return false;
    view.dispatch(state.replaceSelection(data), { userEvent: 'input.type', scrollIntoView: true });
    return true;
  },
});

export class TextView {
  #view: EditorView;
  #access = new Compartment();
  #comparison = new Compartment();

  constructor(host: HTMLElement, text: string, onchange: (text: string) => void) {
    // In a document, CodeMirror adds a style element, which the content security policy forbids. In a shadow root, it
    // uses a constructed style sheet instead.
    const root = host.attachShadow({ mode: 'open' });
    const extensions = [
      [hcl, theme, history(), keymap.of(keys), indentOnInput(), bracketMatching(), EditorView.lineWrapping],
      [lineNumbers(), highlightActiveLine(), highlightActiveLineGutter(), highlightSpecialChars()],
      [typeOverSelection, this.#access.of([]), this.#comparison.of([])],
      EditorView.contentAttributes.of({ 'aria-label': 'Task file', tabindex: '0' }),
      EditorView.updateListener.of((update) => update.docChanged && onchange(update.state.doc.toString())),
    ];
    this.#view = new EditorView({ doc: text, extensions, root, parent: root });
  }

  /** Only replaces the parts that differ, so that the cursor stays where it is. Ctrl-Z undoes the change. */
  setText(text: string) {
    const next = this.#view.state.toText(text).toString();
    const changes = diff(this.#view.state.doc.toString(), next, { timeout: 200 }).map((change) => ({
      from: change.fromA,
      to: change.toA,
      insert: next.slice(change.fromB, change.toB),
    }));
    if (changes.length > 0) this.#view.dispatch({ changes, annotations: isolateHistory.of('full') });
  }

  setReadOnly(readOnly: boolean) {
    const extensions = [EditorState.readOnly.of(readOnly), EditorView.editable.of(!readOnly)];
    this.#view.dispatch({ effects: this.#access.reconfigure(extensions) });
  }

  mark(problems: ErrorDetail[]) {
    const diagnostics = problems.map(({ Line, Column, Length, Message }) => ({
      from: this.#offset(Line, Column),
      to: this.#offset(Line, Column + Length),
      severity: 'error' as const,
      message: Message,
    }));
    this.#view.dispatch(setDiagnostics(this.#view.state, diagnostics));
  }

  /** Shows somebody else's text wherever it differs, with buttons to choose between the two. */
  compareWith(original?: string) {
    // The merge view only reads the original when it is first added.
    this.#view.dispatch({ effects: this.#comparison.reconfigure([]) });
    if (original === undefined) return;
    const mergeControls = (type: string, action: (event: MouseEvent) => void) => {
      const button = document.createElement('button');
      button.textContent = type === 'accept' ? 'Keep mine' : 'Use theirs';
      button.onclick = (event) => {
        action(event);
        this.focus(); // the button is gone
      };
      return button;
    };
    const extension = unifiedMergeView({ original, mergeControls, gutter: false, highlightChanges: false });
    this.#view.dispatch({ effects: this.#comparison.reconfigure(extension) });
  }

  reveal(line: number, column = 1) {
    this.#view.dispatch({ selection: { anchor: this.#offset(line, column) }, scrollIntoView: true });
    this.focus();
  }

  focus() {
    this.#view.focus();
  }

  destroy() {
    this.#view.destroy();
  }

  /** The API counts code points, but JavaScript counts UTF-16 units. */
  #offset(line: number, column: number): number {
    const { doc } = this.#view.state;
    const { from, text } = doc.line(Math.min(Math.max(line, 1), doc.lines));
    return from + [...text].slice(0, column - 1).join('').length;
  }
}
