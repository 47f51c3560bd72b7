// Settings that apply to all tabs of a browser. The documentation reads the theme from the same key.

export type Theme = 'light' | 'dark' | '';

class Preferences {
  /** Empty to follow the system. */
  theme = $state<Theme>('');
  /** Single-key shortcuts can interfere with speech input, so they can be turned off. */
  shortcuts = $state(true);

  constructor() {
    this.#load();
    addEventListener('storage', () => this.#load());
  }

  setTheme(theme: Theme) {
    localStorage.setItem('cube.theme', theme);
    this.#load();
  }

  setShortcuts(enabled: boolean) {
    localStorage.setItem('cube.shortcuts', enabled ? 'on' : 'off');
    this.#load();
  }

  #load() {
    const theme = (localStorage.getItem('cube.theme') ?? '') as Theme;
    document.documentElement.dataset.theme = theme;
    this.theme = theme;
    this.shortcuts = localStorage.getItem('cube.shortcuts') !== 'off';
  }
}

export const preferences = new Preferences();
