// A client for a gateway of distributed-actor. It is generated: `GET /client.ts` returns the current one.

/** The settings of a client. */
export interface ClientOptions {
  /** Sent as `Authorization: Bearer ..`. A function is asked for each call and subscription, and again when the token has expired. */
  token?: string | (() => string | Promise<string>) | undefined;
  headers?: Record<string, string>;
  /** `"include"` sends cookies to a gateway of another origin. */
  credentials?: "omit" | "same-origin" | "include";
  /** For how long a call is repeated, in milliseconds. The default is 30,000. It may be `Infinity`, but a call that may have run is repeated for at most 90 minutes. */
  retryMs?: number;
  /** Called when the gateway has answered, and whenever it is lost or found again. */
  onConnection?: (isOnline: boolean) => void;
  /** `false` sends a request of its own for each call and subscription. So does a client with its own `fetch`. */
  socket?: boolean;
  fetch?: typeof fetch;
  /** Replaces the real time in tests. Times are in milliseconds, and `after` returns a function that cancels its timer. */
  clock?: { now: () => number; after: (time: number, run: () => void) => () => void };
}

/** The settings of one call. `E` is the method's own error. */
export interface CallOptions<E = unknown> {
  /** Cancels a call, or ends a stream. */
  signal?: AbortSignal;
  /** A key of your own, with which the call takes effect once even after the page was loaded again. An entity remembers it for a day. Without a login, use `crypto.randomUUID()`. */
  idempotencyKey?: string;
  /** Gets the errors after which a subscription goes on. Without it, the errors of a live method are thrown. */
  onError?: (error: GatewayError<E>) => void;
}

type StringMap = Record<string, string>;
type $clock = ClientOptions["clock"] & {};

/** The error of a call. `E` is the method's own error: see `isErrorOf`. */
export class GatewayError<E = unknown> extends Error {
  /** The status of HTTP, or 0 if there was no answer. */
  declare status: number;
  /** What has gone wrong, such as `log-truncated`, unless it is the method's own error. */
  declare code?: string;
  /** The seconds that the gateway has asked the client to wait. */
  declare retryAfter?: number;
  /** Whether the method ran. */
  declare outcome: "not-executed" | "unknown" | "executed";
  /** The method's own error, if it has returned one. */
  declare error?: E;
}

// What only some platforms have.
const host: any = globalThis;

const realClock: $clock = {
  now: () => (host.performance ?? Date).now(),
  after: (time, run) => {
    const timer = setTimeout(run, time);
    return () => clearTimeout(timer);
  },
};

const failure: (status: number, body: any) => GatewayError = (status, body) =>
  Object.assign(new GatewayError(body.message), { name: "GatewayError", status, outcome: "unknown" }, body);

const noAnswer: (cause: unknown) => GatewayError = (cause) =>
  failure(0, { code: "no-answer", message: `no answer from the gateway: ${cause}`, cause });

const random: () => string = () =>
  Array.from(crypto.getRandomValues(new Uint32Array(4)), (part) => part.toString(36)).join("-");

// The gateway marks the numbers that `JSON.parse` would round. They pass it inside objects with this key.
const MARK = random();

const parse: (text: string) => any = (text) => {
  if (!/\dE[01]\b/.test(text)) return JSON.parse(text);
  let isText = false;
  const wrapped = text.replace(/\\.|"|-?[\d.]+(?:E[01]\b)?/g, (token) => {
    if (token === '"') isText = !isText;
    return isText || !/^-?\d+E/.test(token) ? token : `{"${MARK}":"${token}"}`;
  });
  return JSON.parse(wrapped, (_, value) => {
    const marked = value?.[MARK];
    return marked === undefined ? value : marked.endsWith("E0") ? BigInt(marked.slice(0, -2)) : NaN;
  });
};

const print: (args: unknown) => string = (args) =>
  JSON.stringify(args ?? {}, (_, value) => {
    if (typeof value === "bigint") return MARK + value;
    return typeof value === "number" && !Number.isFinite(value) ? String(value) : value;
  }).replace(new RegExp(`"${MARK}(-?\\d+)"`, "g"), "$1");

export { failure, host, noAnswer, parse, print, random, realClock, type $clock, type StringMap };
