// A client for a gateway of distributed-actor. It is generated: `GET /client.ts` returns the current one.

/** The settings of a client. */
export interface ClientOptions {
  /** Sent as `Authorization: Bearer ..`. A function is asked for each request, so that it can renew the token. */
  token?: string | (() => string | Promise<string>);
  headers?: Record<string, string>;
  /** `"include"` sends cookies to a gateway of another origin. */
  credentials?: "omit" | "same-origin" | "include";
  /** For how long a call is repeated, in milliseconds. The default is 30,000. Live values never give up. */
  retryMs?: number;
  fetch?: typeof fetch;
}

/** The settings of one call. */
export interface CallOptions {
  /** Cancels a call, or ends a stream. */
  signal?: AbortSignal;
  /** A key of your own, with which the call takes effect once even after the page was loaded again. */
  idempotencyKey?: string;
}

/** A value as an argument. An integer of 64 bits is a `bigint`, and may also be sent as a `number`. */
export type Sent<T> = T extends bigint ? bigint | number : T extends object ? { [K in keyof T]: Sent<T[K]> } : T;

/** A method that takes the arguments `A`, and returns `R`. */
export type Callable<A, R> = {} extends A
  ? (args?: Sent<A>, options?: CallOptions) => R
  : (args: Sent<A>, options?: CallOptions) => R;

/** A method of an entity that only reads. `live` yields its value now, and after each change. */
export type Watchable<A, T> = Callable<A, Promise<T>> & { live: Callable<A, AsyncGenerator<T, void>> };

type MethodKind = "call" | "once" | "read" | "stream" | "follow";
type ServiceTable = [name: string, path: string, isKeyed: boolean, methods: [string, MethodKind][]][];
type StringMap = Record<string, string>;
type ClientState = { urls: string[]; at: number; options: ClientOptions; id: string; count: number; open: Map<number, string> };
type Attempt = { signal: AbortSignal; extend: () => void; end: () => void };

/** The error of a call. */
export class GatewayError extends Error {
  /** The status of HTTP, or 0 if there was no answer. */
  declare status: number;
  /** Whether the method ran. */
  declare outcome: "not-executed" | "unknown" | "executed";
  /** The method's own error, if it has returned one. */
  declare error?: unknown;
}

// The gateway answers a call within 10 s, and sends a comment on a stream every 15 s.
const SILENCE_MS = 35_000;

const failure: (status: number, body: any) => GatewayError = (status, body) =>
  Object.assign(new GatewayError(body.message), { name: "GatewayError", status, outcome: "unknown" }, body);

const isTransient: (error: GatewayError) => boolean = (error) =>
  !("error" in error) && ([0, 502, 503, 504].includes(error.status) || (error.status === 500 && error.outcome === "unknown"));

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

// Returns a signal that aborts a request when the caller does, or when the gateway is silent for too long.
const attempt: (outer: AbortSignal | undefined) => Attempt = (outer) => {
  outer?.throwIfAborted();
  const controller = new AbortController();
  const end = () => {
    clearTimeout(timer);
    outer?.removeEventListener("abort", end);
    controller.abort();
  };
  let timer = setTimeout(end, SILENCE_MS);
  outer?.addEventListener("abort", end);
  const extend = () => {
    clearTimeout(timer);
    timer = setTimeout(end, SILENCE_MS);
  };
  return { signal: controller.signal, extend, end };
};

const credentials: (client: ClientState) => Promise<StringMap> = async ({ options: { token, headers } }) => {
  const bearer = typeof token === "function" ? await token() : token;
  const all = { ...headers, ...(bearer === undefined ? {} : { authorization: `Bearer ${bearer}` }) };
  // Throws for a header that cannot be sent, which `fetch` would report like a broken connection.
  new Headers(all);
  return all;
};

