import { createSubscriber } from 'svelte/reactivity';

const subscribe = createSubscriber((update) => {
  const timer = setInterval(update, 1000);
  return () => clearInterval(timer);
});

/** Returns the current time. Anything that displays the result is updated every second. */
export function now(): number {
  subscribe();
  return Date.now();
}
