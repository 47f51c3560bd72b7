// The browser's side of an exec session. The frames are described under "Exec" in api.md.
import { ApiError, segment } from '../lib/api';
import type { ExecRequest, ExitStatus, SocketLogin, SocketStatus, WindowSize } from '../lib/schema';

export interface Size {
  rows: number;
  cols: number;
}

/** Has an exit code, an error, or both if the command could not be started. */
export interface Result {
  code?: number;
  error?: ApiError;
}

interface Handlers {
  started(): void;
  /** Returns the number of bytes that are waiting to be displayed. */
  output(data: Uint8Array): number;
  ended(result: Result): void;
}

const headerBytes = 5;
const maxPayload = 32 << 10;
const initialWindow = 256 << 10;
const keepaliveMs = 10_000;
const silenceMs = 60_000;
// WebSockets have no flow control in a browser, so a command like "yes" could otherwise fill the tab's memory.
const maxUndisplayed = 32 << 20;

export class Connection {
  #socket: WebSocket;
  #handlers: Handlers;
  #size: Size;
  #state: 'connecting' | 'running' | 'ended' = 'connecting';
  #input: Uint8Array[] = [];
  #window = initialWindow;
  #sentAt = 0;
  #silence = 0;
  #keepalive = window.setInterval(() => this.#keepAlive(), keepaliveMs);

  constructor(instanceID: string, token: string, command: string[], size: Size, handlers: Handlers) {
    this.#handlers = handlers;
    this.#size = size;
    const socket = new WebSocket(`${location.origin.replace('http', 'ws')}/v1/allocations/${segment(instanceID)}/exec`);
    socket.binaryType = 'arraybuffer';
    socket.onopen = () => {
      const Size: WindowSize = { Rows: size.rows, Columns: size.cols };
      socket.send(JSON.stringify({ Token: token } satisfies SocketLogin));
      const request: ExecRequest = { Command: command, Env: { TERM: 'xterm-256color' }, Stdin: true, TTY: true, Size };
      socket.send(JSON.stringify(request));
    };
    socket.onmessage = ({ data }) => this.#receive(data);
    socket.onclose = () =>
      this.#fail(this.#state === 'running' ? 'the connection was lost' : 'failed to connect to the agent');
    this.#socket = socket;
    this.#expectMessage();
  }

  type(data: Uint8Array) {
    this.#input.push(data);
    this.#sendInput();
  }

  resize(size: Size) {
    this.#size = size;
    this.#send('s', new Uint8Array([size.rows >> 8, size.rows, size.cols >> 8, size.cols]));
  }

  /** Closes the connection, which kills the command. */
  close(result: Result = {}) {
    if (this.#state === 'ended') return;
    this.#state = 'ended';
    clearTimeout(this.#silence);
    clearInterval(this.#keepalive);
    this.#socket.close();
    this.#handlers.ended(result);
  }

  #fail(message: string) {
    this.close({ error: new ApiError('unreachable', message) });
  }

  #receive(data: string | ArrayBuffer) {
    if (this.#state === 'ended') return;
    this.#expectMessage();
    if (typeof data === 'string') return this.#receiveStatus(JSON.parse(data));
    const payload = new Uint8Array(data, headerBytes);
    switch (String.fromCharCode(new Uint8Array(data)[0])) {
      case 'o':
      case 'r':
        if (this.#handlers.output(payload) > maxUndisplayed) {
          this.#fail('the command was stopped because the browser could not keep up with its output');
        }
        break;
      case 'w':
        this.#window += new DataView(data).getUint32(headerBytes);
        this.#sendInput();
        break;
      case 'x':
        const { Code, Error }: ExitStatus = JSON.parse(new TextDecoder().decode(payload));
        this.close({ code: Code, error: Error && new ApiError(Error.Code, Error.Message) });
    }
    // Timers in a background tab fire only once a minute, which is too late. Messages aren't delayed.
    this.#keepAlive();
  }

  #receiveStatus({ Error }: SocketStatus) {
    if (Error) return this.close({ error: new ApiError(Error.Code, Error.Message) });
    this.#state = 'running';
    this.#handlers.started();
    this.resize(this.#size); // in case it changed while connecting
    this.#sendInput();
  }

  #sendInput() {
    while (this.#state === 'running' && this.#input.length > 0 && this.#window > 0) {
      const chunk = this.#input[0].subarray(0, Math.min(this.#window, maxPayload));
      this.#input[0] = this.#input[0].subarray(chunk.length);
      if (this.#input[0].length === 0) this.#input.shift();
      this.#window -= chunk.length;
      this.#send('i', chunk);
    }
  }

  #keepAlive() {
    if (performance.now() - this.#sentAt >= keepaliveMs) this.#send('h', new Uint8Array());
  }

  #send(kind: string, payload: Uint8Array) {
    if (this.#state !== 'running') return;
    const frame = new Uint8Array(headerBytes + payload.length);
    frame[0] = kind.charCodeAt(0);
    new DataView(frame.buffer).setUint32(1, payload.length);
    frame.set(payload, headerBytes);
    this.#socket.send(frame);
    this.#sentAt = performance.now();
  }

  #expectMessage() {
    clearTimeout(this.#silence);
    this.#silence = window.setTimeout(() => this.#fail('the agent has not responded for a minute'), silenceMs);
  }
}
