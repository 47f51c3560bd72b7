export const toasts = $state({ text: '' });

const visibleMs = 5000;
let timer = 0;

/** Briefly shows a message, such as a confirmation that an action has succeeded. */
export function toast(text: string) {
  toasts.text = text;
  clearTimeout(timer);
  timer = window.setTimeout(() => (toasts.text = ''), visibleMs);
}
