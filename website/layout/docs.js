// Everything here is optional: the documentation can be read and searched without JavaScript.
'use strict';

const root = document.documentElement;
const themeKey = 'cube.theme'; // shared with the web UI

// This part runs before the first paint, so the page never flashes in the wrong theme.
root.classList.add('scripted');
try {
  const theme = localStorage.getItem(themeKey);
  if (theme === 'light' || theme === 'dark') root.dataset.theme = theme;
} catch {
  // Storage is blocked, so follow the system.
}

function element(tag, properties, ...children) {
  const created = Object.assign(document.createElement(tag), properties);
  created.append(...children);
  return created;
}

function switchTheme() {
  const system = matchMedia('(prefers-color-scheme: dark)').matches ? 'dark' : 'light';
  const theme = (root.dataset.theme ?? system) === 'dark' ? 'light' : 'dark';
  root.dataset.theme = theme;
  try {
    if (theme === system) localStorage.removeItem(themeKey);
    else localStorage.setItem(themeKey, theme);
  } catch {
    // The choice then only lasts for this page.
  }
}

function addCopyButton(block) {
  const button = element('button', { type: 'button', className: 'copy', ariaLive: 'polite' }, 'Copy');
  button.addEventListener('click', async () => {
    const commands = [...block.querySelectorAll('.command')].map((command) => command.textContent);
    try {
      await navigator.clipboard.writeText(commands.join('\n') || block.querySelector('code').textContent + '\n');
      button.textContent = 'Copied';
    } catch {
      button.textContent = 'Copy failed';
    }
    setTimeout(() => (button.textContent = 'Copy'), 2000);
  });
  block.append(button);
}

function suggestWhileTyping(form) {
  const input = form.querySelector('input');
  const list = form.querySelector('.suggestions');
  let request;

  input.addEventListener('input', async () => {
    request?.abort();
    request = new AbortController();
    let results = [];
    try {
      const url = `${form.action}?q=${encodeURIComponent(input.value)}`;
      results = await (await fetch(url, { headers: { Accept: 'application/json' }, signal: request.signal })).json();
    } catch (error) {
      if (error.name === 'AbortError') return; // Other errors show up when the form is submitted.
    }
    list.replaceChildren(
      ...results.slice(0, 6).map(({ Title, Section, URL, Snippet }) => {
        const title = element('b', {}, Section ? `${Title} › ${Section}` : Title);
        return element('li', {}, element('a', { href: URL }, title, element('span', {}, Snippet)));
      }),
    );
    list.hidden = results.length === 0;
  });

  form.addEventListener('keydown', (event) => {
    const stops = [input, ...list.querySelectorAll('a')];
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    if (step && !list.hidden) {
      event.preventDefault();
      stops.at((stops.indexOf(document.activeElement) + step) % stops.length).focus();
    } else if (event.key === 'Escape') {
      input.focus();
      list.hidden = true;
    }
  });

  // Clicks close the list rather than blur events, because Safari doesn't focus a link when it is clicked.
  document.addEventListener('click', (event) => (list.hidden ||= event.target !== input));
  document.addEventListener('focusin', (event) => (list.hidden ||= !form.contains(event.target)));
  document.addEventListener('keydown', (event) => {
    const shortcut = event.ctrlKey || event.metaKey ? event.key === 'k' : event.key === '/' && event.target !== input;
    if (!shortcut) return;
    event.preventDefault();
    input.focus();
    input.select();
  });
}

function markCurrentHeading() {
  const links = [...document.querySelectorAll('.outline a')];
  const top = (link) => document.getElementById(decodeURIComponent(link.hash.slice(1))).getBoundingClientRect().top;
  const current = links.findLast((link) => top(link) < 120);
  for (const link of links) link.ariaCurrent = link === current ? 'location' : null;
}

function revealCurrentPage() {
  const pages = document.querySelector('.pages');
  const link = pages.querySelector('[aria-current]');
  if (link && link.offsetTop > pages.clientHeight - 80) pages.scrollTop = link.offsetTop - pages.clientHeight / 2;
}

document.addEventListener('DOMContentLoaded', () => {
  document.querySelector('.theme').addEventListener('click', switchTheme);
  // Browsers only offer the clipboard on HTTPS and loopback addresses.
  if (navigator.clipboard) document.querySelectorAll('.code').forEach(addCopyButton);
  suggestWhileTyping(document.querySelector('.search'));
  revealCurrentPage();
  markCurrentHeading();
  document.addEventListener('scroll', markCurrentHeading, { passive: true });
});
