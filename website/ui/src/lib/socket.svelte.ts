// The tab's only WebSocket. It carries all subscriptions and reconnects automatically. See GET /v1/watch in api.md.
import { ApiError } from './api';
import type { SocketLogin, SubscriptionMessage, SubscriptionRequest } from './schema';
import { session } from './session.svelte';

export interface Subscription {
  /** Called again after each reconnect, so that a stream can resume where it left off. */
  path(): string;
  stream?: boolean;
  receive(message: SubscriptionMessage): void;
}

const silenceMs = 15_000; // three missed heartbeats
const hiddenMs = 30_000; // after this long, a hidden tab stops costing the servers anything
const minRetryMs = 500;
const maxRetryMs = 15_000;

class Socket {
  state = $state<'connecting' | 'live' | 'disconnected'>('connecting');
  /** When the agent last sent anything, in Unix milliseconds. */
  heardAt = $state(0);
  retryAt = $state(0);
  /** The reason for the latest disconnect, if the agent gave one. */
  error = $state<ApiError>();

  #socket?: WebSocket;
  #subscriptions = new Map<number, Subscription>();
  #nextID = 1;
  #failures = 0;
  #timer = 0; // for the next retry or, while connected, for detecting silence

  /** Keeps the socket connected until the returned function is called. */
  start(): () => void {
    const stopped = new AbortController();
    let pause = 0;
    const onVisibilityChange = () => {
      clearTimeout(pause);
      if (document.hidden) pause = window.setTimeout(() => this.#pause(), hiddenMs);
      else if (!this.#socket) this.connect();
    };
    document.addEventListener('visibilitychange', onVisibilityChange, stopped);
    window.addEventListener('online', () => this.connect(), stopped);
    // Don't wait for the heartbeats to stop. If the agent is on this machine, the retry succeeds anyway.
    window.addEventListener('offline', () => this.#socket && this.#retry(), stopped);
    this.connect();
    return () => {
      stopped.abort();
      clearTimeout(pause);
      this.#pause();
    };
  }

  connect() {
    this.#close();
    const socket = new WebSocket(`${location.origin.replace('http', 'ws')}/v1/watch`);
    let decoded = Promise.resolve(); // decompression is asynchronous, but messages must stay in order
    socket.binaryType = 'arraybuffer';
    socket.onopen = () => {
      socket.send(JSON.stringify({ Token: session.token } satisfies SocketLogin));
      for (const id of this.#subscriptions.keys()) this.#request(id);
    };
    socket.onmessage = (event) => {
      decoded = decoded
        .then(async () => {
          const message = await decode(event.data);
          if (this.#socket === socket) this.#receive(message);
        })
        .catch(reportError);
    };
    socket.onclose = () => decoded.then(() => this.#socket === socket && this.#retry());
    this.#socket = socket;
    this.#expectMessage();
  }

  /** Starts a subscription and returns a function that cancels it. */
  subscribe(subscription: Subscription): () => void {
    const id = this.#nextID++;
    this.#subscriptions.set(id, subscription);
    this.#request(id);
    return () => {
      if (this.#subscriptions.delete(id)) this.#send({ Sub: id });
    };
  }

  #request(id: number) {
    const subscription = this.#subscriptions.get(id)!;
    this.#send({ Sub: id, Path: subscription.path(), Stream: subscription.stream });
  }

  #send(message: SubscriptionRequest) {
    if (this.#socket?.readyState === WebSocket.OPEN) this.#socket.send(JSON.stringify(message));
  }

  #receive(message: SubscriptionMessage) {
    if (message.Error && !message.Sub) {
      this.error = new ApiError(message.Error.Code, message.Error.Message);
      if (this.error.code === 'unauthenticated') session.expire();
      return;
    }
    this.state = 'live';
    this.heardAt = Date.now();
    this.error = undefined;
    this.#failures = 0;
    this.#expectMessage();
    const id = message.Sub ?? 0;
    const subscription = this.#subscriptions.get(id);
    if (subscription?.stream && (message.End || message.Error)) this.#subscriptions.delete(id);
    subscription?.receive(message);
  }

  #expectMessage() {
    clearTimeout(this.#timer);
    this.#timer = window.setTimeout(() => this.#retry(), silenceMs);
  }

  #retry() {
    this.#close();
    // The jitter keeps a hundred tabs from reconnecting at the same moment.
    const limit = Math.min(maxRetryMs, minRetryMs * 2 ** ++this.#failures);
    const delay = (limit * (1 + Math.random())) / 2;
    this.state = 'disconnected';
    this.retryAt = Date.now() + delay;
    this.#timer = window.setTimeout(() => this.connect(), delay);
  }

  #pause() {
    this.#close();
    this.state = 'connecting';
  }

  #close() {
    clearTimeout(this.#timer);
    this.#socket?.close();
    this.#socket = undefined;
  }
}

/** Decodes a message. A binary message consists of a JSON header, a newline and the compressed body. */
async function decode(data: string | ArrayBuffer): Promise<SubscriptionMessage> {
  if (typeof data === 'string') return JSON.parse(data);
  const bytes = new Uint8Array(data);
  const newline = bytes.indexOf(10);
  const header = JSON.parse(new TextDecoder().decode(bytes.subarray(0, newline)));
  const body = new Blob([bytes.subarray(newline + 1)]).stream().pipeThrough(new DecompressionStream('gzip'));
  return { ...header, Body: await new Response(body).json() };
}

export const socket = new Socket();
