// Sets up xterm.js. The command's output is untrusted, so it can only draw on the screen: there are no add-ons for the
// clipboard or for links, and the title isn't passed on.
import { FitAddon } from '@xterm/addon-fit';
import { Terminal } from '@xterm/xterm';
import '@xterm/xterm/css/xterm.css';

const hyperlinkCode = 8;

/** Opens a terminal that fills parent. It calls leave when the user presses Ctrl+Shift+Period. */
export function openScreen(parent: HTMLElement, leave: () => void): { terminal: Terminal; close(): void } {
  const style = getComputedStyle(parent);
  const terminal = new Terminal({
    fontFamily: style.getPropertyValue('--mono'),
    fontSize: 13,
    lineHeight: 1.2,
    scrollback: 5000,
    minimumContrastRatio: 4.5,
    theme: { background: style.backgroundColor, foreground: style.color, selectionBackground: '#6468e866' },
  });
  terminal.parser.registerOscHandler(hyperlinkCode, () => true); // xterm.js supports these links without an add-on
  terminal.attachCustomKeyEventHandler((event) => {
    // The command needs Tab and Escape, so leaving takes another key. Browsers reserve Shift+Escape.
    if (!(event.code === 'Period' && event.ctrlKey && event.shiftKey)) return true;
    event.preventDefault();
    if (event.type === 'keydown') leave();
    return false;
  });
  const fit = new FitAddon();
  terminal.loadAddon(fit);
  terminal.open(parent);
  fit.fit();
  const observer = new ResizeObserver(() => fit.fit());
  observer.observe(parent);
  return {
    terminal,
    close() {
      observer.disconnect();
      terminal.dispose();
    },
  };
}