const send: (client: ClientState, url: string, body: string, headers: StringMap, signal: AbortSignal) => Promise<Response> = async ({ options }, url, body, headers, signal) => {
  const init = { method: "POST", body, signal, headers: { "content-type": "application/json", ...headers } };
  const response = await (options.fetch ?? fetch)(url, { ...init, ...(options.credentials && { credentials: options.credentials }) });
  if (response.ok) return response;
  const text = await response.text();
  // A proxy answers in its own form.
  throw failure(response.status, /^\{.*"outcome":/.test(text) ? parse(text) : { message: `HTTP ${response.status}` });
};

const asFailure: (error: unknown) => GatewayError = (error) =>
  error instanceof GatewayError ? error : failure(0, { message: `no answer from the gateway: ${error}`, cause: error });

// Waits before the next attempt, which goes to the next gateway.
const pause: (client: ClientState, at: number, failures: number) => Promise<void> = (client, at, failures) => {
  if (client.at === at) client.at = (at + 1) % client.urls.length;
  return new Promise((resolve) => setTimeout(resolve, Math.min(25 * 2 ** failures, 1000) * (0.5 + Math.random() / 2)));
};

const call: (client: ClientState, path: string, kind: MethodKind, args: unknown, options?: CallOptions) => Promise<unknown> = async (client, path, kind, args, options = {}) => {
  const [body, end, number] = [print(args), Date.now() + (client.options.retryMs ?? 30_000), ++client.count];
  const entity = path.slice(0, path.lastIndexOf("/"));
  const key: () => string[][] = () => {
    if (kind !== "once") return [];
    if (options.idempotencyKey !== undefined) return [["idempotency-key", options.idempotencyKey]];
    // The entity keeps the results of this client from the oldest call on that has none yet.
    const oldest = Array.from(client.open).find(([, known]) => known === entity)?.[0] ?? number;
    return [["idempotency-key", `${client.id}.${number}`], ["idempotency-oldest", `${oldest}`]];
  };
  if (kind === "once") client.open.set(number, entity);
  try {
    for (let failures = 0, mayHaveRun = false; ; failures++) {
      const headers = { ...(await credentials(client)), ...Object.fromEntries(key()), accept: "application/json; numbers=marked" };
      const [at, request] = [client.at, attempt(options.signal)];
      try {
        return parse(await (await send(client, client.urls[at] + path, body, headers, request.signal)).text());
      } catch (thrown) {
        options.signal?.throwIfAborted();
        const error = asFailure(thrown);
        if (error.outcome !== "not-executed") mayHaveRun = true;
        else if (mayHaveRun) error.outcome = "unknown";
        if (!isTransient(error) || (mayHaveRun && kind === "call") || Date.now() >= end) throw error;
      } finally {
        request.end();
      }
      await pause(client, at, failures);
    }
  } finally {
    client.open.delete(number);
  }
};

// Yields the fields of each server-sent event.
const events: (response: Response, request: Attempt) => AsyncGenerator<StringMap, void> = async function* (response, request) {
  const [reader, decoder] = [response.body?.getReader(), new TextDecoder()];
  let [rest, fields] = ["", new Map()];
  for (let chunk; (chunk = (await reader?.read())?.value); ) {
    const lines = decoder.decode(chunk, { stream: true }).split("\n");
    lines[0] = rest + lines[0];
    rest = lines.pop() ?? "";
    request.extend();
    for (const line of lines) {
      const colon = line.indexOf(": ");
      if (colon > 0) fields.set(line.slice(0, colon), line.slice(colon + 2));
      if (line !== "" || !fields.has("data")) continue;
      yield Object.fromEntries(fields);
      request.extend();
      fields = new Map();
    }
  }
  throw new Error("the stream was cut off");
};

const stream: (client: ClientState, path: string, resumes: boolean, args: unknown, options?: CallOptions) => AsyncGenerator<unknown, void> = async function* (client, path, resumes, args, { signal } = {}) {
  const [body, end] = [print(args), Date.now() + (client.options.retryMs ?? 30_000)];
  const headers: StringMap = { accept: "text/event-stream; numbers=marked" };
  for (let failures = 0; !signal?.aborted; failures++) {
    const all = { ...(await credentials(client)), ...headers };
    if (signal?.aborted) return;
    const [at, request] = [client.at, attempt(signal)];
    let isOpen = false;
    try {
      const response = await send(client, client.urls[at] + path, body, all, request.signal);
      isOpen = true;
      for await (const { event, id, data = "" } of events(response, request)) {
        if (event === "end" || signal?.aborted) return;
        if (event === "error") throw failure(500, parse(data));
        if (id !== undefined) headers["last-event-id"] = id;
        failures = 0;
        yield parse(data);
      }
    } catch (thrown) {
      if (signal?.aborted) return;
      const error = asFailure(thrown);
      // An admission that has expired may be renewed.
      const goesOn = resumes
        ? isTransient(error) || (isOpen && error.status === 401)
        : isTransient(error) && error.outcome === "not-executed" && Date.now() < end;
      if (!goesOn) throw error;
    } finally {
      request.end();
    }
    await pause(client, at, failures);
  }
};

/** Creates a client for the gateway at `url`. With several, it turns to the next one when one fails. */
export const connect: (url: string | string[], options?: ClientOptions) => Api = (url, options = {}) => {
  const urls = [url].flat().map((one) => one.replace(/\/+$/, ""));
  if (urls.length === 0) throw new RangeError("a client needs the URL of a gateway");
  const client = { urls, at: 0, options, id: random(), count: 0, open: new Map() };
  const method: (path: string, kind: MethodKind) => unknown = (path, kind) => {
    const streamed: Callable<any, unknown> = (args, options) => stream(client, path, kind !== "stream", args, options);
    const called: Callable<any, unknown> = (args, options) => call(client, path, kind, args, options);
    if (kind === "stream" || kind === "follow") return streamed;
    return kind === "read" ? Object.assign(called, { live: streamed }) : called;
  };
  const api: any = Object.fromEntries(
    services.map(([name, path, isKeyed, methods]) => {
      const actor: (path: string) => unknown = (path) =>
        Object.fromEntries(methods.map(([name, kind]) => [name, method(`${path}/${encodeURIComponent(name)}`, kind)]));
      const entity: (key: string) => unknown = (key) => {
        // `fetch` would take them for steps in the path.
        if (key === "." || key === "..") throw new RangeError(`a URL cannot hold the key "${key}"`);
        return actor(`${path}/${encodeURIComponent(key)}`);
      };
      return [name, isKeyed ? entity : actor(path)];
    }),
  );
  return api;
};

// The exposed methods.

export interface Api {}

const services: ServiceTable = [];
