// A client for a gateway of distributed-actor. It is generated: `GET /client.ts` returns the current one.

/** The settings of a client. */
export interface ClientOptions {
  /** Sent as `Authorization: Bearer ..`. A function is asked for each request, so that it can renew the token. */
  token?: string | (() => string | Promise<string>);
  headers?: Record<string, string>;
  /** `"include"` sends cookies to a gateway of another origin. */
  credentials?: "omit" | "same-origin" | "include";
  /** For how long a call is repeated, in milliseconds. The default is 30,000. */
  retryMs?: number;
  /** Called when the gateway has answered, and whenever it is lost or found again. */
  onConnection?: (isOnline: boolean) => void;
  /** `false` sends a request of its own for each call and subscription. So does a client with its own `fetch`. */
  socket?: boolean;
  fetch?: typeof fetch;
}

/** The settings of one call. */
export interface CallOptions {
  /** Cancels a call, or ends a stream. */
  signal?: AbortSignal;
  /** A key of your own, with which the call takes effect once even after the page was loaded again. */
  idempotencyKey?: string;
  /** Gets the errors after which a subscription goes on. Without it, the errors of a live method are thrown. */
  onError?: (error: GatewayError) => void;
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
type MethodOrder = "free" | "waits" | "shared" | "alone";
type ServiceTable = [name: string, path: string, isKeyed: boolean, methods: [string, MethodKind, MethodOrder][]][];
type StringMap = Record<string, string>;
type Attempt = { signal: AbortSignal; extend: () => void; end: () => void; resumes: boolean; isPlain: boolean; isWithdrawn: boolean };
type GatewayPost = { path: string; body: string; headers: StringMap };
type SocketHead = { id?: number; status?: number; headers?: StringMap; open?: boolean };
type OpenSocket = { post: (request: GatewayPost, signal: AbortSignal) => Promise<Response>; close: () => void };
type GatewayLink = { url: string; socket?: Promise<OpenSocket | undefined> | undefined; hasFailed: boolean; dialsAt: number };
type EntityTurns = { all: Promise<unknown>; alone: Promise<unknown>; count: number };
type GatewayStream = { path: string; body: string; resumes: boolean; headers: StringMap; options: CallOptions };
type ClientState = {
  links: GatewayLink[];
  at: number;
  options: ClientOptions;
  id: string;
  count: number;
  open: Map<number, string>;
  turns: Map<string, EntityTurns>;
  attempts: Map<Attempt, GatewayLink>;
  usesSocket: boolean;
  hasReached: boolean;
  isOnline?: boolean;
};

/** The error of a call. */
export class GatewayError extends Error {
  /** The status of HTTP, or 0 if there was no answer. */
  declare status: number;
  /** What has gone wrong, such as `log-truncated`, unless it is the method's own error. */
  declare code?: string;
  /** The seconds that the gateway has asked the client to wait. */
  declare retryAfter?: number;
  /** Whether the method ran. */
  declare outcome: "not-executed" | "unknown" | "executed";
  /** The method's own error, if it has returned one. */
  declare error?: unknown;
}

// The gateway answers a call within 10 s, and sends a comment on a stream every 15 s.
const SILENCE_MS = 35_000;
// The time for a socket to open, and the time after a refusal until it is tried again.
const DIAL_MS = 5000;
const REDIAL_MS = 30_000;
// A subscription gives up after this time if its client has never had an answer. The URL is probably wrong.
const FIRST_ANSWER_MS = 5000;
// A longer body travels in a request of its own. It would hold up all others, and may exceed the limit of the socket.
const SOCKET_BODY_MAX = 16_000;
// The gateway sends 16 parts of a stream before it waits for the client to read them.
const PARTS_UNREPORTED_MAX = 8;

// What only some platforms have.
const host: any = globalThis;

const failure: (status: number, body: any) => GatewayError = (status, body) =>
  Object.assign(new GatewayError(body.message), { name: "GatewayError", status, outcome: "unknown" }, body);

// Returns the seconds that a `Retry-After` stands for.
const seconds: (after: unknown) => { retryAfter?: number } = (after) => {
  const retryAfter = /^\d+$/.test(`${after}`) ? +`${after}` : Math.max(0, (Date.parse(`${after}`) - Date.now()) / 1000);
  return isNaN(retryAfter) ? {} : { retryAfter };
};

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

// How to end each socket and each request. A page in the back/forward cache has to let go of its connections.
const busy: Map<object, () => void> = new Map();
const page: { shown?: Promise<unknown> | undefined } = {};
host.addEventListener?.("pagehide", () => {
  page.shown = new Promise((resolve) => host.addEventListener("pageshow", resolve, { once: true }));
  busy.forEach((withdraw) => withdraw());
});
host.addEventListener?.("pageshow", () => (page.shown = undefined));
// A socket would notice only after a long silence.
host.addEventListener?.("offline", () => busy.forEach((close, open) => "onmessage" in open && close()));

// Ends an attempt through no fault of the gateway. It is made again if that is safe.
const withdraw: (request: Attempt) => void = (request) => {
  request.isWithdrawn = true;
  request.end();
};

// Returns a signal that aborts a request when the caller does, or when the gateway is silent for too long.
const attempt: (client: ClientState, link: GatewayLink, outer: AbortSignal | undefined, resumes: boolean) => Attempt = (client, link, outer, resumes) => {
  outer?.throwIfAborted();
  const controller = new AbortController();
  const end = () => {
    clearTimeout(timer);
    outer?.removeEventListener("abort", end);
    client.attempts.delete(request);
    busy.delete(request);
    controller.abort();
  };
  let timer = setTimeout(end, SILENCE_MS);
  outer?.addEventListener("abort", end);
  const extend = () => {
    clearTimeout(timer);
    if (!controller.signal.aborted) timer = setTimeout(end, SILENCE_MS);
  };
  const request: Attempt = { signal: controller.signal, extend, end, resumes, isPlain: false, isWithdrawn: false };
  client.attempts.set(request, link);
  busy.set(request, () => withdraw(request));
  return request;
};

const setOnline: (client: ClientState, isOnline: boolean) => void = (client, isOnline) => {
  client.hasReached ||= isOnline;
  if (client.isOnline !== isOnline) queueMicrotask(() => client.options.onConnection?.(isOnline));
  client.isOnline = isOnline;
};

// Sends requests over a socket that is open. Their answers look like those of `fetch`.
const multiplex: (socket: any, onClose: () => void) => OpenSocket = (socket, onClose) => {
  const readers: Map<number, (head: SocketHead | undefined, body: string) => void> = new Map();
  let [count, timer, isClosed] = [0, setTimeout(() => {}), false];
  const close = () => {
    if (isClosed) return;
    isClosed = true;
    clearTimeout(timer);
    busy.delete(socket);
    socket.close();
    onClose();
    readers.forEach((read) => read(undefined, ""));
  };
  // A socket that is not used must not keep a script from ending.
  const watch = () => {
    clearTimeout(timer);
    if (!isClosed) timer = setTimeout(close, readers.size > 0 || host.document ? SILENCE_MS : 500);
  };
  const tell: (head: object, body?: string) => void = (head, body = "") => {
    if (!isClosed) socket.send(`${JSON.stringify(head)}\n${body}`);
  };
  const receive: (message: { data: string }) => void = ({ data }) => {
    const end = data.indexOf("\n");
    const head: SocketHead = JSON.parse(data.slice(0, end));
    const read = readers.get(head.id ?? 0);
    if (!head.open) readers.delete(head.id ?? 0);
    read?.(head, data.slice(end + 1));
    if (read || readers.size > 0) watch();
  };
  const post: OpenSocket["post"] = ({ path, body, headers }, signal) =>
    new Promise((resolve, reject) => {
      signal.throwIfAborted();
      if (isClosed) throw failure(0, { code: "no-answer", outcome: "not-executed", message: "the socket was closed" });
      const [id, encoder, state] = [++count, new TextEncoder(), { unreported: 0 }];
      const parts: { to?: any } = {};
      const start: (controller: unknown) => void = (controller) => void (parts.to = controller);
      const pull = () => {
        if (state.unreported < PARTS_UNREPORTED_MAX) return;
        tell({ id, read: state.unreported });
        state.unreported = 0;
      };
      readers.set(id, (head, text) => {
        if (head?.status !== undefined) {
          const init = { status: head.status, headers: head.headers ?? {} };
          resolve(new Response(head.open ? new host.ReadableStream({ start, pull }) : text, init));
        } else if (head?.open) {
          state.unreported++;
          parts.to.enqueue(encoder.encode(text));
        } else {
          readers.delete(id);
          parts.to?.close();
          reject(new Error("the socket was closed"));
        }
      });
      signal.addEventListener("abort", () => {
        if (!readers.delete(id)) return;
        tell({ id, cancel: true });
        parts.to?.error(signal.reason);
        reject(signal.reason);
        if (readers.size === 0) watch();
      });
      tell({ id, path, headers }, body);
      if (readers.size === 1) watch();
    });
  Object.assign(socket, { onmessage: receive, onclose: close, onerror: close });
  busy.set(socket, close);
  watch();
  return { post, close };
};

// Opens the socket to a gateway. If that fails, the client sends requests, and tries again after one has had an answer.
const dial: (client: ClientState, link: GatewayLink) => Promise<OpenSocket | undefined> = (client, link) => {
  const opening: Promise<OpenSocket | undefined> = new Promise((resolve) => {
    const url = new host.URL(`${link.url}/socket`, host.document?.baseURI ?? host.location?.href);
    const { credentials = "same-origin" } = client.options;
    if (credentials === "omit" || (credentials === "same-origin" && url.origin !== host.location?.origin)) url.search = "cookies=omit";
    const socket = new host.WebSocket(url.href.replace(/^http/, "ws"), "gateway.v1");
    const settle: (open?: OpenSocket) => void = (open) => {
      clearTimeout(timer);
      busy.delete(fail);
      resolve(open);
    };
    const fail = () => {
      Object.assign(socket, { onopen: null, onclose: null, onerror: () => {} }).close();
      settle();
    };
    const timer = setTimeout(fail, DIAL_MS);
    const onopen = () => settle(multiplex(socket, () => link.socket === settled && (link.socket = undefined)));
    Object.assign(socket, { onopen, onclose: fail, onerror: fail });
    busy.set(fail, fail);
  });
  const settled: Promise<OpenSocket | undefined> = opening.catch(() => undefined).then((socket) => {
    if (link.socket !== settled) return socket;
    link.hasFailed = !socket && !page.shown;
    if (!socket) link.socket = undefined;
    // A browser has only six connections for the streams that have begun without the socket.
    else client.attempts.forEach((its, request) => its === link && request.isPlain && request.resumes && withdraw(request));
    return socket;
  });
  return (link.socket = settled);
};

const hangUp: (link: GatewayLink) => void = (link) => {
  link.socket?.then((socket) => socket?.close());
  link.socket = undefined;
};

const withToken: (client: ClientState, headers: StringMap, bearer: string | undefined) => StringMap = ({ options }, headers, bearer) => {
  const all = { ...options.headers, ...(bearer === undefined ? {} : { authorization: `Bearer ${bearer}` }), ...headers };
  // Throws for a header that cannot be sent, which `fetch` would report like a broken connection.
  new Headers(all);
  return all;
};

const tokenOf: (client: ClientState) => Promise<string | undefined> = async ({ options: { token } }) =>
  typeof token === "function" ? token() : token;

// Returns a response that is a result. Throws the failure that any other stands for.
const checked: (client: ClientState, response: Response, isStream: boolean) => Promise<Response> = async (client, response, isStream) => {
  const type = response.headers.get("content-type") ?? "";
  if (response.ok && (isStream ? type.includes("text/event-stream") : !type.includes("text/html"))) {
    setOnline(client, true);
    return response;
  }
  if (response.ok) throw failure(response.status, { code: "not-a-gateway", message: `the URL leads to ${type}, and not to a gateway` });
  const [text, wait] = [await response.text(), seconds(response.headers.get("retry-after"))];
  // A proxy answers in its own form.
  if (!/^\{.*"outcome":/.test(text)) throw failure(response.status, { code: "not-a-gateway", message: `HTTP ${response.status}`, ...wait });
  setOnline(client, true);
  throw failure(response.status, { ...parse(text), ...wait });
};

const send: (client: ClientState, link: GatewayLink, post: GatewayPost, request: Attempt) => Promise<Response> = async (client, link, post, request) => {
  const [{ options }, { signal }, isStream] = [client, request, post.headers.accept?.startsWith("text/") ?? false];
  const fits = client.usesSocket && post.body.length <= SOCKET_BODY_MAX;
  const socket = fits ? await (link.socket ?? (link.hasFailed ? undefined : dial(client, link))) : undefined;
  if (socket) {
    try {
      return await checked(client, await socket.post(post, signal), isStream);
    } catch (error) {
      if (!(error instanceof GatewayError) || error.outcome !== "not-executed") throw error;
      // A socket keeps the cookies that it was opened with, and the user may have logged in since.
      const mayHaveCookie = host.document && options.token === undefined && [401, 403].includes(error.status);
      if (error.code === "header-refused") client.usesSocket = false;
      else if (!mayHaveCookie) throw error;
    }
  }
  request.isPlain = fits;
  const init = { method: "POST", body: post.body, signal, headers: { "content-type": "application/json", ...post.headers } };
  const response = await (options.fetch ?? fetch)(link.url + post.path, { ...init, ...(options.credentials && { credentials: options.credentials }) });
  if (socket && response.ok) hangUp(link);
  if (client.usesSocket && link.hasFailed && !link.socket && response.status < 502 && Date.now() >= link.dialsAt) {
    link.dialsAt = Date.now() + REDIAL_MS;
    dial(client, link);
  }
  return checked(client, response, isStream);
};

// Returns the error of an attempt, and notes if the gateway is out of reach.
const asFailure: (client: ClientState, link: GatewayLink, request: Attempt, thrown: unknown) => GatewayError = (client, link, request, thrown) => {
  const error = thrown instanceof GatewayError ? thrown : failure(0, { code: "no-answer", message: `no answer from the gateway: ${thrown}`, cause: thrown });
  if (!request.isWithdrawn && isTransient(error) && ["no-answer", "not-a-gateway"].includes(error.code ?? "")) {
    link.dialsAt = 0;
    setOnline(client, false);
  }
  return error;
};

// Waits for a promise, or until the signal aborts.
const until: (promise: Promise<unknown>, signal: AbortSignal | undefined) => Promise<unknown> = (promise, signal) =>
  new Promise((resolve) => {
    if (signal?.aborted) resolve(undefined);
    signal?.addEventListener("abort", resolve);
    promise.then(resolve).then(() => signal?.removeEventListener("abort", resolve));
  });

// Waits before the next attempt, which goes to the next gateway.
const pause: (client: ClientState, at: number, failures: number, error: GatewayError) => Promise<void> = (client, at, failures, error) => {
  if (client.at === at) client.at = (at + 1) % client.links.length;
  const usual = Math.min(25 * 2 ** failures, 1000) * (0.5 + Math.random() / 2);
  return new Promise((resolve) => setTimeout(resolve, usual + Math.min(error.retryAfter ?? 0, 3600) * 1000));
};

// Runs a call after the earlier ones of its entity, with all their repetitions. Reads that follow each other run together.
const inTurn: (client: ClientState, entity: string, order: MethodOrder, signal: AbortSignal | undefined, run: () => Promise<unknown>) => Promise<unknown> = ({ turns: all }, entity, order, signal, run) => {
  if (order === "free") return run();
  const turns: EntityTurns = all.get(entity) ?? { all: Promise.resolve(), alone: Promise.resolve(), count: 0 };
  const result = until(order === "alone" ? turns.all : turns.alone, signal).then(run);
  const done = Promise.allSettled([turns.all, result]).then(() => void (--turns.count === 0 && all.delete(entity)));
  if (order !== "waits") turns.all = done;
  if (order === "alone") turns.alone = done;
  turns.count++;
  all.set(entity, turns);
  return result.finally();
};

const call: (client: ClientState, path: string, kind: MethodKind, order: MethodOrder, args: unknown, options?: CallOptions) => Promise<unknown> = async (client, path, kind, order, args, { signal, idempotencyKey } = {}) => {
  const [body, end, entity] = [print(args), Date.now() + (client.options.retryMs ?? 30_000), path.slice(0, path.lastIndexOf("/"))];
  if (kind === "call" && idempotencyKey !== undefined) console.warn(`${path} ignores the idempotency key: only entities keep those`);
  const key: (number: number) => object = (number) => {
    if (kind !== "once") return {};
    if (idempotencyKey !== undefined) return { "idempotency-key": idempotencyKey };
    // The entity keeps the results of this client from the oldest call on that has none yet.
    const oldest = Array.from(client.open).find(([, known]) => known === entity)?.[0] ?? number;
    return { "idempotency-key": `${client.id}.${number}`, "idempotency-oldest": `${oldest}` };
  };
  const repeat: (number: number) => Promise<unknown> = async (number) => {
    for (let failures = 0, mayHaveRun = false; ; failures++) {
      signal?.throwIfAborted();
      const headers = withToken(client, { ...key(number), accept: "application/json; numbers=marked" }, await tokenOf(client));
      if (page.shown) await page.shown;
      const [at, link] = [client.at, client.links[client.at]];
      const request = attempt(client, link, signal, false);
      try {
        return parse(await (await send(client, link, { path, body, headers }, request)).text());
      } catch (thrown) {
        signal?.throwIfAborted();
        const error = asFailure(client, link, request, thrown);
        if (error.outcome !== "not-executed") mayHaveRun = true;
        else if (mayHaveRun) error.outcome = "unknown";
        const isLate = !request.isWithdrawn && Date.now() + (error.retryAfter ?? 0) * 1000 >= end;
        if (!isTransient(error) || (mayHaveRun && kind === "call") || isLate) throw error;
        request.end();
        await until(pause(client, at, failures, error), signal);
      } finally {
        request.end();
      }
    }
  };
  return inTurn(client, entity, order, signal, () => {
    const number = ++client.count;
    if (kind === "once") client.open.set(number, entity);
    return repeat(number).finally(() => client.open.delete(number));
  });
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

// Says what becomes of a subscription after a failure: it goes on silently, goes on if `onError` is there to report it, or ends.
const verdict: (client: ClientState, error: GatewayError, isOpen: boolean, wasOpen: boolean, waited: number) => "silent" | "report" | "end" = (client, error, isOpen, wasOpen, waited) => {
  // An admission that has expired may be renewed.
  if (isOpen && error.status === 401 && !("error" in error)) return "silent";
  if (!isTransient(error)) return "end";
  if (wasOpen) return "silent";
  const hasNoChance = !client.hasReached || error.code === "no-token";
  const isLate = waited >= Math.min(client.options.retryMs ?? Infinity, FIRST_ANSWER_MS);
  return error.code === "too-many-streams" || (hasNoChance && isLate) ? "report" : "silent";
};

const stream: (client: ClientState, state: GatewayStream) => AsyncGenerator<unknown, void> = async function* (client, { path, body, resumes, headers, options: { signal, onError } }) {
  const began = Date.now();
  for (let failures = 0, wasOpen = false, isReported = false; !signal?.aborted; failures++) {
    const bearer = await tokenOf(client).catch((cause) => failure(0, { code: "no-token", outcome: "not-executed", message: `no token: ${cause}`, cause }));
    const all = bearer instanceof GatewayError ? {} : withToken(client, headers, bearer);
    if (page.shown) await page.shown;
    if (signal?.aborted) return;
    const [at, link] = [client.at, client.links[client.at]];
    const request = attempt(client, link, signal, resumes);
    let isOpen = false;
    try {
      if (bearer instanceof GatewayError) throw bearer;
      const response = await send(client, link, { path, body, headers: all }, request);
      isOpen = wasOpen = true;
      for await (const { event, id, data = "" } of events(response, request)) {
        if (event === "end" || signal?.aborted) return;
        if (id !== undefined) headers["last-event-id"] = id;
        const value = parse(data);
        if (event === "error" || event === "failure") {
          const { retryAfter, ...fields } = value;
          const error = failure(500, { ...fields, ...seconds(retryAfter) });
          if (event === "error" || !onError) throw error;
          queueMicrotask(() => onError(error));
        } else {
          yield value;
        }
        [failures, isReported] = [0, false];
      }
    } catch (thrown) {
      if (signal?.aborted) return;
      const [error, waited] = [asFailure(client, link, request, thrown), Date.now() - began];
      const mayRepeat = isTransient(error) && error.outcome === "not-executed" && waited < (client.options.retryMs ?? 30_000);
      const next = resumes ? verdict(client, error, isOpen, wasOpen, waited) : mayRepeat ? "silent" : "end";
      if (next === "end" || (next === "report" && !onError)) throw error;
      if (onError && !isReported && (next === "report" || error.code === "no-token")) {
        isReported = true;
        queueMicrotask(() => onError(error));
      }
      request.end();
      await until(pause(client, at, failures, error), signal);
    } finally {
      request.end();
    }
  }
};

// Returns the items of a stream. After a live method has thrown its own error, they can be read on from there.
const subscribe: (client: ClientState, path: string, kind: MethodKind, args: unknown, options?: CallOptions) => unknown = (client, path, kind, args, options = {}) => {
  const headers = { accept: "text/event-stream; errors=events; numbers=marked" };
  const state = { path, body: print(args), resumes: kind !== "stream", headers, options };
  let items = stream(client, state);
  if (kind !== "read") return items;
  const goOn: (error: unknown) => never = (error) => {
    if (error instanceof GatewayError && "error" in error) items = stream(client, state);
    throw error;
  };
  const methods: Record<string, (value: any) => unknown> = {
    next: () => items.next().catch(goOn),
    return: (value) => items.return(value),
    throw: (error) => items.throw(error),
  };
  return Object.assign(Object.create(Object.getPrototypeOf(items)), methods);
};

// Returns an object with these members. One that is named `then` is `then$`, so that the object can be awaited.
const members: (entries: [string, any][]) => any = (entries) => {
  const all = Object.fromEntries(entries.map(([name, member]) => [name === "then" ? "then$" : name, member]));
  const then: (first: unknown, second: unknown) => unknown = (first, second) => (typeof first === "function" ? first(all) : all.then$(first, second));
  return "then$" in all ? { ...all, then: Object.assign(typeof all.then$ === "function" ? then : {}, all.then$) } : all;
};

const clients: WeakMap<object, ClientState> = new WeakMap();

/** Creates a client for the gateway at `url`. With several, it turns to the next one when one fails. */
export const connect: (url: string | string[], options?: ClientOptions) => Api = (url, options = {}) => {
  const links = [url].flat().map((one) => ({ url: one.replace(/\/+$/, ""), hasFailed: false, dialsAt: 0 }));
  if (links.length === 0) throw new RangeError("a client needs the URL of a gateway");
  const usesSocket = (options.socket ?? !options.fetch) && host.WebSocket !== undefined;
  const maps = { open: new Map(), turns: new Map(), attempts: new Map() };
  const client: ClientState = { links, at: 0, options, id: random(), count: 0, usesSocket, hasReached: false, ...maps };
  const method: (path: string, kind: MethodKind, order: MethodOrder) => unknown = (path, kind, order) => {
    const streamed: Callable<any, unknown> = (args, options) => subscribe(client, path, kind, args, options);
    const called: Callable<any, unknown> = (args, options) => call(client, path, kind, order, args, options);
    if (kind === "stream" || kind === "follow") return streamed;
    return kind === "read" ? Object.assign(called, { live: streamed }) : called;
  };
  const api = members(
    services.map(([name, path, isKeyed, methods]) => {
      const actor: (path: string) => unknown = (path) =>
        members(methods.map(([name, kind, order]) => [name, method(`${path}/${encodeURIComponent(name)}`, kind, order)]));
      const entity: (key: string) => unknown = (key) => {
        // `fetch` would take them for steps in the path.
        if (key === "." || key === "..") throw new RangeError(`a URL cannot hold the key "${key}"`);
        return actor(`${path}/${encodeURIComponent(key)}`);
      };
      return [name, isKeyed ? entity : actor(path)];
    }),
  );
  clients.set(api, client);
  return api;
};

/** Connects and subscribes again, with the current cookies and token. Call it when the user has logged in or out. */
export const reconnect: (api: Api) => void = (api) => {
  const client = clients.get(api);
  client?.attempts.forEach((_, request) => request.resumes && withdraw(request));
  client?.links.forEach(hangUp);
};

// The exposed methods.

export interface Api {}

const services: ServiceTable = [];
