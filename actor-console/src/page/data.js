// What the cluster reports, put together from its nodes. Rates are differences between two reports.

/** The time over which rates and "now" are measured, in seconds. */
const WINDOW = 30;
/** The points of the charts. */
const HISTORY = 240;
/** The errors that calls also have while all is well: their caller has left, or is sent to another node. The others are `faults`. */
const USUAL = ["Cancelled", "ShuttingDown", "WrongNode"];

export class Cluster {
  /** The reports of the last seconds, oldest first: `{ at, methods, flows, nodes }`. */
  #samples = [];
  history = [];

  /** Takes in the answer of `/api/cluster`. */
  update(report) {
    this.report = report;
    this.at = report.taken_at;
    this.bounds = report.bounds;
    const all = report.nodes.map(describe);
    this.nodes = all.filter((node) => !node.private);
    /** The peers that give no report, although nothing is wrong with them. */
    this.others = all.filter((node) => node.private);
    this.up = this.nodes.filter((node) => node.snapshot);
    this.#names = new Map(all.map((node) => [node.node, node.label]));

    const sample = { at: this.at, methods: this.#merge("methods", methodKey, addMethod), flows: this.#merge("flows", flowKey, addFlow) };
    sample.nodes = new Map(this.up.map((node) => [node.node, served(node)]));
    const previous = this.#samples.at(-1);
    // A page that slept in the background has nothing to compare with.
    if (previous && this.at - previous.at > WINDOW) this.#samples = [];
    this.#samples.push(sample);
    while (this.#samples.length > 2 && this.at - this.#samples[1].at >= WINDOW) this.#samples.shift();

    const [first, seconds] = [this.#samples[0], this.at - this.#samples[0].at];
    const since = (now, before, field) => (seconds > 0 ? Math.max(0, now[field] - (before?.[field] ?? 0)) / seconds : null);
    this.methods = [...sample.methods.values()].map((method) => {
      const before = first.methods.get(methodKey(method));
      return { ...method, recent: difference(method, before), rate: since(method, before, "calls"), failureRate: since(method, before, "failures"), errorRate: since(method, before, "errors") };
    });
    this.flows = [...sample.flows.values()].map((flow) => ({ ...flow, rate: since(flow, first.flows.get(flowKey(flow)), "calls") }));
    for (const node of this.nodes) {
      node.rate = node.snapshot ? since({ calls: sample.nodes.get(node.node) }, { calls: first.nodes.get(node.node) }, "calls") : null;
    }

    if (previous && this.at > previous.at) {
      const total = (of, field) => [...of.methods.values()].reduce((sum, method) => sum + (method.side === "callee" ? method[field] : 0), 0);
      const per = (field) => Math.max(0, total(sample, field) - total(previous, field)) / (this.at - previous.at);
      this.history.push({ at: this.at, calls: per("calls"), failures: per("failures"), errors: per("errors") });
      this.history = this.history.slice(-HISTORY);
    }
  }

  #names = new Map();

  /** The name of a node, or the start of its id. */
  nodeName(node) {
    return this.#names.get(node) ?? node.slice(0, 8);
  }

  /** All entries of one list of the nodes' snapshots, each with its node. */
  all(list) {
    return this.up.flatMap((node) => (node[list] ?? []).map((entry) => ({ ...entry, node: node.node })));
  }

  #merge(list, key, add) {
    const merged = new Map();
    for (const entry of this.all(list)) {
      const id = key(entry);
      if (merged.has(id)) add(merged.get(id), entry);
      else merged.set(id, structuredClone(entry));
    }
    return merged;
  }
}

/** A node with the lists of its reports. The errors that methods return are kept apart from failures: they are results. */
function describe(report) {
  const { problems = [], stores = [], durations = [] } = report.diagnosis ?? {};
  const failed = Map.groupBy(durations.filter((calls) => calls.error_type), methodKey);
  const methods = report.snapshot?.methods.map((method) => {
    const ended = (own) => (failed.get(methodKey(method)) ?? []).filter((calls) => calls.is_own_error === own);
    const errors = addUp(ended(true).flatMap((calls) => calls.latency.counts));
    const failures = report.diagnosis ? addUp(ended(false).flatMap((calls) => calls.latency.counts)) : method.failures;
    const usual = addUp(ended(false).filter((calls) => USUAL.includes(calls.error_type)).flatMap((calls) => calls.latency.counts));
    // Refused calls take no time, and would make an overloaded method look fast.
    const refused = addUp(ended(false).map((calls) => calls.latency.counts[0] ?? 0));
    const counts = method.latency.counts.map((many, at) => (at === 0 ? Math.max(0, many - refused) : many));
    return { ...method, errors, failures, faults: failures - usual, latency: { ...method.latency, counts } };
  });
  const ready = Boolean(report.snapshot) && !problems.some((problem) => problem.blocks_readiness);
  return { ...report, ...(report.snapshot ?? {}), methods, problems, stores, ready, label: report.name || report.node.slice(0, 8) };
}

const addUp = (numbers) => numbers.reduce((total, number) => total + number, 0);
const methodKey = (method) => `${method.side} ${method.actor_type} ${method.method}`;
const flowKey = (flow) => `${flow.from} ${flow.to}`;
const served = (node) => node.methods.reduce((sum, method) => sum + (method.side === "callee" ? method.calls : 0), 0);

function addMethod(sum, method) {
  sum.calls += method.calls;
  sum.failures += method.failures;
  sum.faults += method.faults;
  sum.errors += method.errors;
  sum.latency.sum_seconds += method.latency.sum_seconds;
  method.latency.counts.forEach((count, at) => (sum.latency.counts[at] = (sum.latency.counts[at] ?? 0) + count));
}

function addFlow(sum, flow) {
  sum.calls += flow.calls;
}

/** What has been added to a method's figures since `before`. */
function difference(method, before) {
  if (!before) return method;
  const latency = {
    counts: method.latency.counts.map((count, at) => Math.max(0, count - (before.latency.counts[at] ?? 0))),
    sum_seconds: Math.max(0, method.latency.sum_seconds - before.latency.sum_seconds),
  };
  return { ...method, calls: Math.max(0, method.calls - before.calls), failures: Math.max(0, method.failures - before.failures), faults: Math.max(0, method.faults - before.faults), errors: Math.max(0, method.errors - before.errors), latency };
}

/** The latency that a share of the calls did not exceed, in seconds, or `null` without calls. */
export function quantile({ counts }, bounds, share) {
  const total = counts.reduce((sum, count) => sum + count, 0);
  if (!total) return null;
  let wanted = share * total;
  for (const [at, count] of counts.entries()) {
    if (wanted <= count && count) {
      const low = at ? bounds[at - 1] : 0;
      // The last bucket has no upper bound.
      const high = bounds[at] ?? low;
      return low + ((high - low) * wanted) / count;
    }
    wanted -= count;
  }
  return bounds.at(-1);
}
